package concordat

import (
	"context"
	"errors"
	"fmt"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
)

// docs/internals/open-parts.md specifies parts that stay open.

const (
	cannotStayOpen = "concordat: InstanceURL has no effect, so a transaction can write here only once: " +
		"use concordat.SQL, Pgx or GORM"
	keepsTenant = "concordat: a transaction can write here only once in spite of InstanceURL, because a further " +
		"request would keep the tenant or role that the first one got from %s. Set those in each transaction instead"
	notPrepared = "its database has not prepared it"
)

var errNotClosed = errors.New("the open part cannot commit")

// openPart is a branch whose transaction outlives its first request. The request that has the turn uses the branch.
// After the last turn, the goroutine of own does.
type openPart[Tx any] struct {
	*joinedBranch[Tx]
	turns    joining.Turns
	stopPoll context.CancelFunc
	done     chan struct{} // closed when the part waits for nothing but a running request
}

// canStayOpen is false for the application's own store, whose handles cannot be revoked.
func (b *joinedBranch[Tx]) canStayOpen() bool {
	if b.service.options.InstanceURL == "" {
		return false
	}
	if b.tx.Revoke == nil {
		b.service.protocol.warnOnce(cannotStayOpen, cannotStayOpen)
		return false
	}
	hook := b.tx.Watch.BorrowingHook
	if hook != "" {
		b.service.protocol.warnOnce(keepsTenant, fmt.Sprintf(keepsTenant, hook))
	}
	return hook == ""
}

// stayOpen ends the first request. If it succeeds, the branch belongs to an openPart.
func (b *joinedBranch[Tx]) stayOpen(ctx context.Context, part *joining.Part) error {
	ticket, err := b.suspend(ctx, 1)
	if err != nil {
		b.step.ReportFailure("it cannot stay open")
		return err
	}
	p := b.service
	b.place = p.places.KeepOpen(b.place)
	polling, stopPoll := context.WithCancel(p.background)
	open := &openPart[Tx]{joinedBranch: b, stopPoll: stopPoll, done: make(chan struct{})}
	p.openParts.Store(ticket.ID, open)
	go open.own(polling)
	part.Tickets.Merge(ticket)
	return nil
}

// suspend leaves only the connection of a request, and returns the ticket for the next one.
func (b *joinedBranch[Tx]) suspend(ctx context.Context, count int) (joining.Ticket, error) {
	err := b.session.LimitIdleTime(ctx, b.step.TimeLeft())
	if err == nil {
		err = b.tx.Revoke(ctx)
	}
	if err != nil {
		return joining.Ticket{}, err
	}
	return b.service.replica.Sign(b.key.XID, b.step.Name, count)
}

// continuePart runs a further request. It needs no place.
func (p *Participants[Tx]) continuePart(
	ctx context.Context, local *localWork[Tx], part *joining.Part, work func(context.Context) error,
) (err error) {
	found, _ := p.openParts.Load(part.Ticket.ID)
	open, exists := found.(*openPart[Tx])
	if !exists || open.key.XID != part.XID {
		return joining.ErrPartLost
	}
	if err := open.turns.Take(part.Ticket); err != nil {
		return err
	}
	var ticket joining.Ticket
	err = errUnfinished
	defer func() {
		if isOpen := open.turns.Leave(err != nil); err != nil {
			open.stopPoll()
		} else if !isOpen {
			err = joining.ErrPartLost
		} else {
			part.Tickets.Merge(ticket)
			part.Collect(ticket.ID)
		}
		part.FindsNothing = part.FindsNothing && err == nil
	}()
	ticket, err = open.resume(ctx, local, part, work)
	return err
}

func (o *openPart[Tx]) resume(
	ctx context.Context, local *localWork[Tx], part *joining.Part, work func(context.Context) error,
) (ticket joining.Ticket, err error) {
	steady := context.WithoutCancel(ctx)
	o.tx.Handle, o.latest = o.tx.NewHandle(adapters.GuardedByStack(steady)), o.latest.Next(part.Doubt)
	err = o.serve(ctx, local, part, work)
	if o.hooks.Add(local.hooks); err != nil {
		return ticket, err
	}
	if part.IsRedirect && !o.latest.ShowsWrite() && local.hooks.IsEmpty() && len(part.Collected()) == 0 {
		return ticket, joining.ErrBypassed // it may lead to a login page
	}
	if err = checkUse(local, part); err == nil {
		_, err = o.session.End(steady, false, false)
	}
	if err != nil {
		return ticket, err
	}
	return o.suspend(steady, part.Ticket.Count+1)
}

// own waits at the leader, and then prepares the part or rolls it back.
func (o *openPart[Tx]) own(polling context.Context) {
	defer o.service.openParts.Delete(o.step.Name)
	defer o.stopPoll()
	closing := o.step.AwaitCount(polling)
	turns, failure := o.turns.End(), ""
	switch {
	case turns.HasFailed:
		failure = "a request has failed"
	case closing == nil && o.service.background.Err() != nil:
		failure = "the service has stopped"
	case closing == nil: // the leader needs no report
	case turns.Running != nil:
		failure = "a request was still running"
	case closing.Part.Count != turns.Further+1:
		failure = fmt.Sprintf("it has run %d requests, and the caller has seen %d", turns.Further+1, closing.Part.Count)
	default:
		o.answer = closing
		o.prepareAndVote()
		close(o.done)
		return
	}
	if turns.Running == nil {
		o.end(context.Background(), errNotClosed)
	}
	if failure != "" {
		o.step.ReportFailure(failure)
	}
	if close(o.done); turns.Running != nil {
		<-turns.Running
		o.end(context.Background(), errNotClosed)
	}
}

func (o *openPart[Tx]) prepareAndVote() {
	p, ctx := o.service, context.Background()
	o.tx.CloseHandle()
	prepare, err := o.claim(ctx)
	if err != nil {
		o.end(ctx, err)
		o.step.ReportFailure(notPrepared)
	} else if err = prepare(ctx); err != nil {
		// The branch may be prepared in spite of the error, and the caller has its receipt. So the database decides
		// which hooks run.
		o.disconnect(ctx, err)
		o.track()
		p.places.Release(o.place)
		o.step.ReportFailure(notPrepared)
	} else {
		o.end(ctx, errPrepared)
		_ = o.vote(p.background) // without the vote the leader calls
	}
	if err != nil {
		participant.LogFailure(ctx, p.options.Log, "an open part cannot be prepared", o.key, err)
	}
}

// awaitOpenParts follows the end of p.background.
func (p *Participants[Tx]) awaitOpenParts() {
	for _, open := range p.openParts.Range {
		<-open.(*openPart[Tx]).done
	}
}

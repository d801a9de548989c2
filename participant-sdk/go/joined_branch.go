package concordat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/inner"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const goroutineWait = 5 * time.Second

var (
	errNothingWritten = errors.New("the work needs no step") // makes the store roll back
	errStaysOpen      = errors.New("the part stays open")
	errUnfinished     = errors.New("the goroutine of the work has ended")
)

// joinedBranch turns the work of a part into a prepared branch. One goroutine uses it at a time. The end of a context
// interrupts none of the library's statements.
type joinedBranch[Tx any] struct {
	service *Participants[Tx]
	key     participant.BranchKey
	place   participant.Place
	tx      adapters.Transaction[Tx]
	release func(result error) // nil until the transaction has begun
	session inner.Session      // nil until it has joined
	latest  *inner.Transactions
	hooks   participant.Hooks
	step    *joining.Step
	answer  *client.Document // the one that asks for the prepare
}

// runPart is the PartRunner of a service with a database.
func (p *Participants[Tx]) runPart(ctx context.Context, part *joining.Part, work func(context.Context) error) error {
	branch := &ActiveBranch{XID: part.XID, Number: noBranchNumber, Participant: p.options.Name}
	ctx, local := p.protocol.newLocalWork(joining.WithScope(ctx, part), branch)
	if part.Ticket != nil {
		return p.continuePart(ctx, local, part, work)
	}
	place, err := p.placeForPart(ctx, part)
	if err != nil {
		return err
	}
	b := &joinedBranch[Tx]{service: p, key: participant.BranchKey{XID: part.XID, Branch: noBranchNumber}, place: place}
	switch err := b.run(ctx, local, part, work); err {
	case errStaysOpen:
	case errPrepared:
		if err := b.vote(ctx); err != nil {
			return err
		}
	case errNothingWritten:
		return checkUse(local, part)
	default:
		if errors.Is(err, joining.ErrCannotPrepare) {
			p.cannotJoinOnce.Do(func() { p.options.Log.ErrorContext(ctx, "concordat: "+err.Error()) })
		}
		return err
	}
	part.Collect(b.step.Name)
	return nil
}

// run serves the first request. It returns errPrepared, errStaysOpen, errNothingWritten, or a failure.
func (b *joinedBranch[Tx]) run(
	ctx context.Context, local *localWork[Tx], part *joining.Part, work func(context.Context) error,
) (result error) {
	steady := context.WithoutCancel(ctx)
	defer func() {
		if result != errStaysOpen { // without a receipt, even a branch that was prepared in spite of an error aborts
			b.end(steady, cmp.Or(result, errUnfinished))
		}
	}()
	if err := b.begin(ctx, part); err != nil {
		return err
	}
	b.latest = inner.New(b.session, b.tx.Revoke == nil, part.Doubt)
	err := b.serve(ctx, local, part, work)
	if b.hooks = local.hooks; part.FindsNothing {
		holdsRows, err := b.session.End(steady, false, false)
		part.FindsNothing = !holdsRows && err == nil
	}
	if err != nil {
		return err
	}
	holdsRows, err := b.session.End(steady, !b.hooks.IsEmpty(), part.IsRedirect)
	if err != nil || !holdsRows && b.hooks.IsEmpty() {
		return cmp.Or(err, errNothingWritten)
	}
	b.step = joining.NewStep(part, b.service.options.Name)
	hasLock := holdsRows || part.Access == joining.WriteAccess // a reader with only hooks has given it up
	if b.answer, err = b.step.Add(ctx, hasLock && part.MayStayOpen() && b.canStayOpen()); err != nil {
		return err
	}
	if b.key.Branch = b.answer.Branch; b.answer.Part != nil {
		return cmp.Or(b.stayOpen(steady, part), errStaysOpen)
	}
	prepare, err := b.claim(steady)
	if err != nil {
		return err
	}
	return cmp.Or(prepare(steady), errPrepared)
}

func (b *joinedBranch[Tx]) begin(ctx context.Context, part *joining.Part) error {
	p, steady := b.service.protocol, context.WithoutCancel(ctx)
	info, err := participant.SchemaInfoOf(ctx, p.db)
	if err == nil && info.Refusal != "" {
		return joining.PartUnavailable(fmt.Errorf("%w: %s", joining.ErrCannotPrepare, info.Refusal))
	}
	if err == nil {
		b.tx, b.release, err = holdTransaction(adapters.GuardedByStack(steady), p.store, p.options.PoolTimeout)
	}
	if err != nil {
		return joining.PartUnavailable(fmt.Errorf("the database is not available: %w", err))
	}
	session, err := p.db.Join(steady, b.tx.TxAccess, part.XID, p.options.Name, part.Access)
	if err != nil {
		return joining.PartUnavailable(err)
	}
	if b.session = session; session == nil {
		return joining.ErrAlreadyJoined
	}
	return nil
}

// serve runs the work of one request, and closes its handle.
func (b *joinedBranch[Tx]) serve(
	ctx context.Context, local *localWork[Tx], part *joining.Part, work func(context.Context) error,
) (err error) {
	local.joined, err = beginJoinedWork(context.WithoutCancel(ctx), part, b.session, b.latest, b.tx.Watch)
	if err != nil {
		return err
	}
	return local.call(ctx, b.tx, func(ctx context.Context, _ Tx) error {
		return part.Run(context.WithValue(ctx, outermostKey{}, true), func(ctx context.Context) error {
			err := local.joined.guard.Run(ctx, work)
			if err == nil { // a goroutine that the work has not waited for may be inside WithTx
				local.nested.Drain(goroutineWait)
			}
			return err
		})
	})
}

// checkUse finds a handler that is listed, but still works on a pool that nothing watches.
func checkUse[Tx any](local *localWork[Tx], part *joining.Part) error {
	if part.Access == joining.ReadAccess || local.isTaken.Load() || part.HasCalled.Load() {
		return nil
	}
	return joining.ErrBypassed
}

func (b *joinedBranch[Tx]) claim(ctx context.Context) (prepare participant.WorkEnding, err error) {
	if prepare, err = b.service.protocol.db.ClaimJoined(ctx, b.tx.TxAccess, b.key); prepare == nil {
		return nil, cmp.Or(err, joining.TransactionClosed(errors.New(participant.AbortReason)))
	}
	return prepare, nil
}

// end gives the connection and the place back. Any result but errPrepared rolls the work back.
func (b *joinedBranch[Tx]) end(ctx context.Context, result error) {
	defer b.service.places.Release(b.place) // last, so that Stop sees the hooks
	b.disconnect(ctx, result)
	if result == errPrepared {
		b.track()
	} else {
		b.service.protocol.tracker.Start(b.key, b.hooks, shared.Aborted)
	}
}

func (b *joinedBranch[Tx]) disconnect(ctx context.Context, result error) {
	if b.session != nil && result != errPrepared {
		b.session.Abandon(ctx)
	}
	if b.release != nil {
		b.release(result)
	}
}

// track keeps the hooks until the database has the outcome.
func (b *joinedBranch[Tx]) track() {
	b.hooks.IsJoined = true
	b.service.protocol.tracker.Keep(b.key, b.hooks)
}

// vote returns nil when the leader knows that the branch is prepared.
func (b *joinedBranch[Tx]) vote(ctx context.Context) error {
	if err := b.step.AwaitVote(ctx, b.answerPrepare(ctx)); err != nil {
		return fmt.Errorf("the work of %s has no vote, for which the coordinators call its /v1/branches/: %w",
			b.service.options.Name, err)
	}
	return nil
}

// answerPrepare serves the PREPARE that has come with the step, and returns the preference that reports a yes. Without
// that the coordinator calls.
func (b *joinedBranch[Tx]) answerPrepare(ctx context.Context) string {
	prepare, c := b.answer.Prepare, &participant.Call{BranchKey: b.key, Operation: shared.Prepare}
	if prepare == nil || !b.service.identity.Has(prepare.Database) ||
		participant.ParseBody(c, []byte(prepare.Body)) != nil || !c.IsJoined() {
		return ""
	}
	answer, err := b.service.protocol.Answer(Outside(context.WithoutCancel(ctx)), c)
	if summary := participant.Summarize(answer); err != nil || summary.Vote != "yes" {
		return ""
	}
	return prepare.Prefer
}

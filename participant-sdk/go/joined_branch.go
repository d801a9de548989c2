package concordat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	addStepTimeout   = 10 * time.Second // an election fits in
	maxEndpointBytes = 200
)

var errNothingWritten = errors.New("the work needs no step") // makes the store roll back

// joinedBranch turns the work of a part into a prepared branch.
type joinedBranch[Tx any] struct {
	*localWork[Tx]
	part    *joining.Part
	key     participant.BranchKey
	receipt string
	step    []byte // the request that adds the step
	added   *client.Document
}

// runPart is the PartRunner of a service with a database.
func (p *Participants[Tx]) runPart(ctx context.Context, part *joining.Part, work func(context.Context) error) error {
	branch := &ActiveBranch{XID: part.XID, Number: noBranchNumber, Participant: p.options.Name}
	ctx, local := p.protocol.newLocalWork(joining.WithScope(ctx, part), branch)
	joined := &joinedBranch[Tx]{
		localWork: local, part: part, key: participant.BranchKey{XID: part.XID, Branch: noBranchNumber},
	}
	switch err := p.joinInPlace(ctx, part.XID, func() error { return joined.transact(ctx, work) }); err {
	case errPrepared:
		return joined.awaitVote(ctx, joined.vote(ctx, p.identity))
	case errNothingWritten:
		return joined.checkUse()
	default:
		if errors.Is(err, joining.ErrCannotPrepare) {
			p.cannotJoinOnce.Do(func() { p.options.Log.ErrorContext(ctx, "concordat: "+err.Error()) })
		}
		return err
	}
}

// transact returns errPrepared, errNothingWritten, or a failure. The end of the context interrupts none of the
// library's statements.
func (b *joinedBranch[Tx]) transact(ctx context.Context, work func(context.Context) error) error {
	p := b.protocol
	var result error
	info, err := participant.SchemaInfoOf(ctx, p.db)
	if err == nil && info.Refusal != "" {
		return joining.PartUnavailable(fmt.Errorf("%w: %s", joining.ErrCannotPrepare, info.Refusal))
	}
	if err == nil {
		steady := context.WithoutCancel(ctx)
		err = transact(steady, p.store, p.options.PoolTimeout, func(tx adapters.Transaction[Tx]) error {
			if result == nil { // a store may try again, but a handler and its calls cannot be repeated
				result = b.runIn(ctx, tx, work)
			}
			return result
		})
	}
	switch result {
	case nil:
		return joining.PartUnavailable(fmt.Errorf("the database is not available: %w", err))
	case errPrepared:
		b.hooks.IsJoined = true
		p.tracker.Keep(b.key, b.hooks)
	default: // without a receipt, even a branch that was prepared in spite of the error cannot commit
		p.tracker.Start(b.key, b.hooks, shared.Aborted)
	}
	return result
}

func (b *joinedBranch[Tx]) runIn(
	ctx context.Context, tx adapters.Transaction[Tx], work func(context.Context) error,
) (err error) {
	db, steady := b.protocol.db, context.WithoutCancel(ctx)
	session, err := db.Join(steady, tx.TxAccess, b.key.XID, b.branch.Participant, b.part.Access)
	if err != nil {
		return joining.PartUnavailable(err)
	}
	if session == nil {
		return joining.ErrAlreadyJoined
	}
	defer func() {
		if err != errPrepared {
			session.Abandon(steady)
		}
	}()
	if b.joined, err = beginJoinedWork(steady, b.part, session, tx.Watch); err != nil {
		return err
	}
	err = b.call(ctx, tx, func(ctx context.Context, _ Tx) error {
		return b.part.Run(b.joined.contextOfWork(ctx), work)
	})
	if b.part.FindsNothing {
		needsStep, err := session.End(steady, false, false)
		b.part.FindsNothing = !needsStep && err == nil
	}
	if err != nil {
		return err
	}
	if needsStep, err := session.End(steady, !b.hooks.IsEmpty(), b.part.IsRedirect); err != nil || !needsStep {
		return cmp.Or(err, errNothingWritten)
	}
	if err := b.addStep(ctx); err != nil {
		return err
	}
	prepareWork, err := db.ClaimJoined(steady, tx.TxAccess, b.key)
	if prepareWork == nil {
		return cmp.Or(err, joining.TransactionClosed(errors.New(participant.AbortReason)))
	}
	return cmp.Or(prepareWork(steady), errPrepared)
}

// checkUse finds a handler that is listed, but still works on the application's pool.
func (b *joinedBranch[Tx]) checkUse() error {
	if b.part.Access == joining.ReadAccess || b.isTaken.Load() || b.part.HasCalled.Load() {
		return nil
	}
	return joining.ErrBypassed
}

// addStep returns when the step is durable.
func (b *joinedBranch[Tx]) addStep(ctx context.Context) error {
	b.receipt = shared.RandomID()
	b.step = []byte(shared.MustJSON(map[string]any{
		"name": b.receipt, "participant": b.branch.Participant,
		"joined": map[string]any{
			"callers":  append([]string{}, b.part.Callers...),
			"endpoint": shared.Shortened(b.part.Endpoint, maxEndpointBytes),
		},
	}))
	ctx, cancel := context.WithTimeout(ctx, addStepTimeout)
	defer cancel()
	found, err := b.part.Nodes.SendStep(ctx, b.key.XID, b.step, 0, "carry-vote")
	if err := joining.StepFailure(found, err); err != nil {
		return err
	}
	b.key.Branch, b.added = found.Branch, found
	return nil
}

// vote answers the PREPARE that has come with the step, and returns the preference that reports a yes. Without that
// the coordinator calls.
func (b *joinedBranch[Tx]) vote(ctx context.Context, identity *participant.Identity) string {
	prepare, c := b.added.Prepare, &participant.Call{BranchKey: b.key, Operation: shared.Prepare}
	if prepare == nil || !identity.Has(prepare.Database) || participant.ParseBody(c, []byte(prepare.Body)) != nil ||
		!c.IsJoined() {
		return ""
	}
	answer, err := b.protocol.Answer(Outside(context.WithoutCancel(ctx)), c)
	if summary := participant.Summarize(answer); err != nil || summary.Vote != "yes" {
		return ""
	}
	return prepare.Prefer
}

func (b *joinedBranch[Tx]) awaitVote(ctx context.Context, prefer string) error {
	found, err := b.part.Nodes.AwaitStep(ctx, b.key.XID, b.step, prefer)
	if err = joining.StepFailure(found, err); err == nil && found.Phase != "prepared" {
		err = joining.TransactionClosed(errors.New(cmp.Or(found.LastError, "the step is "+found.Phase)))
	}
	if err != nil {
		return fmt.Errorf("the work of %s has no vote, for which the coordinators call its /v1/branches/: %w",
			b.branch.Participant, err)
	}
	b.part.Collect(b.receipt)
	return nil
}

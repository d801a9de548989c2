package concordat

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"time"
)

const (
	slotTimeout      = 5 * time.Second
	addStepTimeout   = 10 * time.Second // an election fits in
	maxEndpointBytes = 200
)

var (
	errNothingWritten = errors.New("the work needs no step") // makes the store roll back
	errAlreadyJoined  = partError{http.StatusConflict, "already-joined", errors.New(
		"this service already takes part in the transaction: do its work in one request, or list the endpoint " +
			"as independent")}
	errBypassed = errors.New("the handler has not taken its transaction from the context, so its writes would " +
		"commit by themselves: use WithTx or Tx of the service")
	errCannotPrepare = errors.New("endpoints need prepared transactions to join")
	errHookInRead    = errors.New("on MySQL a joined GET or HEAD cannot register hooks: use POST")
)

// joinedBranch turns the work of a part into a prepared branch.
type joinedBranch[Tx any] struct {
	*localWork[Tx]
	part    *part
	key     branchKey
	receipt string
	step    []byte // the request that adds the step
}

// runPart is the partRunner of a service with a database.
func (p *Participants[Tx]) runPart(ctx context.Context, part *part, work func(context.Context) error) error {
	branch := &ActiveBranch{XID: part.xid, Number: noBranchNumber, Participant: p.options.Name}
	ctx, local := p.protocol.newLocalWork(withScope(ctx, part), branch)
	joined := &joinedBranch[Tx]{localWork: local, part: part, key: branchKey{part.xid, noBranchNumber}}
	switch err := p.withSlot(ctx, func() error { return joined.transact(ctx, work) }); err {
	case errPrepared:
		return joined.awaitVote(ctx)
	case errNothingWritten:
		return joined.checkUse()
	default:
		if errors.Is(err, errCannotPrepare) {
			p.cannotJoinOnce.Do(func() { p.options.Log.ErrorContext(ctx, "concordat: "+err.Error()) })
		}
		return err
	}
}

// withSlot runs the function as one of Options.MaxPrepares.
func (p *Participants[Tx]) withSlot(ctx context.Context, run func() error) error {
	if p.places.take(ctx, slotTimeout) {
		defer p.places.release()
		if p.takesWork() {
			return run()
		}
	} else if ctx.Err() != nil {
		return partUnavailable(context.Cause(ctx))
	}
	p.protocol.metrics.count(notDoneMetric, "overloaded")
	if p.isStopping.Load() {
		return partUnavailable(errors.New("the service is stopping"))
	}
	return partUnavailable(errors.New("the service is busy: try again, or raise MaxPrepares and the size of the pool"))
}

// transact returns errPrepared, errNothingWritten, or a failure. The end of the context interrupts none of the
// library's statements.
func (b *joinedBranch[Tx]) transact(ctx context.Context, work func(context.Context) error) error {
	p := b.protocol
	var result error
	info, err := schemaInfoOf(ctx, p.db)
	if err == nil && info.Refusal != "" {
		return partUnavailable(fmt.Errorf("%w: %s", errCannotPrepare, info.Refusal))
	}
	if err == nil {
		err = transact(context.WithoutCancel(ctx), p.store, p.options.PoolTimeout, func(tx transaction[Tx]) error {
			if result == nil { // a store may try again, but a handler and its calls cannot be repeated
				result = b.runIn(ctx, tx, work)
			}
			return result
		})
	}
	switch result {
	case nil:
		return partUnavailable(fmt.Errorf("the database is not available: %w", err))
	case errPrepared:
		p.tracker.keep(b.key, b.hooks)
	default: // without a receipt, even a branch that was prepared in spite of the error cannot commit
		p.tracker.start(b.key, b.hooks, aborted)
	}
	return result
}

func (b *joinedBranch[Tx]) runIn(ctx context.Context, tx transaction[Tx], work func(context.Context) error) error {
	db, steady := b.protocol.db, context.WithoutCancel(ctx)
	end, err := db.join(steady, tx.txAccess, b.key.XID, b.branch.Participant, b.part.access)
	if err != nil {
		return partUnavailable(err)
	}
	if end == nil {
		return errAlreadyJoined
	}
	if err := b.call(ctx, tx, func(ctx context.Context, _ Tx) error { return b.part.run(ctx, work) }); err != nil {
		return err
	}
	if err := end(steady); err != nil {
		return err
	}
	if err := b.checkStep(steady, tx.query); err != nil {
		return err
	}
	if err := b.addStep(ctx); err != nil {
		return err
	}
	prepareWork, err := db.claimJoined(steady, tx.txAccess, b.key)
	if prepareWork == nil {
		return cmp.Or(err, transactionClosed(errors.New(abortReason)))
	}
	return cmp.Or(prepareWork(steady), errPrepared)
}

// checkStep returns nil if the work must become a step. MySQL does not tell whether a transaction has written, so there
// the access decides.
func (b *joinedBranch[Tx]) checkStep(ctx context.Context, tx queryFunc) error {
	db, tellsWrites := b.protocol.db.(*postgres)
	switch hasHooks := !b.hooks.isEmpty(); {
	case tellsWrites:
		if hasWritten, err := db.hasWritten(ctx, tx, b.key.XID); err != nil || !hasWritten && !hasHooks {
			return cmp.Or(err, errNothingWritten)
		}
	case b.part.access == readAccess && hasHooks:
		return errHookInRead
	case b.part.access == readAccess:
		return errNothingWritten
	case b.part.isRedirect:
		return errFailureStatus
	case !hasHooks:
		return b.checkUse()
	}
	return nil
}

// checkUse finds a handler that is listed, but still works on the application's pool.
func (b *joinedBranch[Tx]) checkUse() error {
	if b.part.access == readAccess || b.isTaken.Load() || b.part.hasCalled.Load() {
		return nil
	}
	return errBypassed
}

// addStep returns when the step is durable.
func (b *joinedBranch[Tx]) addStep(ctx context.Context) error {
	b.receipt = randomID()
	b.step = []byte(mustJSON(map[string]any{
		"name": b.receipt, "participant": b.branch.Participant,
		"joined": map[string]any{
			"callers":  append([]string{}, b.part.callers...),
			"endpoint": shortened(b.part.endpoint, maxEndpointBytes),
		},
	}))
	ctx, cancel := context.WithTimeout(ctx, addStepTimeout)
	defer cancel()
	found, err := b.part.client.sendStep(ctx, b.key.XID, b.step, 0)
	if err := stepFailure(found, err); err != nil {
		return err
	}
	b.key.Branch = found.Branch
	return nil
}

func (b *joinedBranch[Tx]) awaitVote(ctx context.Context) error {
	found, err := b.part.client.awaitStep(ctx, b.key.XID, b.step)
	if err = stepFailure(found, err); err == nil && found.Phase != "prepared" {
		err = transactionClosed(errors.New(cmp.Or(found.LastError, "the step is "+found.Phase)))
	}
	if err != nil {
		return fmt.Errorf("the work of %s has no vote, for which the coordinators call its /v1/branches/: %w",
			b.branch.Participant, err)
	}
	b.part.collect(b.receipt)
	return nil
}

// stepFailure returns nil if the coordinators have the step.
func stepFailure(found *document, err error) error {
	switch {
	case err != nil:
		return partUnavailable(err)
	case found.httpStatus == http.StatusNotFound,
		found.httpStatus == http.StatusConflict && found.Code != "participant-paused":
		return transactionClosed(errors.New("the transaction is not open: " + found.rejection()))
	case found.isRejection():
		return partUnavailable(errors.New("the coordinators reject the step: " + found.rejection()))
	}
	return nil
}

// randomID returns 32 hexadecimal digits.
func randomID() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

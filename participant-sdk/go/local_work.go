package concordat

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const noBranchNumber = -1

var errNotInTransaction = errors.New("concordat: this work would commit outside the running transaction: " +
	"use the context that Transaction of this service passes, or concordat.Outside(ctx)")

// WithTx runs the work in the transaction of the context: that of an endpoint that has joined, of
// [Participants.Transaction], of a participant's function, or of an outer WithTx. An error of the work then fails that
// transaction, even if the caller ignores the error.
//
// With any other context, WithTx runs the work in a new local transaction, and commits unless the work fails. So a
// handler needs no second version for requests outside a transaction. The error is that of the work or the database.
func (p *Participants[Tx]) WithTx(ctx context.Context, work func(ctx context.Context, tx Tx) error) error {
	if local := p.protocol.localWorkOf(ctx); local != nil {
		return local.nested.Run("a nested transaction", func() error { return work(ctx, local.take()) })
	}
	if joining.PartOf(ctx) != nil || joining.OrdinaryOf(ctx).IsSuspended() {
		return errNotInTransaction
	}
	return p.protocol.runLocally(ctx, work)
}

// Tx returns the transaction of the context, which [Participants.WithTx] would use. ok is false if there is none.
// The transaction stops working when the handler or function that has begun it returns.
func (p *Participants[Tx]) Tx(ctx context.Context) (tx Tx, ok bool) {
	if local := p.protocol.localWorkOf(ctx); local != nil {
		return local.take(), true
	}
	return tx, false
}

// localWork is the application's work in one transaction of the store. The context of the work carries it.
type localWork[Tx any] struct {
	protocol *protocol[Tx]
	branch   *ActiveBranch
	handle   Tx
	nested   *joining.Blocks
	isTaken  atomic.Bool       // the application has taken the handle from the context
	hooks    participant.Hooks // set when the work has returned
}

// newLocalWork comes before the transaction begins, because a store may bind its handle to the context.
func (p *protocol[Tx]) newLocalWork(ctx context.Context, branch *ActiveBranch) (context.Context, *localWork[Tx]) {
	local := &localWork[Tx]{protocol: p, branch: branch}
	ctx = context.WithValue(ctx, branchContextKey{}, branch)
	return context.WithValue(ctx, joining.LocalWorkContextKey{}, local), local
}

// localWorkOf returns nil unless the context has a transaction of this service.
func (p *protocol[Tx]) localWorkOf(ctx context.Context) *localWork[Tx] {
	if local, exists := ctx.Value(joining.LocalWorkContextKey{}).(*localWork[Tx]); exists && local.protocol == p {
		return local
	}
	return nil
}

// runLocally runs the work in a transaction that no coordinator knows. The end of the context prevents the commit, but
// interrupts neither commit nor rollback: the outcome would be unknown, and the driver would close the connection.
func (p *protocol[Tx]) runLocally(ctx context.Context, work func(context.Context, Tx) error) error {
	err := p.transactLocally(ctx, func(_ adapters.Transaction[Tx], run func() error) error { return run() }, work)
	shared.ResumePanic(ctx, p.options.Log, err)
	return err
}

// transactLocally lets the library send statements around the work. It returns a panic of the work as an error.
func (p *protocol[Tx]) transactLocally(
	ctx context.Context, around func(adapters.Transaction[Tx], func() error) error,
	work func(context.Context, Tx) error,
) error {
	ctx, local := p.newLocalWork(ctx, &ActiveBranch{Number: noBranchNumber, Participant: p.options.Name})
	var workErr error
	steady := context.WithoutCancel(ctx)
	err := transact(steady, p.store, p.options.PoolTimeout, func(tx adapters.Transaction[Tx]) error {
		if workErr = ctx.Err(); workErr == nil {
			workErr = cmp.Or(around(tx, func() error { return local.call(ctx, tx, work) }), ctx.Err())
		}
		return workErr
	})
	switch key := (participant.BranchKey{Branch: noBranchNumber}); {
	case err == nil:
		p.tracker.Start(key, local.hooks, shared.Committed)
	case workErr != nil || !shared.IsConnectionLost(err): // the outcome of a commit without an answer is unknown
		p.tracker.Start(key, local.hooks, shared.Aborted)
	}
	return err
}

// call runs the application's function, and then closes the handle.
func (w *localWork[Tx]) call(
	ctx context.Context, tx adapters.Transaction[Tx], work func(context.Context, Tx) error,
) error {
	w.handle, w.nested = tx.Handle, &joining.Blocks{}
	w.branch.begin(ctx, w)
	err := shared.Recovering(func() error { return work(ctx, tx.Handle) })
	err = cmp.Or(err, w.nested.Close())
	w.hooks = w.branch.end()
	tx.CloseHandle()
	return err
}

func (w *localWork[Tx]) take() Tx {
	w.isTaken.Store(true)
	return w.handle
}

func (w *localWork[Tx]) publish(ctx context.Context, event Event) error {
	return w.protocol.publish(ctx, w.take(), event)
}

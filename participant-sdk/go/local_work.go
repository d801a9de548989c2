package concordat

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/inner"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const noBranchNumber = -1

var besideTransaction = &shared.Doubt{Kind: "bypass", Text: "this work would commit outside the running transaction: " +
	"use the context that Transaction of this service passes, or concordat.Outside(ctx)"}

// WithTx runs the work in a transaction, which commits unless the work fails. The error is that of the work or the
// database. So a handler needs no second version for requests that have not joined.
//
// In an endpoint that has joined, the commit waits for the caller's decision. Inside [Participants.Transaction], a
// participant's function or an outer WithTx, the work is part of that transaction. In both cases an error fails all
// the work, even if the caller ignores it. In the joined work of another service, this one takes part too.
//
// If a goroutine calls WithTx after the joined work of its context has returned, WithTx waits for the outcome. After a
// commit it runs a transaction of its own, and after an abort it returns an error.
func (p *Participants[Tx]) WithTx(ctx context.Context, work func(ctx context.Context, tx Tx) error) error {
	return p.WithIsolatedTx(ctx, sql.LevelDefault, work)
}

// WithIsolatedTx is [Participants.WithTx] at an isolation level. A stronger level than that of a transaction which the
// work becomes part of is an error.
func (p *Participants[Tx]) WithIsolatedTx(
	ctx context.Context, level sql.IsolationLevel, work func(ctx context.Context, tx Tx) error,
) error {
	hasRun := false
	err := p.runInContext(ctx, level, func(ctx context.Context, tx Tx) error {
		hasRun = true
		return work(ctx, tx)
	})
	part := joining.PartOf(ctx)
	if hasRun || part == nil || err != joining.ErrWorkEnded {
		return err
	}
	if err := part.AwaitCommit(ctx, p.protocol.tracker.HasXID); err != nil {
		return err
	}
	return p.protocol.runLocally(Outside(ctx), level, work)
}

// runInContext runs the work in the transaction of the context, or in a local one if the context has none.
func (p *Participants[Tx]) runInContext(
	ctx context.Context, level sql.IsolationLevel, work func(context.Context, Tx) error,
) error {
	if err := shared.CheckLevel(level); err != nil {
		return err
	}
	if local := p.protocol.localWorkOf(ctx); local != nil {
		return local.runBlock(ctx, level, work)
	}
	switch outer, request := joining.PartOf(ctx), joining.OrdinaryOf(ctx); {
	case outer != nil && p.joiningProblem() != "":
		return fmt.Errorf("%w: %s", p.protocol.doubts.Raise(besideTransaction), p.joiningProblem())
	case outer != nil:
		inPart := func(ctx context.Context) error { return p.WithIsolatedTx(ctx, level, work) }
		return p.enter(ctx, outer, outer.Access, outer.Endpoint, inPart)
	case request.IsSuspended():
		return p.protocol.doubts.Raise(besideTransaction)
	}
	return p.protocol.runLocally(ctx, level, work)
}

// Tx returns the transaction of the context, which [Participants.WithTx] would use. ok is false if there is none.
// The transaction stops working when the handler or function that has begun it returns. If a handler calls Tx outside
// WithTx, the rest of its work is one transaction.
func (p *Participants[Tx]) Tx(ctx context.Context) (tx Tx, ok bool) {
	if enclosing := p.enclosingContext(ctx); enclosing != nil {
		ctx = enclosing
	}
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
	isTaken  atomic.Bool        // the application has taken the handle from the context
	hooks    participant.Hooks  // set when the work has returned
	level    sql.IsolationLevel // of a transaction that has not joined, if the application has named one
	joined   *joinedWork        // nil unless the work is a joined part
}

// runBlock runs a WithTx whose context has this work.
func (w *localWork[Tx]) runBlock(
	ctx context.Context, level sql.IsolationLevel, work func(context.Context, Tx) error,
) error {
	const description = "a nested transaction"
	joined := w.joined
	if joined == nil || !joined.isFurtherRead() || !joined.isOutermost(ctx) {
		return w.nested.Run(description, func() error { return w.runNested(ctx, level, work) })
	}
	// A handler that finds no row returns that error from WithTx, and answers 404. The part must survive it.
	var undone error
	undoable := func(ctx context.Context, tx Tx) error {
		forget, hooks := w.nested.Mark(), w.branch.countHooks()
		isUndone, err := joined.runInSavepoint(func() error { return work(ctx, tx) })
		if !isUndone || w.branch.countHooks() != hooks {
			return err
		}
		forget()
		joined.part.NoteUndone(err)
		undone = err
		return nil
	}
	err := w.nested.Run(description, func() error { return w.runNested(ctx, level, undoable) })
	return cmp.Or(err, undone)
}

func (w *localWork[Tx]) runNested(
	ctx context.Context, level sql.IsolationLevel, work func(context.Context, Tx) error,
) error {
	w.isTaken.Store(true)
	switch joined := w.joined; {
	case joined != nil && joined.isOutermost(ctx):
		return joined.run(ctx, level, func(ctx context.Context) error { return work(ctx, w.handle) })
	case joined != nil && level > joined.transactions.Level():
		return joined.part.Doubt(inner.StrongerLevel)
	case joined == nil && level > max(w.level, sql.LevelReadCommitted):
		return w.protocol.doubts.Raise(inner.StrongerLevel)
	}
	return work(ctx, w.handle)
}

// newLocalWork comes before the transaction begins, because a store may bind its handle to the context.
func (p *protocol[Tx]) newLocalWork(ctx context.Context, branch *ActiveBranch) (context.Context, *localWork[Tx]) {
	local := &localWork[Tx]{protocol: p, branch: branch}
	ctx = context.WithValue(ctx, branchContextKey{}, branch)
	return context.WithValue(ctx, joining.LocalWorkContextKey{}, local), local
}

// localWorkOf returns nil unless the context has a transaction of this service.
func (p *protocol[Tx]) localWorkOf(ctx context.Context) *localWork[Tx] {
	if local, exists := shared.Lookup(ctx, joining.LocalWorkContextKey{}).(*localWork[Tx]); exists &&
		local.protocol == p {
		return local
	}
	return nil
}

// runLocally runs the work in a transaction that no coordinator knows. The end of the context prevents the commit, but
// interrupts neither commit nor rollback: the outcome would be unknown, and the driver would close the connection.
func (p *protocol[Tx]) runLocally(
	ctx context.Context, level sql.IsolationLevel, work func(context.Context, Tx) error,
) error {
	err := p.transactLocally(ctx, level, func(_ adapters.Transaction[Tx], run func() error) error { return run() }, work)
	shared.ResumePanic(ctx, p.options.Log, err)
	return err
}

// transactLocally lets the library send statements around the work. It returns a panic of the work as an error.
func (p *protocol[Tx]) transactLocally(
	ctx context.Context, level sql.IsolationLevel, around func(adapters.Transaction[Tx], func() error) error,
	work func(context.Context, Tx) error,
) error {
	guard := adapters.PoolGuardOf(ctx) // a handler may have lost its context, use another service, or call Once
	if err := guard.Check(adapters.PoolUse{IsOpaque: true}); err != nil {
		return err
	}
	ctx, local := p.newLocalWork(ctx, &ActiveBranch{Number: noBranchNumber, Participant: p.options.Name})
	local.level = level
	var workErr error
	steady := context.WithoutCancel(ctx)
	err := transact(steady, p.store, p.options.PoolTimeout, func(tx adapters.Transaction[Tx]) error {
		if workErr = ctx.Err(); workErr == nil && level != sql.LevelDefault {
			workErr = p.db.Isolate(steady, tx.Query, level)
		}
		if workErr == nil && guard.ForbidsWrites() {
			workErr = tx.Query(steady, nil, adapters.BeginReadOnly)
		}
		if workErr == nil {
			workErr = cmp.Or(guard.Explain(around(tx, func() error { return local.call(ctx, tx, work) })), ctx.Err())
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
	if w.joined != nil {
		err = cmp.Or(err, w.joined.close())
	}
	w.hooks = w.branch.end()
	tx.CloseHandle()
	return err
}

func (w *localWork[Tx]) take() Tx {
	w.isTaken.Store(true)
	return w.lend()
}

func (w *localWork[Tx]) lend() Tx {
	if w.joined != nil {
		w.joined.lend()
	}
	return w.handle
}

func (w *localWork[Tx]) publish(ctx context.Context, events []Event) error {
	return w.protocol.publish(ctx, w.take(), events)
}

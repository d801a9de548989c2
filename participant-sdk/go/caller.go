package concordat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"reflect"
	"runtime"
)

// Transaction runs the work in a new distributed transaction. Its statements on tx commit together with the work of
// the endpoints that it calls through a [Transport] with the given context. Inside a joined transaction, the work
// becomes part of that one, and the options do not apply.
//
// Transaction returns nil after the commit. If the work fails or panics, the transaction aborts, and the error or
// panic passes unchanged. Other errors are a [*TransactionError] of the kind [ErrAborted], [ErrOutcomeUnknown] or
// [ErrNotBegun]. The end of the context aborts the transaction, unless its commit has begun.
func (p *Participants[Tx]) Transaction(
	ctx context.Context, options TransactionOptions, work func(ctx context.Context, tx Tx) error,
) error {
	outer, hasLocal := partOf(ctx), p.protocol.localWorkOf(ctx) != nil
	inPart := func(ctx context.Context) error { return p.WithTx(ctx, work) }
	call := caller{p.groups, p.runPart, p.options.Log, nameOfFunction(work), inPart}
	switch problem := p.joiningProblem(); {
	case problem != "":
		return notBegun("", problem)
	case hasLocal && outer != nil:
		return inPart(ctx)
	case hasLocal:
		return notBegun("", "the context has a local transaction, which cannot join: call Transaction first")
	case outer != nil:
		return outer.blocks.run("a nested transaction", func() error { return call.join(ctx, outer) })
	}
	return call.transact(ctx, options)
}

// Transaction is [Participants.Transaction] for a caller without a database.
func (c *Client) Transaction(
	ctx context.Context, options TransactionOptions, work func(ctx context.Context) error,
) error {
	return c.asGroups().Transaction(ctx, options, work)
}

// joiningProblem names the option that joined transactions lack, or returns "".
func (p *Participants[Tx]) joiningProblem() string {
	switch {
	case p.options.Name == "":
		return "joined transactions need the name of the service: set Options.Name"
	case len(p.groups.First().coordinators) == 0:
		return "joined transactions need the URLs of the coordinators: set Options.Coordinators"
	}
	return ""
}

func nameOfFunction(function any) string {
	return path.Base(runtime.FuncForPC(reflect.ValueOf(function).Pointer()).Name())
}

// caller is one call of Transaction.
type caller struct {
	groups   *Groups
	runPart  partRunner
	log      *slog.Logger
	function string
	work     func(context.Context) error
}

func (c caller) newPart(xid string, callers []string) *part {
	return &part{client: c.groups.joinedOwner(xid), xid: xid, endpoint: c.function, access: writeAccess, callers: callers}
}

// join serves a transaction inside a part that has another database, or none. It acts as a callee in the same process.
func (c caller) join(ctx context.Context, outer *part) error {
	outer.hasCalled.Store(true)
	inner := c.newPart(outer.xid, outer.chain())
	err := c.runPart(ctx, inner, c.work)
	if err == nil {
		outer.collect(inner.collected()...)
	}
	resumePanic(ctx, c.log, err)
	return err
}

func (c caller) transact(ctx context.Context, options TransactionOptions) error {
	if request := ordinaryOf(ctx); request != nil {
		request.transactions.Add(1)
		defer request.transactions.Add(-1)
	}
	part := c.newPart(c.groups.newJoinedXID(), nil)
	if err := c.open(ctx, part.xid, options); err != nil {
		return err
	}
	err := c.runPart(ctx, part, c.work)
	if err == nil {
		return c.commit(context.WithoutCancel(ctx), part)
	}
	reason := "the caller's work has failed" // its error may have data that other clients must not read
	if isDeliberate(err) {
		reason, _ = reasonOf(err)
	}
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), completionWait)
	defer cancel()
	_, _ = part.client.abortSaga(limited, part.xid, reason) // no commit was sent, so the outcome is certain
	resumePanic(ctx, c.log, err)
	return cmp.Or(part.workErr, causedBy(ErrAborted, part.xid, err))
}

// open fails with ErrNotBegun even if the request had an effect, because a transaction without work changes nothing.
func (c caller) open(ctx context.Context, xid string, options TransactionOptions) error {
	found, err := c.groups.joinedOwner(xid).openSaga(ctx, xid, options, true)
	if failure := (*TransactionError)(nil); errors.As(err, &failure) {
		return notBegun(xid, failure.Reason)
	}
	if found.httpStatus != http.StatusCreated || hasOutcome(found) {
		return notBegun(xid, "the coordinators have not opened a new transaction")
	}
	return nil
}

func (c caller) commit(ctx context.Context, part *part) error {
	found, err := part.client.commitSaga(ctx, part.xid, part.collected())
	switch {
	case err != nil:
	case hasOutcome(found):
		_, err = found.result(part.xid)
		return err
	case found.Code == "already-decided":
		return causedBy(ErrAborted, part.xid, errors.New(found.rejection()))
	default:
		err = errors.New(found.rejection())
	}
	return causedBy(ErrOutcomeUnknown, part.xid, fmt.Errorf("the transaction %s may have committed: %w", part.xid, err))
}

package concordat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"reflect"
	"runtime"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Transaction runs the work in a new distributed transaction. Its statements on tx commit together with the work of
// the endpoints that it calls through a [Transport] with the given context. Inside a joined transaction, the work
// becomes part of that one, and of the options only Isolation applies.
//
// Transaction returns nil after the commit. If the work fails or panics, the transaction aborts, and the error or
// panic passes unchanged. Other errors are a [*TransactionError] of the kind [ErrAborted], [ErrOutcomeUnknown] or
// [ErrNotBegun]. The end of the context aborts the transaction, unless its commit has begun.
//
// Joining is beta: see docs/reference/stability.md.
func (p *Participants[Tx]) Transaction(
	ctx context.Context, options TransactionOptions, work func(ctx context.Context, tx Tx) error,
) error {
	outer, hasLocal := joining.PartOf(ctx), p.protocol.localWorkOf(ctx) != nil
	inPart := func(ctx context.Context) error { return p.runInContext(ctx, options.Isolation, work) }
	call := caller{p.groups, p.runPart, p.protocol.doubts, nameOfFunction(work), inPart}
	switch problem := p.joiningProblem(); {
	case problem != "":
		return notBegun("", problem)
	case hasLocal && outer != nil:
		return inPart(ctx)
	case hasLocal:
		return notBegun("", "the context has a transaction that cannot join: call Transaction first, or use Outside(ctx)")
	case outer != nil:
		return p.enter(ctx, outer, joining.WriteAccess, call.function, inPart)
	}
	defer p.fetchDecisionsIfStopping(ctx)
	return call.transact(ctx, options)
}

// fetchDecisionsIfStopping ends a caller's branch when recovery may have ended and the port may be closed.
func (p *Participants[Tx]) fetchDecisionsIfStopping(ctx context.Context) {
	if p.isStopping.Load() {
		ctx, cancel := context.WithTimeout(Outside(context.WithoutCancel(ctx)), adapters.DecisionTimeout)
		defer cancel()
		p.newRecovery().FetchAllDecisions(ctx)
	}
}

// Transaction is [Participants.Transaction] for a caller without a database.
//
// Joining is beta: see docs/reference/stability.md.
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
	case len(p.groups.First().nodes.Coordinators) == 0:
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
	runPart  joining.PartRunner
	doubts   *shared.Doubts
	function string
	work     func(context.Context) error
}

func (c caller) newPart(xid string, callers []string) *joining.Part {
	return &joining.Part{
		Nodes: c.groups.joinedOwner(xid).nodes, XID: xid, Endpoint: c.function,
		Access: joining.WriteAccess, Callers: callers, Doubts: c.doubts, IsLocal: true,
	}
}

func (c caller) transact(ctx context.Context, options TransactionOptions) error {
	if err := c.groups.First().checkNew(ctx, ""); err != nil {
		return err
	}
	if request := joining.OrdinaryOf(ctx); request != nil {
		request.Transactions.Add(1)
		defer request.Transactions.Add(-1)
	}
	part := c.newPart(c.groups.newJoinedXID(), nil)
	part.IsCaller, part.Tickets = true, joining.NewTickets()
	if err := c.open(ctx, part.XID, options); err != nil {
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
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), client.CompletionWait)
	defer cancel()
	_, _ = part.Nodes.AbortSaga(limited, part.XID, reason) // no commit was sent, so the outcome is certain
	shared.ResumePanic(ctx, c.doubts.Log, err)
	if !part.HasUnavailableCallee.Load() {
		return cmp.Or(part.WorkErr, causedBy(ErrAborted, part.XID, err))
	}
	if noted, isConsumer := ctx.Value(outageContextKey{}).(*atomic.Pointer[error]); isConsumer {
		noted.Store(&part.WorkErr)
	}
	return cmp.Or(part.WorkErr, causedBy(ErrAborted, part.XID, joining.PartUnavailable(err)))
}

// open fails with ErrNotBegun even if the request had an effect, because a transaction without work changes nothing.
func (c caller) open(ctx context.Context, xid string, options TransactionOptions) error {
	found, err := c.groups.joinedOwner(xid).openSaga(ctx, xid, options, true)
	if failure, ok := errors.AsType[*TransactionError](err); ok {
		failure.kind = ErrNotBegun
		return failure
	}
	if found.HTTPStatus != http.StatusCreated || client.HasOutcome(found) {
		return notBegun(xid, "the coordinators have not opened a new transaction")
	}
	return nil
}

func (c caller) commit(ctx context.Context, part *joining.Part) error {
	found, err := part.Nodes.CommitSaga(ctx, part.XID, part.Collected(), part.Tickets.Counts())
	switch {
	case err != nil:
	case client.HasOutcome(found):
		_, err = resultOf(found, part.XID)
		return err
	case found.Code == "already-decided":
		return causedBy(ErrAborted, part.XID, errors.New(found.Rejection()))
	default:
		err = errors.New(found.Rejection())
	}
	return causedBy(ErrOutcomeUnknown, part.XID, fmt.Errorf("the transaction %s may have committed: %w", part.XID, err))
}

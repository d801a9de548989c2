// Package joining passes a joined transaction from service to service, and collects its receipts.
package joining

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// docs/internals/joining.md specifies joined transactions.

const (
	transactionHeader = "Concordat-Transaction"
	callersHeader     = "Concordat-Callers"
	stepsHeader       = "Concordat-Steps"
	openHeader        = "Concordat-Open"
	forwardedHeader   = "Concordat-Forwarded"
	noReceipts        = "-"

	ReadAccess        = "read"
	WriteAccess       = "write"
	independentAccess = "independent"
)

var validName = regexp.MustCompile(`^[a-z0-9-]{1,63}$`)

func CheckName(name string) {
	if name != "" && !validName.MatchString(name) {
		panic("concordat: the Name " + name + " is invalid: use up to 63 lowercase letters, digits and '-'")
	}
}

// Part is the share of one service in a joined transaction. The context of its work carries it.
type Part struct {
	Nodes                 *client.Nodes
	XID, Endpoint, Access string
	Callers               []string
	Blocks                Blocks
	HasCalled             atomic.Bool        // the work has called a service, or used a watched pool or Outside
	HasUnavailableCallee  atomic.Bool        // a call has got 503
	IsRedirect            bool               // the handler has answered with 3xx
	WorkErr               error              // what the application's own function has returned
	Level                 sql.IsolationLevel // that the endpoint declares
	Doubts                *shared.Doubts
	IsCaller              bool     // the part has opened the transaction
	IsLocal               bool     // this process has begun the part, as a caller or on a second database
	Tickets               *Tickets // nil if the request has not allowed parts to stay open
	Ticket                *Ticket  // of the open part that this request continues, or nil
	// FindsNothing says that a reader has answered with 404. A PartRunner resets it if the work has written.
	FindsNothing bool
	// Writers is inner.Transactions.Writers, or nil without a database.
	Writers func() int

	known       []Ticket     // those of the request
	reads       atomic.Int32 // GET and HEAD under way
	isCommitted atomic.Bool  // set by AwaitCommit
	mutex       sync.Mutex
	receipts    []string
	doubt       error
	undone      error
	fences      map[string]bool
}

// PartRunner runs the work as a part, with or without a database. If it returns nil, the part has all its receipts.
type PartRunner func(ctx context.Context, part *Part, work func(context.Context) error) error

// Run calls the application's function, and then refuses further calls.
func (p *Part) Run(ctx context.Context, work func(context.Context) error) error {
	p.WorkErr = shared.Recovering(func() error { return work(ctx) })
	if p.reads.Load() > 0 {
		_ = p.Doubt(noReceipt("a GET or HEAD was still under way when the work ended"))
	}
	failure := cmp.Or(p.Blocks.Close(), p.Refusal(), context.Cause(ctx))
	if !p.FindsNothing {
		p.mutex.Lock()
		defer p.mutex.Unlock()
		return cmp.Or(p.WorkErr, failure, p.undone)
	}
	if p.Ticket != nil && failure == nil { // the open part goes on
		return nil
	}
	p.FindsNothing = failure == nil && !p.hasNewSteps()
	return cmp.Or(p.WorkErr, failure)
}

// AwaitCommit returns nil once the transaction has committed, and this service no longer holds a prepared branch of it.
// It asks the coordinators, because a part that has written nothing gets no decision.
func (p *Part) AwaitCommit(ctx context.Context, isPrepared func(xid string) bool) error {
	for round := 0; !p.isCommitted.Load(); round++ {
		inquiry := p.Nodes.NewRequest(http.MethodGet, "/v1/inquiry/"+p.XID, nil)
		switch found, err := inquiry.Fetch(ctx, func(found *client.Document) bool { return found.Outcome != "" }); {
		case err != nil:
			return fmt.Errorf("%w (%w)", ErrWorkEnded, err)
		case found.IsRejection():
			return fmt.Errorf("%w (%s)", ErrWorkEnded, found.Rejection())
		case found.Outcome == shared.Aborted:
			return fmt.Errorf("%w (it has aborted)", ErrWorkEnded)
		case found.Outcome == shared.Committed && !isPrepared(p.XID):
			p.isCommitted.Store(true)
		default:
			shared.Backoff(ctx, round)
		}
	}
	return nil
}

// hasNewSteps is false if the calls have only continued parts that were open before.
func (p *Part) hasNewSteps() bool {
	return slices.ContainsFunc(p.Collected(), func(receipt string) bool {
		return !slices.ContainsFunc(p.known, func(ticket Ticket) bool { return ticket.ID == receipt })
	})
}

// NoteUndone takes the error of a reader's transaction that has left nothing. Only a 404 then saves the part.
func (p *Part) NoteUndone(err error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.undone = cmp.Or(p.undone, fmt.Errorf("a nested transaction has failed: %w", err))
}

// MayStayOpen is true if further requests could continue the part.
func (p *Part) MayStayOpen() bool { return p.Tickets != nil && !p.IsCaller }

// Enter readies the part of another service of this process, as if p called it. The replica is that service's.
func (p *Part) Enter(inner *Part, replica *Replica) (err error) {
	p.HasCalled.Store(true)
	inner.Tickets, inner.known = p.Tickets, p.Tickets.all()
	inner.Ticket, err = replica.ticketIn(p.XID, inner.known)
	if inner.Ticket != nil && inner.Ticket.Owner != replica.URL {
		return errOtherReplica
	}
	return err
}

// Doubt raises a doubt, which fails the part.
func (p *Part) Doubt(doubt *shared.Doubt) error {
	err := p.Doubts.Raise(doubt)
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.doubt = cmp.Or(p.doubt, err)
	return err
}

// Refusal returns the doubt that has failed the part, or nil.
func (p *Part) Refusal() error {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.doubt
}

// Progress grows with each write that the part commits, and with each receipt.
func (p *Part) Progress() int {
	if p.Writers == nil {
		return len(p.Collected())
	}
	return len(p.Collected()) + p.Writers()
}

// NoteFence records that the part keeps the fence of this lock until the decision.
func (p *Part) NoteFence(lock string) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.fences == nil {
		p.fences = map[string]bool{}
	}
	p.fences[lock] = true
}

func (p *Part) HasFence(lock string) bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.fences[lock]
}

func (p *Part) Collect(receipts ...string) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.receipts = append(p.receipts, receipts...)
}

func (p *Part) Collected() []string {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(p.receipts)))
}

// Chain returns the callers of the services that this part calls.
func (p *Part) Chain() []string {
	if p.Nodes.Name == "" {
		return p.Callers
	}
	return append(slices.Clip(p.Callers), p.Nodes.Name)
}

// The scope of a context is a *part, an *ordinaryRequest, outside, or absent.
type (
	scopeContextKey struct{}
	Outside         struct{}
)

// WithScope also hides the local transaction and the pool's guard of the scope before.
func WithScope(ctx context.Context, scope any) context.Context {
	ctx = context.WithValue(adapters.Unguarded(ctx), LocalWorkContextKey{}, Outside{})
	return context.WithValue(ctx, scopeContextKey{}, scope)
}

func PartOf(ctx context.Context) *Part {
	found, _ := shared.Lookup(ctx, scopeContextKey{}).(*Part)
	return found
}

// ordinaryRequest is a request that belongs to no transaction.
type ordinaryRequest struct{ Transactions atomic.Int32 }

func OrdinaryOf(ctx context.Context) *ordinaryRequest {
	found, _ := shared.Lookup(ctx, scopeContextKey{}).(*ordinaryRequest)
	return found
}

// IsSuspended is true while the handler runs a transaction, whose work must not use the request's context.
// r may be nil.
func (r *ordinaryRequest) IsSuspended() bool { return r != nil && r.Transactions.Load() > 0 }

// IsOutside is true if the context is known to belong to no transaction. A context that was lost is not.
func IsOutside(ctx context.Context) bool {
	request := OrdinaryOf(ctx)
	return shared.Lookup(ctx, scopeContextKey{}) == Outside{} || request != nil && !request.IsSuspended()
}

type LocalWorkContextKey struct{}

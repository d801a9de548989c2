// Package joining passes a joined transaction from service to service, and collects its receipts.
package joining

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// docs/internals/joining.md specifies joined transactions.

const (
	transactionHeader = "Concordat-Transaction"
	callersHeader     = "Concordat-Callers"
	stepsHeader       = "Concordat-Steps"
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
	HasCalled             atomic.Bool
	IsRedirect            bool  // the handler has answered with 3xx
	WorkErr               error // what the application's own function has returned

	mutex    sync.Mutex
	receipts []string
}

// PartRunner runs the work as a part, with or without a database. If it returns nil, the part has all its receipts.
type PartRunner func(ctx context.Context, part *Part, work func(context.Context) error) error

func RunWithoutDatabase(ctx context.Context, part *Part, work func(context.Context) error) error {
	return part.Run(WithScope(ctx, part), work)
}

// Run calls the application's function, and then refuses further calls.
func (p *Part) Run(ctx context.Context, work func(context.Context) error) error {
	p.WorkErr = shared.Recovering(func() error { return work(ctx) })
	return cmp.Or(p.WorkErr, p.Blocks.Close(), context.Cause(ctx))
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

// WithScope also hides the local transaction of the scope before.
func WithScope(ctx context.Context, scope any) context.Context {
	return context.WithValue(context.WithValue(ctx, LocalWorkContextKey{}, nil), scopeContextKey{}, scope)
}

func PartOf(ctx context.Context) *Part {
	found, _ := ctx.Value(scopeContextKey{}).(*Part)
	return found
}

// ordinaryRequest is a request to a listed endpoint that belongs to no transaction.
type ordinaryRequest struct{ Transactions atomic.Int32 }

func OrdinaryOf(ctx context.Context) *ordinaryRequest {
	found, _ := ctx.Value(scopeContextKey{}).(*ordinaryRequest)
	return found
}

// IsSuspended is true while the handler runs a transaction, whose work must not use the request's context.
// r may be nil.
func (r *ordinaryRequest) IsSuspended() bool { return r != nil && r.Transactions.Load() > 0 }

// IsOutside is true if the context is known to belong to no transaction. A context that was lost is not.
func IsOutside(ctx context.Context) bool {
	request := OrdinaryOf(ctx)
	return ctx.Value(scopeContextKey{}) == Outside{} || request != nil && !request.IsSuspended()
}

type LocalWorkContextKey struct{}

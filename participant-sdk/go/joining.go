package concordat

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"net/http"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/inner"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var errNoTransaction = errors.New("concordat: the request has no transaction, so its endpoint would run outside " +
	"any: give it the context of the work, or concordat.Outside(ctx)")

// Endpoints lists the endpoints that join transactions. Each entry is a pattern of [http.ServeMux], such as
// "POST /accounts/{id}/debit", whichever router the application has.
type Endpoints struct {
	// Joining endpoints share one transaction of the database. Without Options.InstanceURL, the service answers 409
	// once a request of the transaction has written.
	Joining []string
	// Independent endpoints may be called several times in a transaction. Each call must write other rows.
	// They exclude Options.InstanceURL.
	Independent []string
	// Isolation has levels for some of these patterns. All the work of such a request is one transaction at that level
	// if the request joins.
	Isolation map[string]sql.IsolationLevel
	// Required endpoints answer 400 to a request without a transaction, so they never commit by themselves. They are
	// Joining endpoints unless they are also listed as Independent.
	Required []string
}

// Join returns the middleware that runs the listed endpoints in the transaction of their caller. Their handlers use
// [Participants.WithTx] or [Participants.Tx]. The work is rolled back if the status is 400 or above. The response is
// held back until the work is prepared, and may have up to 1 MiB.
//
// Requests that name no transaction pass unchanged, except at a Required endpoint. Those that name one get 400 at an
// endpoint that is not listed.
// Join panics if the endpoints are invalid, or if Options.Name or Options.Coordinators is empty.
//
// Joining is beta: see docs/reference/stability.md.
func (p *Participants[Tx]) Join(endpoints Endpoints) func(http.Handler) http.Handler {
	if problem := p.joiningProblem(); problem != "" {
		panic("concordat: " + problem)
	}
	if p.options.InstanceURL != "" && len(endpoints.Independent) > 0 {
		panic("concordat: with InstanceURL, a further request could miss the writes of an independent endpoint: list " +
			endpoints.Independent[0] + " as Joining")
	}
	middleware := p.groups.middleware(endpoints, p.runPart, p.protocol.doubts)
	middleware.Replica = p.replica
	return middleware.Wrap
}

// Forward is a middleware that passes a request on to the replica which has the transaction's earlier work. Join does
// that too. Put Forward around all other middleware if that reads the body, changes the request, or must not run twice.
//
// Middleware between Forward and Join cannot see that earlier work. So its reads fail without [Outside].
func (p *Participants[Tx]) Forward(next http.Handler) http.Handler {
	return p.replica.Wrap(next, func(use adapters.PoolUse) error {
		effect := inner.Read(use.Statement, nil, p.mysqlDecisions != nil).Effect
		if use.IsOpaque || effect == inner.Unknown || effect == inner.Locks {
			return p.protocol.doubts.Raise(readBeforeJoin)
		}
		return nil
	})
}

// Join is [Participants.Join] for a service without a database, whose handlers only call other services.
//
// Joining is beta: see docs/reference/stability.md.
func (c *Client) Join(endpoints Endpoints) func(http.Handler) http.Handler {
	return c.asGroups().Join(endpoints)
}

func (g *Groups) middleware(endpoints Endpoints, runPart joining.PartRunner, doubts *shared.Doubts) joining.Middleware {
	return joining.Middleware{
		OwnerOf: func(xid string) *client.Nodes { return g.joinedOwner(xid).nodes },
		Extract: g.First().options.Propagator.extract,
		RunPart: runPart,
		Doubts:  doubts,
		Listed:  joining.NewRouter(endpoints.Joining, endpoints.Independent, endpoints.Required, endpoints.Isolation),
	}
}

// Outside returns a context for work that is no part of the transaction. With it [Transport] sends requests unchanged,
// [Participants.WithTx] begins a transaction of its own, and a handler may write through a pool or submit.
func Outside(ctx context.Context) context.Context {
	if part := joining.PartOf(ctx); part != nil {
		part.HasCalled.Store(true)
	}
	return joining.WithScope(ctx, joining.Outside{})
}

// CurrentXID returns the xid of the joined transaction to which the context belongs, or "".
func CurrentXID(ctx context.Context) string {
	if part := joining.PartOf(ctx); part != nil {
		return part.XID
	}
	return ""
}

// Transport is an [http.RoundTripper] that passes the transaction of a request's context on to the endpoint.
// The transaction aborts unless each request succeeds at an endpoint that joins.
//
// Without a transaction, a request needs the context of one that has passed Join, or of [Outside]. So a context that
// was lost on the way gives an error, and no write outside the transaction. A participant's handler may also send
// GET and HEAD.
//
// Joining is beta: see docs/reference/stability.md.
type Transport struct {
	// Base sends the requests. The default is [http.DefaultTransport].
	Base http.RoundTripper
	// Strict has no effect: GET and HEAD always need such a context too.
	Strict bool
}

func (t *Transport) base() http.RoundTripper { return cmp.Or(t.Base, http.DefaultTransport) }

// RoundTrip implements [http.RoundTripper]. It returns the endpoint's response, whatever its status.
func (t *Transport) RoundTrip(request *http.Request) (*http.Response, error) {
	request = joining.WithoutTickets(request)
	part, onlyReads := joining.PartOf(request.Context()), joining.IsRead(request.Method)
	switch guard := adapters.PoolGuardOf(request.Context()); {
	case part != nil && (!onlyReads || !part.Blocks.HasEnded()):
		return part.Call(t.base(), request)
	case onlyReads && guard != nil && guard.IsHandler || joining.IsOutside(request.Context()):
		return t.base().RoundTrip(request)
	}
	return nil, joining.Unsent(request, errNoTransaction)
}

// CloseIdleConnections passes [http.Client.CloseIdleConnections] on to Base.
func (t *Transport) CloseIdleConnections() {
	(&http.Client{Transport: t.base()}).CloseIdleConnections()
}

package concordat

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Groups spreads transactions over several groups of coordinators. Any goroutine may use it.
//
// A key, such as a tenant, chooses the group to ask. An empty key stands for the xid.
// Nodes that have a list of groups pass the request on to its home, whatever the key.
//
// Sharding is beta: see docs/reference/stability.md.
type Groups struct {
	list    groupList
	clients map[string]*Client
}

// Route has the client of a transaction's group, and the xid to pass to that client.
type Route struct {
	Client *Client
	XID    string
}

// NewGroups creates a client for each group. It does not connect yet. It fails if the list is invalid, and panics as
// [NewClient] does.
func NewGroups(groups []Group, options ClientOptions) (*Groups, error) {
	if err := groupList(groups).check(); err != nil {
		return nil, err
	}
	return newGroups(groups, options), nil
}

func newGroups(list groupList, options ClientOptions) *Groups {
	g := &Groups{slices.Clone(list), map[string]*Client{}}
	for _, group := range list {
		g.clients[group.Name] = NewClient(group.Coordinators, options)
	}
	return g
}

// First returns the client of the first group, which has all locks.
func (g *Groups) First() *Client { return g.clients[g.list[0].Name] }

// Owner returns the name of the group that gets new transactions with this key.
func (g *Groups) Owner(key string) string { return g.list.ranked(key)[0].Name }

// Submit is [Client.Submit] at the xid's group. A transaction with locks goes to the first group.
func (g *Groups) Submit(ctx context.Context, xid, key string, submission Submission) (*Committed, error) {
	if len(submission.Locks) > 0 {
		return g.First().Submit(ctx, xid, submission)
	}
	route, err := g.Route(ctx, xid, key)
	if err != nil {
		return nil, err
	}
	return route.Client.Submit(ctx, route.XID, submission)
}

// Route returns the client and the xid with which to begin or repeat a transaction. It sends nothing.
// The error is a [*TransactionError] of the kind [ErrNotBegun].
func (g *Groups) Route(_ context.Context, xid, key string) (Route, error) {
	if fixed, err := g.fixed(xid); err != nil || fixed.Client != nil {
		return fixed, err
	}
	return g.in(g.list.ranked(cmp.Or(key, xid))[0], xid), nil
}

// Find returns the route of an existing transaction. It only reads. The errors are those of [Client.Status].
func (g *Groups) Find(ctx context.Context, xid, key string) (Route, error) {
	fixed, err := g.fixed(xid)
	if err != nil {
		return Route{}, err
	}
	routes := []Route{fixed}
	if fixed.Client == nil {
		routes = nil
		for _, group := range g.list.ranked(cmp.Or(key, xid)) {
			routes = append(routes, g.in(group, xid))
		}
	}
	missing := &TransactionError{XID: xid, Reason: "no group knows the xid", kind: ErrNotFound}
	for _, route := range routes {
		switch status, err := route.Client.Status(ctx, route.XID); {
		case errors.Is(err, ErrNotFound):
		case err != nil:
			return Route{}, err
		case !isClaim(status.Answer):
			return route, nil
		default:
			missing.kind = ErrOutcomeUnknown
			missing.Reason = xid + " has moved to a group that has not got it yet, or is not in the list"
		}
	}
	return Route{}, missing
}

// Transaction is [Client.Transaction] at a random group.
func (g *Groups) Transaction(
	ctx context.Context, options TransactionOptions, work func(ctx context.Context) error,
) error {
	if outer := joining.PartOf(ctx); outer != nil {
		return outer.Blocks.Run("a nested transaction", func() error { return work(ctx) })
	}
	return caller{g, runWithoutDatabase, g.First().doubts, nameOfFunction(work), work}.transact(ctx, options)
}

// Join is [Client.Join] for transactions of any group.
func (g *Groups) Join(endpoints Endpoints) func(http.Handler) http.Handler {
	return g.middleware(endpoints, runWithoutDatabase, g.First().doubts).Wrap
}

func (g *Groups) in(group Group, xid string) Route {
	return Route{g.clients[group.Name], g.list.placed(group, xid)}
}

// fixed returns the route of an xid that a result or an error has given, if that names a group.
func (g *Groups) fixed(xid string) (Route, error) {
	name := groupNameIn(xid)
	if !shared.ValidXID.MatchString(xid) {
		return Route{}, notBegun(xid, shared.InvalidXID)
	} else if name != "" && g.clients[name] == nil {
		return Route{}, notBegun(xid, "the xid "+xid+" names a group that is not in the list")
	}
	return Route{g.clients[name], xid}, nil
}

func (g *Groups) newJoinedXID() string {
	xid := shared.OrderedXID()
	return g.list.placed(g.list.ranked(xid)[0], xid)
}

func (g *Groups) joinedOwner(xid string) *Client {
	return cmp.Or(g.clients[groupNameIn(xid)], g.First())
}

// asGroups lets a client serve joined transactions, as the only group.
func (c *Client) asGroups() *Groups { return &Groups{groupList{{}}, map[string]*Client{"": c}} }

// isClaim is true for the empty transaction with which a client up to 0.9.0 has moved an xid. Nodes keep those.
func isClaim(answer json.RawMessage) bool {
	var found struct {
		Protocol, Mode, Outcome string
		Branches                []json.RawMessage
		Metadata                map[string]string
	}
	if json.Unmarshal(answer, &found) != nil || found.Protocol != "3pc" || found.Mode != "interactive" {
		return false
	}
	return found.Outcome == shared.Aborted && len(found.Branches) == 0 || found.Metadata["moved_to_group"] != ""
}

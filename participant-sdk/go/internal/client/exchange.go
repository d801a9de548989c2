// Package client sends requests to a group of coordinators, and repeats them at its other nodes.
package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	usualWait       = 2 * time.Second // a node that works answers 202 after this time
	shortestAttempt = time.Second     // a request with less time would only make the outcome unknown
	longestAttempt  = 7 * time.Second // after this time the client tries the next node
	returnInterval  = time.Minute     // between probes of the first node, while another one is preferred
)

const NoCoordinators = "the client has no URL of a coordinator"

// The kinds of a failure. The root package publishes and describes them.
var (
	ErrOutcomeUnknown   = errors.New("unknown")
	ErrNotBegun         = errors.New("not begun")
	ErrNotFound         = errors.New("not found")
	ErrAlreadyCommitted = errors.New("already committed")
)

// Nodes is one group of coordinators, with the settings of a client.
type Nodes struct {
	Coordinators   []string
	Name           string
	Token          *shared.Token
	Deadline       time.Duration
	Trace          func(context.Context) map[string]string
	HTTP           shared.HTTPClient
	ReturnInterval time.Duration             // 0 means returnInterval
	preferred      atomic.Int64              // the node to which a request has last moved, or to which the client has returned
	awaySince      atomic.Pointer[time.Time] // when the client last left or probed the first node
}

func (c *Nodes) prefer(node int) {
	if now := time.Now(); c.preferred.Load() == 0 {
		c.awaySince.Store(&now)
	}
	c.preferred.Store(int64(node))
}

// tryToReturn probes the first node, which is usually the nearest. No request waits for the answer.
func (c *Nodes) tryToReturn() {
	if c.preferred.Load() == 0 {
		return
	}
	since, now := c.awaySince.Load(), time.Now()
	if now.Sub(*since) < cmp.Or(c.ReturnInterval, returnInterval) || !c.awaySince.CompareAndSwap(since, &now) {
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), longestAttempt)
		defer cancel()
		if c.HTTP.Request(ctx, http.MethodGet, c.Coordinators[0]+"/healthz", nil, nil).Status == http.StatusOK {
			c.preferred.Store(0)
		}
	}()
}

// failure says what a request without a sufficient answer has done.
type failure struct {
	XID, Reason string
	Code        string // of the problem that has ended the requests
	Kind        error
	IsRejected  bool // the request is at fault, and not an outage
}

// Exchange repeats one idempotent request at the nodes of the group.
type Exchange struct {
	Nodes        *Nodes
	method, path string
	body         []byte
	Wait         time.Duration // for which a node may hold its answer back
	Prefer       string        // a further preference
	Attempt      time.Duration // after which the next node is tried
	node         int
	hasMoved     bool    // to another node since the last accepted answer
	Failure      failure // the result if no answer is enough
}

// verdict says what follows an answer that is not enough.
type verdict int

const (
	repeatRequest verdict = iota
	tryNextNode
	stopRequests
)

func (c *Nodes) NewRequest(method, path string, body []byte) *Exchange {
	e := &Exchange{Nodes: c, method: method, path: path, body: body, Attempt: longestAttempt}
	e.node = int(c.preferred.Load())
	c.tryToReturn()
	if body != nil {
		e.Wait = usualWait
	}
	return e
}

func (c *Nodes) NewExchange(method, xid, action string, body []byte) *Exchange {
	e := c.NewRequest(method, "/v1/transactions/"+xid+action, body)
	e.Failure = failure{XID: xid, Kind: ErrNotBegun}
	return e
}

// Until sends the request until an answer is enough. The context must have a deadline.
func (e *Exchange) Until(ctx context.Context, isEnough func(*Document) bool) (enough *Document, _ *failure) {
	if len(e.Nodes.Coordinators) == 0 {
		return nil, &failure{XID: e.Failure.XID, Reason: NoCoordinators, Kind: ErrNotBegun, IsRejected: true}
	}
	if !shared.ValidXID.MatchString(e.Failure.XID) {
		return nil, &failure{XID: e.Failure.XID, Reason: shared.InvalidXID, Kind: ErrNotBegun, IsRejected: true}
	}
	deadline, _ := ctx.Deadline()
	lastStart := deadline.Add(-min(shortestAttempt, time.Until(deadline)/4))
	e.repeat(ctx, lastStart, func(response shared.HTTPResponse, found *Document) verdict {
		if response.Accepted() && isEnough(found) {
			enough = found
			return stopRequests
		}
		return e.classify(response, found)
	})
	if enough != nil {
		return enough, nil
	}
	e.Failure.Reason = cmp.Or(e.Failure.Reason, "the context ended before the first request")
	return nil, &e.Failure
}

// Fetch returns the first answer that is enough or a rejection. It fails if none comes within the client's deadline.
func (e *Exchange) Fetch(ctx context.Context, isEnough func(*Document) bool) (answer *Document, err error) {
	if len(e.Nodes.Coordinators) == 0 {
		return nil, errors.New(NoCoordinators)
	}
	deadline := time.Now().Add(e.Nodes.Deadline)
	limited, cancel := context.WithDeadline(ctx, deadline.Add(e.Wait))
	defer cancel()
	e.repeat(limited, deadline, func(response shared.HTTPResponse, found *Document) verdict {
		if response.Accepted() && isEnough(found) || found.IsRejection() {
			answer = found
			return stopRequests
		}
		e.classify(response, found)
		return tryNextNode
	})
	switch {
	case answer != nil:
		return answer, nil
	case ctx.Err() != nil:
		return nil, outageError{fmt.Errorf("the wait for the coordinators has ended: %w", context.Cause(ctx))}
	}
	return nil, Outage("no coordinator has answered in time: " + e.Failure.Reason)
}

// repeat makes attempts for as long as the judge wants them.
func (e *Exchange) repeat(
	ctx context.Context, lastStart time.Time, judge func(shared.HTTPResponse, *Document) verdict,
) {
	nodes := len(e.Nodes.Coordinators)
	for failures := 0; ctx.Err() == nil && time.Now().Before(lastStart); {
		switch judge(e.Send(ctx, e.Wait, e.Attempt)) {
		case stopRequests:
			return
		case tryNextNode:
			e.node, e.hasMoved = (e.node+1)%nodes, true
			if failures++; failures%nodes == 0 {
				shared.Backoff(ctx, failures/nodes)
			}
		}
	}
}

// Send makes one attempt. The node holds its answer back for at most the time wait.
func (e *Exchange) Send(ctx context.Context, wait, timeout time.Duration) (shared.HTTPResponse, *Document) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	header := e.Nodes.Token.Header()
	if e.body != nil || wait > 0 {
		header.Set("Prefer", strings.TrimSuffix(fmt.Sprintf("wait=%d, %s", wait/time.Second, e.Prefer), ", "))
	}
	for name, value := range e.Nodes.Trace(ctx) {
		header.Set(name, value)
	}
	response := e.Nodes.HTTP.Request(ctx, e.method, e.Nodes.Coordinators[e.node]+e.path, header, e.body)
	if response.Accepted() && e.hasMoved { // a request that has stayed must not undo a return
		e.hasMoved = false
		e.Nodes.prefer(e.node)
	}
	found := &Document{Retryable: response.Status == 0 || response.Status >= 500, Text: response.Body}
	found.HTTPStatus = response.Status
	response.Decode(found)
	return response, found
}

// classify records in the failure what an answer says about the effect.
func (e *Exchange) classify(response shared.HTTPResponse, found *Document) verdict {
	if response.Accepted() && HasState(found) {
		e.Failure.Kind, e.Failure.Reason = ErrOutcomeUnknown, cmp.Or(found.Detail, shared.Undecided)
		return repeatRequest
	}
	if response.Status != 0 || e.Failure.Reason == "" { // a time-out does not replace a better reason
		e.Failure.Reason = cmp.Or(found.Detail, response.Description)
	}
	switch {
	case found.Code == "transaction-not-found":
		e.Failure.Kind = ErrNotFound
	case found.Code == "already-decided" && e.method == http.MethodPost:
		e.Failure.Kind = ErrAlreadyCommitted
	case response.IsSent && found.Effect != "none":
		e.Failure.Kind = ErrOutcomeUnknown
	}
	if found.Retryable || response.Accepted() { // a 200 without a state is the page of a proxy
		return tryNextNode
	}
	e.Failure.IsRejected, e.Failure.Code = !found.IsOutage(), found.Code
	return stopRequests
}

package concordattest

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	pollWait  = 2 * time.Second
	ownerWait = time.Minute
)

// Group plays the coordinators of joined transactions, on a port of the loopback interface. It calls the services
// directly, so they need neither Start nor their routes. Its transactions have no time-outs.
type Group struct {
	// URL is the value for concordat.Options.Coordinators and concordat.NewClient.
	URL string

	t        testing.TB
	mutex    sync.Mutex
	services map[string]Service
	open     map[string]*joinedTransaction // by xid
	outcomes sync.Map                      // by xid
}

type joinedTransaction struct {
	steps    []*joinedStep
	counts   map[string]int
	failure  string
	isClosed bool // the caller's work has ended
	closed   chan struct{}
}

type joinedStep struct {
	name    string
	target  target
	settled chan struct{} // closed unless an owner has yet to vote, or to hear of the abort
	settle  func()
}

// groupRequest has what the group reads of any request.
type groupRequest struct {
	Name, Participant, Failure string
	Steps                      []string
	Counts                     map[string]int
	xid                        string
	waits, staysOpen           bool
}

type members = map[string]any

// NewGroup starts a group. When the test ends, it aborts the open transactions and stops.
func NewGroup(t testing.TB) *Group {
	g := &Group{t: t, services: map[string]Service{}, open: map[string]*joinedTransaction{}}
	router := http.NewServeMux()
	router.Handle("PUT /v1/transactions/{xid}", g.handler(g.begin))
	router.Handle("POST /v1/transactions/{xid}/steps", g.handler(g.step))
	router.Handle("POST /v1/transactions/{xid}/commit", g.handler(g.commit))
	router.Handle("POST /v1/transactions/{xid}/abort", g.handler(g.abort))
	router.HandleFunc("GET /v1/inquiry/{xid}", g.inquire)
	server := httptest.NewServer(router)
	t.Cleanup(func() {
		g.abortAll() // the owners of open parts need the server
		server.Close()
		g.abortAll()
	})
	g.URL = server.URL
	return g
}

func (g *Group) abortAll() {
	g.mutex.Lock()
	open := maps.Clone(g.open)
	g.mutex.Unlock()
	for xid := range open {
		g.abort(groupRequest{xid: xid})
	}
}

// Register adds a service under its concordat.Options.Name.
func (g *Group) Register(name string, service Service) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	g.services[name] = service
}

func (g *Group) handler(serve func(groupRequest) (int, members)) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		prefer := request.Header.Get("Prefer")
		parsed := groupRequest{xid: request.PathValue("xid"), waits: !strings.HasPrefix(prefer, "wait=0")}
		parsed.staysOpen = strings.Contains(prefer, "stay-open")
		if err := json.NewDecoder(request.Body).Decode(&parsed); err != nil {
			http.Error(response, err.Error(), http.StatusBadRequest)
			return
		}
		status, answer := serve(parsed)
		response.WriteHeader(status)
		_ = json.NewEncoder(response).Encode(answer)
	}
}

func (g *Group) inquire(response http.ResponseWriter, request *http.Request) {
	outcome, _ := g.outcomes.LoadOrStore(request.PathValue("xid"), "aborted")
	_ = json.NewEncoder(response).Encode(members{"outcome": outcome})
}

func (g *Group) begin(request groupRequest) (int, members) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	g.open[request.xid] = &joinedTransaction{closed: make(chan struct{})}
	g.outcomes.Store(request.xid, "undecided")
	return http.StatusCreated, members{"state": "active"}
}

// step needs no vote: a service waits for its step only after it has prepared the branch.
func (g *Group) step(request groupRequest) (int, members) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	tx := cmp.Or(g.open[request.xid], &joinedTransaction{isClosed: true})
	branch := slices.IndexFunc(tx.steps, func(step *joinedStep) bool { return step.name == request.Name })
	switch {
	case branch >= 0:
	case tx.isClosed:
		return http.StatusConflict, members{"code": "registration-closed"}
	case g.services[request.Participant] == nil:
		return http.StatusUnprocessableEntity, members{"detail": "call Group.Register for " + request.Participant}
	default:
		branch = len(tx.steps)
		tx.steps = append(tx.steps, newStep(request, g.services[request.Participant]))
	}
	if request.staysOpen {
		return g.openStep(request, tx, branch)
	} else if !request.waits {
		return http.StatusAccepted, members{"branch": branch, "phase": "preparing"}
	}
	tx.steps[branch].settle()
	return http.StatusOK, members{"branch": branch, "phase": "prepared"}
}

func newStep(request groupRequest, service Service) *joinedStep {
	settled := make(chan struct{})
	step := &joinedStep{
		request.Name, target{service: service, xid: request.xid, participant: request.Participant}, settled,
		sync.OnceFunc(func() { close(settled) }),
	}
	if !request.staysOpen {
		step.settle()
	}
	return step
}

// openStep answers the owner of an open part. It gives up the mutex while it waits.
func (g *Group) openStep(request groupRequest, tx *joinedTransaction, branch int) (int, members) {
	if request.waits {
		g.mutex.Unlock()
		select {
		case <-tx.closed:
		case <-time.After(pollWait):
		}
		g.mutex.Lock()
	}
	if tx.failure = cmp.Or(tx.failure, request.Failure); tx.failure != "" {
		tx.steps[branch].settle()
		return http.StatusConflict, members{"code": "registration-closed"}
	}
	part := members{"remaining_ms": ownerWait.Milliseconds(), "count": 0}
	if tx.isClosed {
		part["count"] = cmp.Or(tx.counts[request.Name], 1)
	}
	return http.StatusAccepted, members{"branch": branch, "phase": "preparing", "part": part}
}

func (g *Group) commit(request groupRequest) (int, members) {
	failure, wasOpen := g.end(request, "")
	switch {
	case !wasOpen:
		return http.StatusNotFound, members{"code": "transaction-not-found"}
	case failure != "":
		return http.StatusOK, members{"outcome": "aborted", "detail": failure}
	}
	return http.StatusOK, members{"outcome": "committed"}
}

func (g *Group) abort(request groupRequest) (int, members) {
	g.end(request, "the caller has aborted")
	return http.StatusOK, members{"outcome": "aborted"}
}

// end commits the transaction unless there is a failure, which it returns.
func (g *Group) end(request groupRequest, failure string) (_ string, wasOpen bool) {
	tx := g.close(request, failure)
	if tx == nil {
		return "", false
	}
	for _, step := range tx.steps {
		select {
		case <-step.settled:
		case <-time.After(ownerWait):
			failure = "the open part of " + step.target.participant + " has not voted"
		}
	}
	g.mutex.Lock()
	delete(g.open, request.xid)
	failure = cmp.Or(tx.failure, failure)
	g.mutex.Unlock()
	operation, outcome := "commit", "committed"
	if failure != "" {
		operation, outcome = "abort", "aborted"
	}
	g.outcomes.Store(request.xid, outcome)
	for branch, step := range tx.steps {
		if _, err := step.target.call(context.Background(), operation, branch, nil); err != nil {
			g.t.Errorf("concordattest: the %s of %s has failed: %v", operation, step.target.participant, err)
		}
	}
	return failure, true
}

// close refuses further steps, and answers the owners. It returns nil unless the transaction was open.
func (g *Group) close(request groupRequest, failure string) *joinedTransaction {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	tx := g.open[request.xid]
	if tx == nil || tx.isClosed {
		return nil
	}
	isUnseen := func(step *joinedStep) bool { return !slices.Contains(request.Steps, step.name) }
	if len(tx.steps) != len(request.Steps) || slices.ContainsFunc(tx.steps, isUnseen) {
		failure = cmp.Or(failure, "the receipts differ from the steps")
	}
	tx.isClosed, tx.counts, tx.failure = true, request.Counts, cmp.Or(tx.failure, failure)
	close(tx.closed)
	return tx
}

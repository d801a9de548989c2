package concordattest

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Group plays the coordinators of joined transactions, on a port of the loopback interface. It calls the services
// directly, so they need neither Start nor their routes. It has no time-outs.
type Group struct {
	// URL is the value for concordat.Options.Coordinators and concordat.NewClient.
	URL string

	t        testing.TB
	mutex    sync.Mutex
	services map[string]Service
	open     map[string][]joinedStep // by xid
}

type joinedStep struct{ Name, Participant string }

// groupRequest has what the group reads of any request.
type groupRequest struct {
	joinedStep
	Steps []string
	xid   string
	waits bool
}

type members = map[string]any

// NewGroup starts a group. When the test ends, it aborts the open transactions and stops.
func NewGroup(t testing.TB) *Group {
	g := &Group{t: t, services: map[string]Service{}, open: map[string][]joinedStep{}}
	router := http.NewServeMux()
	router.Handle("PUT /v1/transactions/{xid}", g.handler(g.begin))
	router.Handle("POST /v1/transactions/{xid}/steps", g.handler(g.step))
	router.Handle("POST /v1/transactions/{xid}/commit", g.handler(g.commit))
	router.Handle("POST /v1/transactions/{xid}/abort", g.handler(g.abort))
	server := httptest.NewServer(router)
	t.Cleanup(func() {
		server.Close()
		for xid := range g.open {
			g.abort(groupRequest{xid: xid})
		}
	})
	g.URL = server.URL
	return g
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
		if err := json.NewDecoder(request.Body).Decode(&parsed); err != nil {
			http.Error(response, err.Error(), http.StatusBadRequest)
			return
		}
		status, answer := serve(parsed)
		response.WriteHeader(status)
		_ = json.NewEncoder(response).Encode(answer)
	}
}

func (g *Group) begin(request groupRequest) (int, members) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	g.open[request.xid] = nil
	return http.StatusCreated, members{"state": "active"}
}

// step needs no vote: a service waits for its step only after it has prepared the branch.
func (g *Group) step(request groupRequest) (int, members) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	steps, isOpen := g.open[request.xid]
	switch {
	case !isOpen:
		return http.StatusConflict, members{"code": "registration-closed"}
	case g.services[request.Participant] == nil:
		return http.StatusUnprocessableEntity, members{"detail": "call Group.Register for " + request.Participant}
	case !slices.Contains(steps, request.joinedStep):
		steps = append(steps, request.joinedStep)
		g.open[request.xid] = steps
	}
	branch := slices.Index(steps, request.joinedStep)
	if request.waits {
		return http.StatusOK, members{"branch": branch, "phase": "prepared"}
	}
	return http.StatusAccepted, members{"branch": branch, "phase": "preparing"}
}

func (g *Group) commit(request groupRequest) (int, members) {
	names, targets, wasOpen := g.close(request.xid)
	slices.Sort(names)
	slices.Sort(request.Steps)
	switch {
	case !wasOpen:
		return http.StatusNotFound, members{"code": "transaction-not-found"}
	case !slices.Equal(names, request.Steps):
		g.end(targets, "abort")
		return http.StatusOK, members{"outcome": "aborted", "detail": "the receipts differ from the steps"}
	}
	g.end(targets, "commit")
	return http.StatusOK, members{"outcome": "committed"}
}

func (g *Group) abort(request groupRequest) (int, members) {
	_, targets, _ := g.close(request.xid)
	g.end(targets, "abort")
	return http.StatusOK, members{"outcome": "aborted"}
}

// close refuses further steps, and returns those of the transaction.
func (g *Group) close(xid string) (names []string, targets []target, wasOpen bool) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	steps, wasOpen := g.open[xid]
	delete(g.open, xid)
	for _, step := range steps {
		names = append(names, step.Name)
		targets = append(targets, target{g.services[step.Participant], xid, step.Participant, nil})
	}
	return names, targets, wasOpen
}

func (g *Group) end(targets []target, operation string) {
	for branch, target := range targets {
		if _, err := target.call(context.Background(), operation, branch, nil); err != nil {
			g.t.Errorf("concordattest: the %s of %s has failed: %v", operation, target.participant, err)
		}
	}
}

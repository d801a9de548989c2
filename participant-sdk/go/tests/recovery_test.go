package tests

import (
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
)

// leaveInDoubt prepares a branch whose decision never arrives.
func leaveInDoubt(t *testing.T, service concordattest.Service, id string, members map[string]any) string {
	xid := id + "-" + rand.Text()
	members["operation"], members["epoch"], members["payload"], members["capability"] = "prepare", 1, Order{id, 1}, "c"
	must(t, errorOf(service.CarryOut(t.Context(), "prepare", xid, 0, members)))
	return xid
}

func TestAPeerTellsTheOutcomeWhileAnotherBranchStaysInDoubt(t *testing.T) {
	db := database(t)
	peer, _ := coordinator(t, answer{200, `{"state": "committed"}`})
	options, log := logged()
	options.Grace, options.StopTimeout = time.Millisecond, time.Millisecond
	service := newService(concordat.SQL(db), options).On("orders", concordat.Work(insert))
	open := leaveInDoubt(t, service, "open", map[string]any{"coordinators": []string{nobody()}})
	peers := []any{map[string]any{"branch": 1, "base_url": peer}}
	leaveInDoubt(t, service, "told", map[string]any{"coordinators": []string{nobody()}, "participants": peers})
	service.Start()
	eventually(t, "recovery has ended a branch", func() bool {
		return metric(service, "concordat_branch_recovered_total", map[string]string{"by": "peers"}) == 1
	})
	service.Stop()
	equal(t, log.count("stops with open branches"), 1)
	equal(t, placed(t, db), []string{"told 1"})
	equal(t, metric(service, "concordat_branches_in_doubt", nil) >= 1, true)
	must(t, errorOf(service.CarryOut(t.Context(), "abort", open, 0, map[string]any{})))
}

func TestABallotShowsTheTokenOnlyToCoordinators(t *testing.T) {
	db := database(t)
	var tokens sync.Map
	acceptors := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		if request.Method == http.MethodGet {
			response.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		tokens.Store(strings.Split(request.URL.Path, "/")[2], request.Header.Get("Authorization"))
		_, _ = io.WriteString(response, `{"granted": true}`)
	}))
	defer acceptors.Close()
	options := concordat.Options{Grace: time.Millisecond, StopTimeout: time.Minute, Token: "secret"}
	service := newService(concordat.SQL(db), options).On("orders", concordat.Work(insert))
	leaveInDoubt(t, service, "a", map[string]any{
		"protocol": "3pc", "quorum": 3, "coordinator_is_acceptor": true, "coordinators": []string{acceptors.URL},
		"participants": []any{map[string]any{"branch": 1, "base_url": acceptors.URL}},
	})
	service.Start().Stop() // waits for the branch
	equal(t, column(t, db, preparedGIDs), nil)
	ofPeer, _ := tokens.Load("branches")
	ofGroup, _ := tokens.Load("transactions")
	equal(t, []any{ofPeer, ofGroup}, []any{"", "Bearer secret"})
}

// Nothing is started, so no coordinator is called.
func TestAnUnspecifiedAddressNeedsCoordinatorsOnThisMachine(t *testing.T) {
	store := concordat.SQL(database(t))
	isRefused := func(url, coordinators string) (has bool) {
		defer func() { has = recover() != nil }()
		newService(store, concordat.Options{URL: url, Coordinators: coordinators})
		return false
	}
	for _, url := range []string{"http://0.0.0.0:8080", "https://[::]:8080"} {
		if isRefused(url, "http://localhost:1,http://[::1]:1") ||
			!isRefused(url, "http://127.0.0.1:1,http://c1.invalid") {
			t.Error(url)
		}
	}
}

package participant

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const maxRoundsBetweenAttempts = 5

// Registration registers a participant, and checks from then on that the group still knows it. The first registration
// replaces what the group has. Renewals never undo what an operator has done.
type Registration struct {
	name                string
	group, coordinators string
	url                 string
	token               *shared.Token
	// Why the service is not ready. Empty while the group is down, because ballots must still reach the service.
	Problem                 atomic.Value
	failure                 atomic.Pointer[failedRegistration] // of the last attempt
	isRegistered, isRemoved bool
	pause, roundsLeft       int
}

type failedRegistration struct {
	Status int    `json:"status"` // of the refusal, or else of any answer
	Error  string `json:"error"`
}

type requestFunc func(ctx context.Context, method, address string, header http.Header, body []byte) shared.HTTPResponse

func NewRegistration(name, group, coordinators, url string, token *shared.Token) *Registration {
	r := &Registration{name: name, group: group, coordinators: coordinators, url: url, token: token, pause: 1}
	r.Problem.Store(name + " is not registered yet")
	return r
}

// Subject names the registration in the log.
func (r *Registration) Subject() string {
	if r.group == "" {
		return r.name
	}
	return r.name + " in the group " + r.group
}

// IsDue is called once in each round of recovery.
func (r *Registration) IsDue() bool {
	r.roundsLeft--
	if r.roundsLeft > 0 || r.isRemoved {
		return false
	}
	r.roundsLeft, r.pause = r.pause, min(2*r.pause, maxRoundsBetweenAttempts)
	return true
}

func (r *Registration) Attempt(ctx context.Context, request requestFunc, ids string) error {
	body, err := json.Marshal(map[string]string{"base_url": r.url})
	if err != nil {
		return err
	}
	status, why, refusal, isKnown := 0, "", "", r.isRegistered
	verb, query := "registers", ""
	if r.isRegistered {
		verb, query = "renews", "?renew=true"
	}
	for _, coordinator := range shared.URLsOf(r.coordinators) {
		address := coordinator + "/v1/participants/" + r.name
		response := request(ctx, "PUT", address+query, NameDatabase(r.token.Header(), ids), body)
		if response.Accepted() {
			r.isRegistered = true
			r.Problem.Store("")
			r.failure.Store(nil)
			return nil
		}
		var problem struct{ Code, Title, Detail string }
		response.Decode(&problem)
		if r.isRegistered && problem.Code == "participant-not-found" {
			r.isRemoved = true
			r.Problem.Store("")
			r.failure.Store(nil)
			return errors.New("an operator has removed " + r.name + ": restart the service to register it")
		}
		why = cmp.Or(problem.Detail, problem.Title, response.Description)
		if shared.IsRefusal(response.Status) {
			status, refusal = response.Status, fmt.Sprintf("%s answers %d: %s", coordinator, response.Status, why)
		}
		status = cmp.Or(status, response.Status)
		if problem.Code == "database-mismatch" { // another database has the name
			isKnown = false
		}
		if response.Status == http.StatusForbidden && !isKnown { // an operator may have registered the participant
			isKnown = request(ctx, "GET", address, r.token.Header(), nil).Accepted()
		}
	}
	r.failure.Store(&failedRegistration{Status: status, Error: cmp.Or(refusal, why)})
	if refusal == "" || isKnown {
		r.Problem.Store("")
	} else {
		r.Problem.Store(r.name + " is not registered: " + refusal)
	}
	return errors.New("no coordinator " + verb + " this participant: " + cmp.Or(refusal, why))
}

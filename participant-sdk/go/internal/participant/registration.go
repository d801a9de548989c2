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

const (
	maxRoundsBetweenAttempts = 5

	noSecretYet = " has no secret from its cluster yet: start and upgrade all nodes, or set Options.SecretFile"
	noKeysYet   = " has not declared its metadata keys yet: start and upgrade all nodes"
)

// Registration registers a participant, and checks from then on that the group still knows it. The first registration
// replaces what the group has. Renewals never undo what an operator has done.
type Registration struct {
	name                string
	group, coordinators string
	url                 string
	token               *shared.Token
	wantsSecret         bool
	MetadataKeys        []string
	secrets             drawnSecrets
	// Why the service is not ready. Empty while the group is down, because ballots must still reach the service.
	Problem           atomic.Value
	failure           atomic.Pointer[failedRegistration] // of the last attempt
	isRegistered      bool
	pause, roundsLeft int
}

type failedRegistration struct {
	Status int    `json:"status"` // of the refusal, or else of any answer
	Error  string `json:"error"`
}

type requestFunc func(ctx context.Context, method, address string, header http.Header, body []byte) shared.HTTPResponse

func NewRegistration(name, group, coordinators, url string, token *shared.Token, wantsSecret bool) *Registration {
	r := &Registration{name: name, group: group, coordinators: coordinators, url: url, token: token, pause: 1}
	r.wantsSecret = wantsSecret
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
	if r.roundsLeft > 0 {
		return false
	}
	r.roundsLeft, r.pause = r.pause, min(2*r.pause, maxRoundsBetweenAttempts)
	return true
}

func (r *Registration) Attempt(ctx context.Context, request requestFunc, ids string) error {
	body, err := json.Marshal(struct {
		URL         string   `json:"base_url"`
		WantsSecret bool     `json:"wants_secret,omitempty"`
		Keys        []string `json:"metadata_keys,omitempty"`
	}{r.url, r.wantsSecret, r.MetadataKeys})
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
		var answer struct {
			Code, Title, Detail string
			Secrets             []string
		}
		response.Decode(&answer)
		r.secrets.take(answer.Secrets, response.Accepted())
		if response.Accepted() {
			r.isRegistered = true
			r.failure.Store(nil)
			if r.lacksSecret() {
				r.Problem.Store(r.name + noSecretYet)
				return errors.New(r.name + noSecretYet)
			}
			r.Problem.Store("")
			return nil
		}
		if r.isRegistered && answer.Code == "participant-not-found" {
			r.Problem.Store("")
			r.failure.Store(nil)
			return errors.New("an operator has removed " + r.name + ": restart the service to register it")
		}
		why = cmp.Or(answer.Detail, answer.Title, response.Description)
		if shared.IsRefusal(response.Status) {
			status, refusal = response.Status, fmt.Sprintf("%s answers %d: %s", coordinator, response.Status, why)
		}
		status = cmp.Or(status, response.Status)
		if answer.Code == "database-mismatch" { // another database has the name
			isKnown = false
		}
		// An operator may have registered the participant, but that gives the service no secret.
		if response.Status == http.StatusForbidden && !isKnown && !r.wantsSecret {
			isKnown = request(ctx, "GET", address, r.token.Header(), nil).Accepted()
		}
	}
	r.failure.Store(&failedRegistration{Status: status, Error: cmp.Or(refusal, why)})
	r.Problem.Store(r.problemAfter(status, refusal, why, isKnown))
	return errors.New("no coordinator " + verb + " this participant: " + cmp.Or(refusal, why))
}

func (r *Registration) lacksSecret() bool { return r.wantsSecret && len(r.secrets.all()) == 0 }

// problemAfter judges a failed attempt. The refusal is empty if the cluster is down.
func (r *Registration) problemAfter(status int, refusal, why string, isKnown bool) string {
	switch {
	case len(r.MetadataKeys) > 0 && !r.isRegistered && status != 0 && status != http.StatusForbidden:
		return r.name + noKeysYet + " (" + cmp.Or(refusal, why) + ")" // after 403 an operator declares them
	case refusal == "", isKnown && !r.lacksSecret():
		return ""
	case r.lacksSecret() && (isKnown || status == http.StatusBadRequest): // older nodes reject wants_secret
		return r.name + noSecretYet + " (" + refusal + ")"
	case r.wantsSecret && status == http.StatusForbidden:
		return r.name + " is not registered: " + refusal + " (if an operator registers it, set Options.SecretFile)"
	}
	return r.name + " is not registered: " + refusal
}

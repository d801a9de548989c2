package concordat

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
)

const maxRoundsBetweenAttempts = 5

// registration registers a participant, and checks from then on that the group still knows it. The first registration
// replaces what the group has. Renewals never undo what an operator has done.
type registration struct {
	name    string
	group   Group
	options Options
	// Why the service is not ready. Empty while the group is down, because ballots must still reach the service.
	problem                 atomic.Value
	isRegistered, isRemoved bool
	pause, roundsLeft       int
}

type requestFunc func(ctx context.Context, method, address string, header http.Header, body []byte) httpResponse

// ipOf is nil for a name other than localhost.
func ipOf(address string) net.IP {
	parts, err := url.Parse(address)
	if err != nil {
		return nil
	} else if parts.Hostname() == "localhost" {
		return net.IPv6loopback
	}
	return net.ParseIP(parts.Hostname())
}

// isUncallable is true for a URL with 0.0.0.0 or [::], unless all coordinators run on this machine.
func isUncallable(options Options) bool {
	isRemote := func(address string) bool { return !ipOf(address).IsLoopback() && !ipOf(address).IsUnspecified() }
	hasRemote := func(group Group) bool { return slices.ContainsFunc(urlsOf(group.Coordinators), isRemote) }
	return ipOf(options.URL).IsUnspecified() && slices.ContainsFunc(options.allGroups(), hasRemote)
}

func newRegistration(name string, group Group, options Options) *registration {
	r := &registration{name: name, group: group, options: options, pause: 1}
	r.problem.Store(name + " is not registered yet")
	return r
}

// subject names the registration in the log.
func (r *registration) subject() string {
	if r.group.Name == "" {
		return r.name
	}
	return r.name + " in the group " + r.group.Name
}

// isDue is called once in each round of recovery.
func (r *registration) isDue() bool {
	r.roundsLeft--
	if r.roundsLeft > 0 || r.isRemoved {
		return false
	}
	r.roundsLeft, r.pause = r.pause, min(2*r.pause, maxRoundsBetweenAttempts)
	return true
}

// isRefusal is false for the statuses of a group that is down or busy.
func isRefusal(status int) bool {
	return status > 0 && status < 500 && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests
}

func (r *registration) attempt(ctx context.Context, request requestFunc) error {
	body, err := json.Marshal(map[string]string{"base_url": r.options.URL})
	if err != nil {
		return err
	}
	why, refusal, isKnown := "", "", r.isRegistered
	verb, query := "registers", ""
	if r.isRegistered {
		verb, query = "renews", "?renew=true"
	}
	for _, coordinator := range urlsOf(r.group.Coordinators) {
		address := coordinator + "/v1/participants/" + r.name
		response := request(ctx, "PUT", address+query, bearer(r.options.Token), body)
		if response.accepted() {
			r.isRegistered = true
			r.problem.Store("")
			return nil
		}
		var problem struct{ Code, Title, Detail string }
		response.decode(&problem)
		if r.isRegistered && problem.Code == "participant-not-found" {
			r.isRemoved = true
			return errors.New("an operator has removed " + r.name + ": restart the service to register it")
		}
		why = cmp.Or(problem.Detail, problem.Title, response.description)
		if isRefusal(response.status) {
			refusal = fmt.Sprintf("%s answers %d: %s", coordinator, response.status, why)
		}
		if response.status == http.StatusForbidden && !isKnown { // an operator may have registered the participant
			isKnown = request(ctx, "GET", address, bearer(r.options.Token), nil).accepted()
		}
	}
	if refusal == "" || isKnown {
		r.problem.Store("")
	} else {
		r.problem.Store(r.name + " is not registered: " + refusal)
	}
	return errors.New("no coordinator " + verb + " this participant: " + cmp.Or(refusal, why))
}

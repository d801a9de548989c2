package concordat

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	recoveryInterval = time.Second
	requestTimeout   = 3 * time.Second
	reportAfter      = time.Minute
	forgetInterval   = time.Hour
	untrackAfter     = 10 * time.Second // for a branch without hooks that another replica may have ended
	doubtsPerRound   = 100
)

// Results of an inquiry that are no outcome.
const (
	undecided  = "undecided"
	notKnown   = "unknown" // the group was restored, or may have forgotten the transaction
	unanswered = "unanswered"
)

var operationFor = map[string]string{committed: commit, aborted: abort}

// doubt is a branch as concordat_in_doubt() lists it.
type doubt struct {
	branchKey
	AgeMS   int64 `json:"age_ms"`
	Outcome string
	Context *struct { // nil for a joined branch that has not voted
		Participant, Capability, Protocol string
		Coordinators                      []string
		Participants                      []struct {
			Branch  int
			BaseURL string `json:"base_url"`
		}
	}
}

func (d doubt) age() time.Duration { return time.Duration(d.AgeMS) * time.Millisecond }

// InDoubt lists the prepared branches of the database that are at least as old as minAge. It returns the numbers of
// the branches by xid, for the oldest 100 branches. The error is that of the database.
func (p *Participants[Tx]) InDoubt(ctx context.Context, minAge time.Duration) (map[string][]int, error) {
	branches, err := p.protocol.db.inDoubt(ctx, minAge, doubtsPerRound)
	numbers := map[string][]int{}
	for _, branch := range branches {
		numbers[branch.XID] = append(numbers[branch.XID], branch.Branch)
	}
	return numbers, err
}

// recovery ends branches that have voted yes and get no decision. One goroutine uses it, one round at a time.
type recovery[Tx any] struct {
	*protocol[Tx]
	client      httpClient
	silentHosts map[string]bool   // did not answer in this round
	logged      map[string]string // the last error of each subject
	forgottenAt time.Time
}

func newRecovery[Tx any](protocol *protocol[Tx]) *recovery[Tx] {
	return &recovery[Tx]{
		protocol:    protocol,
		client:      newHTTPClient(protocol.options.TLS),
		silentHosts: map[string]bool{},
		logged:      map[string]string{},
	}
}

func (r *recovery[Tx]) register(ctx context.Context, registrations []*registration) {
	for _, one := range registrations {
		if one.isDue() {
			r.logOnce(ctx, one.subject(), one.attempt(ctx, r.request))
		}
	}
}

func (r *recovery[Tx]) recoverPrepared(ctx context.Context) {
	defer clear(r.silentHosts)
	if !r.db.isCurrent() {
		if _ = r.db.checkDatabase(ctx); r.db.known() == nil {
			return // the start and readiness report the problem
		}
	}
	r.logOnce(ctx, "outcomes for hooks", r.settleEnded(ctx, untrackAfter))
	branches, err := r.db.inDoubt(ctx, r.options.Grace, doubtsPerRound)
	if r.logOnce(ctx, "branches in doubt", err); err == nil {
		r.metrics.setInDoubt(preparedKind, branches)
		r.endAll(ctx, branches)
		r.logOnce(ctx, "old records", r.forget(ctx))
	}
}

func (r *recovery[Tx]) recoverReservations(ctx context.Context) {
	defer clear(r.silentHosts)
	if !r.db.isCurrent() {
		return
	}
	branches, err := r.db.reservationsInDoubt(ctx, r.reservationNames(), r.options.Grace)
	if r.logOnce(ctx, "reservations in doubt", err); err == nil {
		r.metrics.setInDoubt(reservedKind, branches)
		r.endAll(ctx, branches)
	}
}

// forget deletes one batch in each round until no old records are left.
func (r *recovery[Tx]) forget(ctx context.Context) error {
	if time.Since(r.forgottenAt) < forgetInterval {
		return nil
	}
	hasMore, err := r.db.forget(ctx)
	if err == nil && !hasMore {
		r.forgottenAt = time.Now()
	}
	return err
}

// logOnce logs an error unless the last round had the same one for this subject.
func (r *recovery[Tx]) logOnce(ctx context.Context, subject string, err error) {
	if err == nil {
		delete(r.logged, subject)
	} else if ctx.Err() == nil && r.logged[subject] != err.Error() {
		r.logged[subject] = err.Error()
		r.options.Log.Warn("concordat: " + subject + ": " + err.Error())
	}
}

func (r *recovery[Tx]) endAll(ctx context.Context, branches []doubt) {
	current := map[string]bool{}
	for _, branch := range branches {
		subject := fmt.Sprintf("%s/%d", branch.XID, branch.Branch)
		current[subject] = true
		r.logOnce(ctx, subject, r.end(ctx, branch))
	}
	maps.DeleteFunc(r.logged, func(subject, _ string) bool {
		return strings.Contains(subject, "/") && !current[subject]
	})
}

func (r *recovery[Tx]) end(ctx context.Context, branch doubt) error {
	outcome, source, err := r.outcomeOf(ctx, branch)
	if operationFor[outcome] == "" {
		if err == nil && branch.age() > reportAfter {
			err = errors.New("prepared for more than a minute, and no coordinator or participant knows the outcome")
		}
		return err
	}
	name := r.options.Name
	if branch.Context != nil {
		name = branch.Context.Participant
	}
	body := map[string]json.RawMessage{"participant": json.RawMessage(mustJSON(name))}
	answer, err := r.answer(ctx, &call{branchKey: branch.branchKey, operation: operationFor[outcome], body: body})
	if source != "" && summarize(answer).Outcome == outcome {
		r.metrics.count(recoveredMetric, source)
	}
	return err
}

// outcomeOf asks the coordinators, then the other participants. In three-phase commit it then starts a ballot.
func (r *recovery[Tx]) outcomeOf(ctx context.Context, branch doubt) (outcome, source string, err error) {
	if branch.Outcome != "" {
		return branch.Outcome, "", nil
	}
	inquiry := r.inquire(ctx, branch, false)
	if branch.Context == nil && inquiry != aborted { // without a vote the branch is no part of a commit
		return undecided, "", nil
	}
	if inquiry != notKnown && inquiry != unanswered {
		return inquiry, "coordinator", nil
	}
	outcome, allAnswered := r.queryPeers(ctx, branch)
	switch {
	case outcome != undecided:
		return outcome, "peers", nil
	case branch.Context.Protocol == "3pc":
		outcome, err = r.runBallot(ctx, branch)
		return outcome, "ballot", err
	case inquiry == notKnown && allAnswered:
		return r.inquire(ctx, branch, true), "coordinator", nil
	}
	return undecided, "", nil
}

func (r *recovery[Tx]) queryPeers(ctx context.Context, branch doubt) (outcome string, allAnswered bool) {
	header := http.Header{"Concordat-Capability": {branch.Context.Capability}}
	allAnswered = true
	for _, peer := range branch.Context.Participants {
		address := fmt.Sprintf("%s/v1/branches/%s/%d", strings.TrimRight(peer.BaseURL, "/"), branch.XID, peer.Branch)
		var body struct{ State string }
		r.request(ctx, http.MethodGet, address, header, nil).decode(&body)
		if operationFor[body.State] != "" {
			return body.State, false
		}
		allAnswered = allAnswered && body.State != ""
	}
	return undecided, allAnswered
}

// inquire returns committed, aborted, undecided, notKnown or unanswered.
func (r *recovery[Tx]) inquire(ctx context.Context, branch doubt, peersAreUndecided bool) string {
	r.metrics.count(inquiriesMetric)
	header := r.groupHeader(branch)
	if branch.Context != nil {
		name := branch.Context.Participant
		if name == "" && len(r.names) > 0 {
			name = r.names[0]
		}
		header.Set("Concordat-Branch", fmt.Sprintf("%d %s", branch.Branch, name))
	}
	if peersAreUndecided {
		header.Set("Concordat-Peers", undecided)
	}
	result := unanswered
	for _, coordinator := range r.coordinatorsOf(branch) {
		response := r.request(ctx, http.MethodGet, coordinator+"/v1/inquiry/"+branch.XID, header, nil)
		switch response.status {
		case http.StatusOK, http.StatusAccepted:
			var body struct{ Outcome string }
			response.decode(&body)
			return cmp.Or(body.Outcome, undecided)
		case http.StatusNotFound:
			result = notKnown
		}
	}
	return result
}

// groupHeader has the branch's age, which keeps the group from presuming the abort of a forgotten transaction.
func (r *recovery[Tx]) groupHeader(branch doubt) http.Header {
	header := bearer(r.options.Token)
	header.Set("Concordat-Branch-Age", strconv.FormatInt(max(0, branch.AgeMS/1000), 10))
	return header
}

func (r *recovery[Tx]) coordinatorsOf(branch doubt) []string {
	if branch.Context == nil {
		return urlsOf(r.options.Coordinators)
	}
	return urlsOf(cmp.Or(strings.Join(branch.Context.Coordinators, ","), r.options.Coordinators))
}

// request skips a host that has not answered in this round, so a silent host costs one time-out a round.
func (r *recovery[Tx]) request(
	ctx context.Context, method, address string, header http.Header, body []byte,
) httpResponse {
	parts, err := url.Parse(address)
	if err != nil {
		return httpResponse{description: err.Error()}
	}
	if r.silentHosts[parts.Host] {
		return httpResponse{description: parts.Host + " does not answer"}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response := r.client.request(ctx, method, address, header, body)
	r.silentHosts[parts.Host] = response.status == 0
	return response
}

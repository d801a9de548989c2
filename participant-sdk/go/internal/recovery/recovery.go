// Package recovery ends branches that have voted yes and get no decision.
package recovery

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	Interval            = time.Second
	PartInterval        = 250 * time.Millisecond
	requestTimeout      = 3 * time.Second
	registrationTimeout = 5 * time.Second // the node may first ask the holder of the name for 3 s
	reportAfter         = time.Minute
	untrackAfter        = 10 * time.Second // for a branch without hooks that another replica may have ended
	DoubtsPerRound      = 100
	mostLogged          = 100_000
)

var errTooLong = errors.New("in_doubt_too_long: no coordinator or participant knows the outcome after a minute")

var stampPath = regexp.MustCompile(`/v1/g/[^/]+$`)

// Results of an inquiry that are no outcome.
const (
	notKnown   = "unknown" // the group was restored, or may have forgotten the transaction
	unanswered = "unanswered"
)

// service is the service whose branches are recovered.
type service interface {
	Answer(ctx context.Context, c *participant.Call) (string, error)
	SettleEnded(ctx context.Context, minAge time.Duration) error
	OwnParts(minAge time.Duration) []participant.BranchKey
	ParticipantNames() []string
	ReservationNames() []string
}

// Options has those of the service's options that apply here.
type Options struct {
	Name, Coordinators string
	Token              *shared.Token
	TLS                *tls.Config
	Grace              time.Duration
	Log                *slog.Logger
}

// Recovery ends branches that have voted yes and get no decision. One goroutine uses it, one round at a time.
type Recovery struct {
	service
	db          participant.Database
	metrics     *participant.Metrics
	options     Options
	client      shared.HTTPClient
	silentHosts map[string]bool   // did not answer in this round
	silentPeers []string          // the base URLs that did not answer about the current branch
	logged      map[string]string // the last error of each subject
}

func New(service service, db participant.Database, metrics *participant.Metrics, options Options) *Recovery {
	return &Recovery{
		service:     service,
		db:          db,
		metrics:     metrics,
		options:     options,
		client:      shared.NewHTTPClient(options.TLS),
		silentHosts: map[string]bool{},
		logged:      map[string]string{},
	}
}

// Register waits until the database's ids are known, because a registration without them would clear them.
func (r *Recovery) Register(
	ctx context.Context, identity *participant.Identity, registrations []*participant.Registration,
) {
	if err := identity.Poll(ctx); err != nil {
		r.logOnce(ctx, "the database's id", err)
	}
	ids, isKnown := identity.Header()
	for _, one := range registrations {
		if isKnown && one.IsDue() {
			r.logOnce(ctx, one.Subject(), one.Attempt(ctx, r.request, ids))
		}
	}
}

func (r *Recovery) RecoverPrepared(ctx context.Context) {
	defer clear(r.silentHosts)
	if _, err := participant.SchemaInfoOf(ctx, r.db); err != nil {
		return // the start and readiness report the problem
	}
	r.logOnce(ctx, "outcomes for hooks", r.SettleEnded(ctx, untrackAfter))
	branches, err := r.db.InDoubt(ctx, r.options.Grace, DoubtsPerRound)
	if r.logOnce(ctx, "branches in doubt", err); err == nil {
		r.metrics.SetInDoubt(participant.PreparedKind, branches)
		r.endAll(ctx, branches)
	}
}

// FetchDecisions ends the joined parts of this process. Requests that wait for their rows can keep the coordinator's
// call from getting through. RecoverPrepared reports the errors, and takes the parts that are older than Grace.
func (r *Recovery) FetchDecisions(ctx context.Context) {
	r.fetchDecisions(ctx, PartInterval, r.options.Grace)
}

// FetchAllDecisions is FetchDecisions for parts of any age.
func (r *Recovery) FetchAllDecisions(ctx context.Context) { r.fetchDecisions(ctx, 0, math.MaxInt64) }

func (r *Recovery) fetchDecisions(ctx context.Context, minAge, maxAge time.Duration) {
	defer clear(r.silentHosts)
	if len(r.OwnParts(minAge)) == 0 || r.SettleEnded(ctx, minAge) != nil {
		return
	}
	own := r.OwnParts(minAge)
	branches, _ := r.db.InDoubt(ctx, 0, DoubtsPerRound)
	for _, branch := range branches {
		if branch.Age() < maxAge && slices.Contains(own, branch.BranchKey) {
			_ = r.end(ctx, branch)
		}
	}
}

func (r *Recovery) RecoverReservations(ctx context.Context) {
	defer clear(r.silentHosts)
	if !r.db.IsInstalled() {
		return
	}
	branches, err := r.db.ReservationsInDoubt(ctx, r.ReservationNames(), r.options.Grace)
	if r.logOnce(ctx, "reservations in doubt", err); err == nil {
		r.metrics.SetInDoubt(participant.ReservedKind, branches)
		r.endAll(ctx, branches)
	}
}

// logOnce logs an error unless the last round had the same one for this subject.
func (r *Recovery) logOnce(ctx context.Context, subject string, err error) {
	if err == nil {
		delete(r.logged, subject)
		return
	}
	trouble, isAlarm := err.Error(), errors.Is(err, errTooLong)
	if isAlarm {
		trouble = errTooLong.Error() // A branch raises one alarm, even if its silent peers change.
	}
	if ctx.Err() == nil && r.logged[subject] != trouble {
		r.logged[subject] = trouble
		level := slog.LevelWarn
		if isAlarm {
			level = slog.LevelError
			r.metrics.Count(participant.AlarmsMetric)
		}
		r.options.Log.Log(ctx, level, "concordat: "+subject+": "+err.Error())
	}
}

func (r *Recovery) endAll(ctx context.Context, branches []participant.Doubt) {
	current := map[string]bool{}
	for _, branch := range branches {
		subject := fmt.Sprintf("%s/%d", branch.XID, branch.Branch)
		current[subject] = true
		r.logOnce(ctx, subject, r.end(ctx, branch))
	}
	if len(branches) >= DoubtsPerRound && len(r.logged) <= mostLogged {
		return // a full list may leave out branches that are still in doubt
	}
	maps.DeleteFunc(r.logged, func(subject, _ string) bool {
		return strings.Contains(subject, "/") && !current[subject]
	})
}

func (r *Recovery) end(ctx context.Context, branch participant.Doubt) error {
	r.silentPeers = nil
	outcome, source, err := r.outcomeOf(ctx, branch)
	if shared.OperationFor[outcome] == "" {
		if err == nil && branch.Age() > reportAfter {
			err = errTooLong
			if len(r.silentPeers) > 0 {
				err = fmt.Errorf("%w; these peers do not answer: %s", err, strings.Join(r.silentPeers, ", "))
			}
		}
		return err
	}
	name := r.options.Name
	if branch.Context != nil {
		name = branch.Context.Participant
	}
	body := map[string]json.RawMessage{"participant": json.RawMessage(shared.MustJSON(name))}
	answer, err := r.Answer(ctx, &participant.Call{
		BranchKey: branch.BranchKey, Operation: shared.OperationFor[outcome], Body: body,
	})
	if source != "" && participant.Summarize(answer).Outcome == outcome {
		r.metrics.Count(participant.RecoveredMetric, source)
	}
	return err
}

// outcomeOf asks the coordinators, then the other participants. In three-phase commit it then starts a ballot.
func (r *Recovery) outcomeOf(ctx context.Context, branch participant.Doubt) (outcome, source string, err error) {
	if branch.Outcome != "" {
		return branch.Outcome, "", nil
	}
	inquiry := r.inquire(ctx, branch, false)
	if branch.Context == nil && inquiry != shared.Aborted { // without a vote the branch is no part of a commit
		return shared.Undecided, "", nil
	}
	if inquiry != notKnown && inquiry != unanswered {
		return inquiry, "coordinator", nil
	}
	outcome, allAnswered := r.queryPeers(ctx, branch)
	switch {
	case outcome != shared.Undecided:
		return outcome, "peers", nil
	case branch.Context.Protocol == "3pc":
		outcome, err = r.runBallot(ctx, branch)
		return outcome, "ballot", err
	case inquiry == notKnown && allAnswered:
		return r.inquire(ctx, branch, true), "coordinator", nil
	}
	return shared.Undecided, "", nil
}

func (r *Recovery) queryPeers(ctx context.Context, branch participant.Doubt) (outcome string, allAnswered bool) {
	header := http.Header{"Concordat-Capability": {branch.Context.Capability}}
	allAnswered = true
	for _, peer := range branch.Context.Participants {
		address := fmt.Sprintf("%s/v1/branches/%s/%d", strings.TrimRight(peer.BaseURL, "/"), branch.XID, peer.Branch)
		var body struct{ State string }
		named := participant.NameDatabase(header.Clone(), peer.Database)
		r.request(ctx, http.MethodGet, address, named, nil).Decode(&body)
		if shared.OperationFor[body.State] != "" {
			return body.State, false
		}
		if body.State == "" && peer.BaseURL != "" {
			r.silentPeers = append(r.silentPeers, peer.BaseURL)
		}
		allAnswered = allAnswered && body.State != ""
	}
	return shared.Undecided, allAnswered
}

// inquire returns committed, aborted, undecided, notKnown or unanswered.
func (r *Recovery) inquire(ctx context.Context, branch participant.Doubt, peersAreUndecided bool) string {
	r.metrics.Count(participant.InquiriesMetric)
	header := r.groupHeader(branch)
	if branch.Context != nil {
		name := branch.Context.Participant
		if names := r.ParticipantNames(); name == "" && len(names) > 0 {
			name = names[0]
		}
		header.Set("Concordat-Branch", fmt.Sprintf("%d %s", branch.Branch, name))
	}
	if peersAreUndecided {
		header.Set("Concordat-Peers", shared.Undecided)
	}
	result := unanswered
	for _, coordinator := range r.coordinatorsOf(branch) {
		response := r.request(ctx, http.MethodGet, coordinator+"/v1/inquiry/"+branch.XID, header, nil)
		switch response.Status {
		case http.StatusOK, http.StatusAccepted:
			var body struct{ Outcome string }
			response.Decode(&body)
			return cmp.Or(body.Outcome, shared.Undecided)
		case http.StatusNotFound:
			result = notKnown
		}
	}
	return result
}

// groupHeader has the branch's age, which keeps the group from presuming the abort of a forgotten transaction.
func (r *Recovery) groupHeader(branch participant.Doubt) http.Header {
	header := r.options.Token.Header()
	header.Set("Concordat-Branch-Age", strconv.FormatInt(max(0, branch.AgeMS/1000), 10))
	return header
}

// coordinatorsOf adds the configured nodes, to which the group may have moved. Only a stamp keeps another group there
// from answering.
func (r *Recovery) coordinatorsOf(branch participant.Doubt) []string {
	configured := shared.URLsOf(r.options.Coordinators)
	if branch.Context == nil {
		return configured
	}
	urls := shared.URLsOf(strings.Join(branch.Context.Coordinators, ","))
	var stamp string
	switch {
	case len(urls) > 0:
		stamp = stampPath.FindString(urls[0])
	case branch.Context.Use != "":
		stamp, _, _ = strings.Cut("/v1/g/"+branch.Context.Use, ".")
	default:
		return configured
	}
	for _, node := range configured {
		if stamp != "" && !slices.Contains(urls, node+stamp) {
			urls = append(urls, node+stamp)
		}
	}
	return urls
}

// request skips a host that has not answered in this round, so a silent host costs one time-out a round.
func (r *Recovery) request(
	ctx context.Context, method, address string, header http.Header, body []byte,
) shared.HTTPResponse {
	parts, err := url.Parse(address)
	if err != nil {
		return shared.HTTPResponse{Description: err.Error()}
	}
	if r.silentHosts[parts.Host] {
		return shared.HTTPResponse{Description: parts.Host + " does not answer"}
	}
	timeout := requestTimeout
	if method == http.MethodPut {
		timeout = registrationTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response := r.client.Request(ctx, method, address, header, body)
	r.silentHosts[parts.Host] = response.Status == 0
	return response
}

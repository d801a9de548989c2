package concordat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const longestVotePause = 64 * time.Millisecond

// protocol carries out the calls for a service's participants. Its methods return the answer as JSON text.
type protocol[Tx any] struct {
	store   Store[Tx]
	pool    adapters.QueryFunc // the application's pool, with a time-out
	decide  adapters.QueryFunc // the connections for decisions on PostgreSQL
	db      participant.Database
	options Options
	funcs   map[string]Func[Tx]
	names   []string
	tracker *participant.Tracker
	metrics *participant.Metrics
	entries participant.Entries
	doubts  *shared.Doubts

	decidesApart func(context.Context) bool

	warnings  sync.Map // the subjects of warnOnce
	consumers sync.Map // an *events.Consumer for each name
	trimming  events.Schedule
}

func (p *protocol[Tx]) Answer(ctx context.Context, c *participant.Call) (answer string, err error) {
	if _, err := participant.SchemaInfoOf(ctx, p.db); errors.As(err, new(participant.Outdated)) {
		return "", participant.Later(participant.UnavailableDelay, err.Error())
	} else if err != nil {
		return "", p.beforeWork(c, err)
	}
	if key := p.missingKey(c); key != "" {
		return "", participant.Later(time.Second, fmt.Sprintf("the call lacks the metadata %s: let the service register, or run "+
			"concordat participant set %s --metadata-keys %s", key, c.Member("participant"), strings.Join(p.options.Metadata, ",")))
	}
	if c.Operation == shared.Abort {
		if answer, err := p.db.CheckAbort(ctx, c); answer != "" || err != nil {
			return answer, err
		}
	}
	name, functions := p.participantOf(c)
	switch refusal := p.refusalOfResult(ctx, c); {
	case !c.IsWork() && c.Operation != shared.Commit && c.Operation != shared.Abort:
		return p.db.Serve(ctx, c)
	case c.IsJoined():
		answer, err = p.vote(ctx, c)
	case refusal != "":
		answer, err = p.db.Refuse(ctx, c.Operation, c, participant.Cause{Reason: refusal})
	case functions.reservation != nil:
		answer, err = p.serveReservation(ctx, c, name, functions.reservation)
	case c.Operation == shared.Prepare:
		answer, err = p.prepare(ctx, c)
	case c.Operation == shared.CommitOnePhase:
		answer, err = p.commitOnePhase(ctx, c)
	default:
		c.IsOfPart = p.tracker.HasPart(c.BranchKey)
		answer, err = p.db.Finish(ctx, c)
	}
	if err == nil {
		p.observe(ctx, c, participant.Summarize(answer))
	}
	return answer, err
}

// missingKey returns a declared key of metadata that new work lacks, or "".
func (p *protocol[Tx]) missingKey(c *participant.Call) string {
	if len(p.options.Metadata) == 0 || !c.IsWork() || c.IsJoined() {
		return ""
	}
	return participant.FirstMissing(p.options.Metadata, c.Metadata())
}

// refusalOfResult says why the result that a prepare or a reservation asks for cannot be stored, or returns "".
func (p *protocol[Tx]) refusalOfResult(ctx context.Context, c *participant.Call) string {
	if !c.WantsResult() || c.Operation != shared.Prepare && !p.isReservation(c) {
		return ""
	}
	if !p.db.Known().KeepsResults {
		_ = p.db.CheckDatabase(ctx) // the schema may have been upgraded meanwhile
	}
	switch {
	case !p.db.Known().KeepsResults:
		return participant.TooOldFor("results")
	case !p.isReservation(c) && !p.decidesApart(ctx):
		return "the result of a prepare needs a connection outside the pool of the work: call WithDecisionPool"
	}
	return ""
}

// observe counts an answer, and starts the hooks of a branch that has ended.
func (p *protocol[Tx]) observe(ctx context.Context, c *participant.Call, answer participant.AnswerSummary) {
	if answer.Vote != "" {
		p.metrics.Count(participant.VotesMetric, answer.Vote)
	}
	if answer.Outcome != "" && answer.Status == http.StatusOK {
		p.metrics.Count(participant.OutcomesMetric, answer.Outcome)
	}
	if c.IsWork() {
		return
	}
	if answer.Outcome != "" {
		p.tracker.Settle(c.BranchKey, answer.Outcome)
	}
	// The branch of another use contradicts no decision.
	if answer.Status == http.StatusConflict && (answer.Use == "" || answer.Use == c.Member("use")) {
		p.metrics.Count(participant.AlarmsMetric)
		p.options.Log.ErrorContext(ctx, "concordat: the branch contradicts the decision",
			"xid", c.XID, "branch", c.Branch, "decision", c.Operation, "reason", answer.Reason)
	}
}

// participantOf finds the functions for a call. A service with one participant serves it under any name, except
// the name under which it joins transactions.
func (p *protocol[Tx]) participantOf(c *participant.Call) (string, Func[Tx]) {
	name := c.Member("participant")
	if len(p.names) == 1 && (name == "" || name != p.options.Name) {
		name = p.names[0]
	}
	return name, p.funcs[name]
}

func (p *protocol[Tx]) ParticipantNames() []string { return p.names }

func (p *protocol[Tx]) OwnParts(minAge time.Duration) []participant.BranchKey {
	return p.tracker.Parts(minAge)
}

// beforeWork turns the error of an unavailable database into a 503. No work has begun at that point.
func (p *protocol[Tx]) beforeWork(c *participant.Call, err error) error {
	if err == nil || !c.IsWork() || !shared.IsConnectionLost(err) && !shared.IsUnavailable(shared.SQLState(err)) {
		return err
	}
	return unavailable(err)
}

func (p *protocol[Tx]) isReservation(c *participant.Call) bool {
	_, functions := p.participantOf(c)
	return functions.reservation != nil
}

// bare returns nil unless the store and the database allow a bare transaction.
func (p *protocol[Tx]) bare() adapters.TransactFunc[Tx] {
	if builtin, isBuiltin := p.store.(*adapters.Store[Tx]); isBuiltin && p.db.TakesBare() {
		return builtin.Bare()
	}
	return nil
}

// vote answers the prepare of a joined branch. The call can arrive just before some replica has prepared the branch.
func (p *protocol[Tx]) vote(ctx context.Context, c *participant.Call) (string, error) {
	for delay := time.Millisecond; ; delay *= 2 {
		answer, err := p.db.Vote(ctx, c)
		if err != nil || participant.Summarize(answer).Status != http.StatusServiceUnavailable ||
			delay > longestVotePause {
			return answer, p.beforeWork(c, err)
		}
		shared.Pause(ctx, delay)
	}
}

func (p *protocol[Tx]) commitOnePhase(ctx context.Context, c *participant.Call) (string, error) {
	name, functions := p.participantOf(c)
	var undoes *int
	if order := c.Undo(); order != nil {
		undoes = &order.Branch
	}
	var result string
	isWaitCancelled := false // the last check of readiness may have seen no standby
	hooks, err := p.execute(ctx, c, name, plan[Tx]{
		claim: func(ctx context.Context, tx adapters.TxAccess) (participant.WorkEnding, error) {
			end, err := p.db.Claim(ctx, tx, c)
			if c.Claim.Refusal != "" {
				return nil, Refuse(c.Claim.Refusal)
			}
			return end, err
		},
		run: func(ctx context.Context, tx Tx) (err error) {
			result, err = functions.run(ctx, tx, name, c)
			return err
		},
		leave: func(ctx context.Context, tx adapters.TxAccess) error {
			return p.db.Leave(ctx, tx, c, undoes, shared.NilIfEmpty(result))
		},
		bare:            p.bare(),
		onCancelledWait: func() { isWaitCancelled = true },
	})
	if err != nil {
		return p.answerFailure(ctx, shared.CommitOnePhase, c, err)
	}
	answer := c.WithUse(participant.WithResult(participant.CommittedAnswer, result), shared.Committed)
	// This call waits for the synchronous standby. It also notices if the application's store hides a failed commit.
	if _, isBuiltin := p.store.(*adapters.Store[Tx]); !isBuiltin || isWaitCancelled || p.db.Known().Confirm {
		answer, err = p.db.Answer(ctx, shared.CommitOnePhase, c)
	}
	if err != nil && !hooks.IsEmpty() {
		p.tracker.Keep(c.BranchKey, hooks) // recovery finds the outcome
	} else {
		p.tracker.Start(c.BranchKey, hooks, participant.Summarize(answer).Outcome)
	}
	return answer, err
}

// answerFailure answers a call for which execute has returned an error.
func (p *protocol[Tx]) answerFailure(
	ctx context.Context, operation string, c *participant.Call, err error,
) (string, error) {
	var failed workFailure
	switch {
	case errors.Is(err, errClaimed):
		return p.db.Answer(ctx, operation, c)
	case errors.As(err, &failed):
		return p.db.Refuse(ctx, operation, c, causeOf(failed.cause))
	}
	return "", err
}

// run calls the function that does the work, or the one that undoes it. The result is JSON, or "" if none is due.
func (f Func[Tx]) run(ctx context.Context, tx Tx, name string, c *participant.Call) (result string, err error) {
	order := c.Undo()
	switch {
	case f.do == nil:
		return "", Refuse("this service has no participant " + name)
	case order == nil:
		value, err := f.do(ctx, tx, c.Payload())
		if isStep := c.Operation == shared.CommitOnePhase && f.reservation == nil; err != nil || !isStep && !c.WantsResult() {
			return "", err
		}
		return encodeResult(value, c.WantsResult())
	case f.undo == nil:
		return "", Refuse("this service has no undo " + name)
	}
	return "", f.undo(ctx, tx, order.Payload, order.Result)
}

func encodeResult(value any, isNullWanted bool) (string, error) {
	if value == nil && !isNullWanted {
		return "", nil
	}
	text, err := json.Marshal(value)
	return string(text), err
}

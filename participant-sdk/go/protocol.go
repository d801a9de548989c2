package concordat

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"
)

const longestVotePause = 64 * time.Millisecond

// protocol carries out the calls for a service's participants. Its methods return the answer as JSON text.
type protocol[Tx any] struct {
	store   Store[Tx]
	pool    queryFunc // the application's pool, with a time-out
	decide  queryFunc // the connections for decisions on PostgreSQL
	db      database
	options Options
	funcs   map[string]Func[Tx]
	names   []string
	tracker *tracker
	metrics *metrics
	entries entries
}

func (p *protocol[Tx]) answer(ctx context.Context, c *call) (answer string, err error) {
	if _, err := schemaInfoOf(ctx, p.db); err != nil {
		return "", p.beforeWork(c, err)
	}
	name, functions := p.participantOf(c)
	switch {
	case !c.isWork() && c.operation != commit && c.operation != abort:
		return p.db.serve(ctx, c)
	case c.isJoined():
		answer, err = p.vote(ctx, c)
	case functions.reservation != nil:
		answer, err = p.serveReservation(ctx, c, name, functions.reservation)
	case c.operation == prepare:
		answer, err = p.prepare(ctx, c)
	case c.operation == commitOnePhase:
		answer, err = p.commitOnePhase(ctx, c)
	default:
		answer, err = p.db.finish(ctx, c)
	}
	if err == nil {
		p.observe(ctx, c, summarize(answer))
	}
	return answer, err
}

// observe counts an answer, and starts the hooks of a branch that has ended.
func (p *protocol[Tx]) observe(ctx context.Context, c *call, answer answerSummary) {
	if answer.Vote != "" {
		p.metrics.count(votesMetric, answer.Vote)
	}
	if answer.Outcome != "" && answer.Status == http.StatusOK {
		p.metrics.count(outcomesMetric, answer.Outcome)
	}
	if c.isWork() {
		return
	}
	if answer.Outcome != "" {
		p.tracker.settle(c.branchKey, answer.Outcome)
	}
	if answer.Status == http.StatusConflict {
		p.metrics.count(alarmsMetric)
		p.options.Log.ErrorContext(ctx, "concordat: the branch contradicts the decision",
			"xid", c.XID, "branch", c.Branch, "decision", c.operation, "reason", answer.Reason)
	}
}

// participantOf finds the functions for a call. A service with one participant serves it under any name, except
// the name under which it joins transactions.
func (p *protocol[Tx]) participantOf(c *call) (string, Func[Tx]) {
	name := c.member("participant")
	if len(p.names) == 1 && (name == "" || name != p.options.Name) {
		name = p.names[0]
	}
	return name, p.funcs[name]
}

// beforeWork turns the error of an unavailable database into a 503. No work has begun at that point.
func (p *protocol[Tx]) beforeWork(c *call, err error) error {
	if err == nil || !c.isWork() || !isConnectionLost(err) && !isUnavailable(sqlstate(err)) {
		return err
	}
	return unavailable(err)
}

// canShareEntry is true for a prepare that enterAll can record.
func (p *protocol[Tx]) canShareEntry(c *call) bool {
	_, functions := p.participantOf(c)
	return c.operation == prepare && functions.reservation == nil
}

// enter records a prepare. If the pool is full, it may be waiting for the rows of this very branch, whose first vote
// was lost. So a connection for decisions then looks for that vote.
func (p *protocol[Tx]) enter(ctx context.Context, c *call) (string, error) {
	isEntered, err := p.entries.enter(c, func(calls []*call) ([]int, error) {
		return p.db.enterAll(ctx, p.pool, calls)
	})
	var answer string
	if !isEntered && !errors.Is(err, errPoolTimeout) { // any other error may be that of another call
		answer, err = p.db.enter(ctx, p.pool, c)
	}
	if errors.Is(err, errPoolTimeout) {
		if answer, _ := p.db.enter(ctx, withTimeout(p.decide, p.options.PoolTimeout), c); answer != "" {
			return answer, nil
		}
	}
	return answer, err
}

func (p *protocol[Tx]) prepare(ctx context.Context, c *call) (string, error) {
	if answer, err := p.enter(ctx, c); answer != "" || err != nil {
		return answer, p.beforeWork(c, err)
	}
	if refusal := p.db.known().Refusal; refusal != "" {
		return p.db.refuse(ctx, prepare, c, Refuse(refusal))
	}
	name, functions := p.participantOf(c)
	hooks, err := p.execute(ctx, c.describe(name), plan[Tx]{
		claim: func(ctx context.Context, tx txAccess) (workEnding, error) { return p.db.claim(ctx, tx, c) },
		run: func(ctx context.Context, tx Tx) error {
			_, err := functions.run(ctx, tx, name, c)
			return err
		},
	})
	if err != nil {
		return p.answerFailure(ctx, prepare, c, err)
	}
	p.tracker.keep(c.branchKey, hooks)
	if p.db.known().Confirm { // this call waits for the synchronous standby
		return p.db.answer(ctx, prepare, c)
	}
	return `{"status": 200, "vote": "yes"}`, nil
}

// vote answers the prepare of a joined branch. The call can arrive just before some replica has prepared the branch.
func (p *protocol[Tx]) vote(ctx context.Context, c *call) (string, error) {
	for delay := time.Millisecond; ; delay *= 2 {
		answer, err := p.db.vote(ctx, c)
		if err != nil || summarize(answer).Status != http.StatusServiceUnavailable || delay > longestVotePause {
			return answer, p.beforeWork(c, err)
		}
		pause(ctx, delay)
	}
}

func (p *protocol[Tx]) commitOnePhase(ctx context.Context, c *call) (string, error) {
	name, functions := p.participantOf(c)
	var undoes *int
	if order := c.undo(); order != nil {
		undoes = &order.Branch
	}
	var result *string
	hooks, err := p.execute(ctx, c.describe(name), plan[Tx]{
		claim: func(ctx context.Context, tx txAccess) (workEnding, error) { return p.db.claim(ctx, tx, c) },
		run: func(ctx context.Context, tx Tx) error {
			value, err := functions.run(ctx, tx, name, c)
			if err == nil {
				result, err = encodeResult(value)
			}
			return err
		},
		leave: func(ctx context.Context, tx queryFunc) error {
			return p.db.leave(ctx, tx, c, undoes, result)
		},
	})
	if err != nil {
		return p.answerFailure(ctx, commitOnePhase, c, err)
	}
	answer := committedAnswer(result)
	// This call waits for the synchronous standby. It also notices if the application's store hides a failed commit.
	if _, isBuiltin := p.store.(*builtinStore[Tx]); !isBuiltin || p.db.known().Confirm {
		answer, err = p.db.answer(ctx, commitOnePhase, c)
	}
	p.tracker.start(c.branchKey, hooks, summarize(answer).Outcome)
	return answer, err
}

// answerFailure answers a call for which execute has returned an error.
func (p *protocol[Tx]) answerFailure(ctx context.Context, operation string, c *call, err error) (string, error) {
	var failed workFailure
	switch {
	case errors.Is(err, errClaimed):
		return p.db.answer(ctx, operation, c)
	case errors.As(err, &failed):
		return p.db.refuse(ctx, operation, c, failed.cause)
	}
	return "", err
}

// run calls the function that does the work, or the one that undoes it.
func (f Func[Tx]) run(ctx context.Context, tx Tx, name string, c *call) (result any, err error) {
	order := c.undo()
	switch {
	case f.do == nil:
		return nil, Refuse("this service has no participant " + name)
	case order == nil:
		return f.do(ctx, tx, c.payload())
	case f.undo == nil:
		return nil, Refuse("this service has no undo " + name)
	}
	return nil, f.undo(ctx, tx, order.Payload, order.Result)
}

func encodeResult(value any) (*string, error) {
	if value == nil {
		return nil, nil
	}
	text, err := json.Marshal(value)
	return nilIfEmpty(string(text)), err
}

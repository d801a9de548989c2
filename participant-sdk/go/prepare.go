package concordat

import (
	"context"
	"errors"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/postgres"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// canShareEntry is true for a prepare that EnterAll can record.
func (p *protocol[Tx]) canShareEntry(c *participant.Call) bool {
	return c.Operation == shared.Prepare && !p.isReservation(c) && p.missingKey(c) == ""
}

func (p *protocol[Tx]) prepare(ctx context.Context, c *participant.Call) (string, error) {
	isEntered, err := p.entries.Enter(c, func(calls []*participant.Call) ([]int, error) {
		return p.db.EnterAll(ctx, p.pool, calls)
	})
	if plan, isLikelyNew := p.planOfNew(c, isEntered); isLikelyNew && err == nil {
		answer, failure := p.prepareWith(ctx, c, plan)
		missed, isMissed := failure.(unconfirmed)
		if !isMissed {
			return answer, failure
		}
		isEntered, err = false, missed.cause
	}
	if !isEntered {
		if answer, err := p.enter(ctx, c, err); answer != "" || err != nil {
			return answer, p.beforeWork(c, err)
		}
	}
	if refusal := p.db.Known().Refusal; refusal != "" {
		return p.db.Refuse(ctx, shared.Prepare, c, causeOf(Refuse(refusal)))
	}
	return p.prepareWith(ctx, c, plan[Tx]{
		bare: p.bare(),
		claim: func(ctx context.Context, tx adapters.TxAccess) (participant.WorkEnding, error) {
			return p.db.Claim(ctx, tx, c)
		},
	})
}

// planOfNew saves round trips by assuming that no other call has reached the branch. A wrong assumption costs an error
// in the server's log, and a run of the function whose statements fail. So repeated calls never get this plan.
func (p *protocol[Tx]) planOfNew(c *participant.Call, isEntered bool) (_ plan[Tx], isLikelyNew bool) {
	db, isPostgres := p.db.(*postgres.Database)
	isFirst := isEntered || c.IsFirstAttempt() && !p.tracker.Has(c.BranchKey)
	var confirm func() error
	found := plan[Tx]{
		bare:    p.bare(),
		confirm: func() error { return confirm() },
		claim: func(ctx context.Context, tx adapters.TxAccess) (end participant.WorkEnding, err error) {
			end, confirm, err = db.ClaimNew(ctx, tx, c, isEntered)
			return end, err
		},
	}
	return found, isPostgres && isFirst && found.bare != nil && db.Known().Refusal == ""
}

// enter records a prepare by itself. An earlier attempt may have failed, also because of another call. If the pool is
// full, it may be waiting for the rows of this very branch, whose first vote was lost. So a connection for decisions
// then looks for that vote.
func (p *protocol[Tx]) enter(ctx context.Context, c *participant.Call, earlier error) (answer string, err error) {
	if err = earlier; !errors.Is(err, shared.ErrPoolTimeout) {
		answer, err = p.db.Enter(ctx, p.pool, c)
	}
	if errors.Is(err, shared.ErrPoolTimeout) {
		if answer, _ := p.db.Enter(ctx, adapters.WithTimeout(p.decide, p.options.PoolTimeout), c); answer != "" {
			return answer, nil
		}
	}
	return answer, err
}

// prepareWith adds the participant's function to the plan, and runs it.
func (p *protocol[Tx]) prepareWith(ctx context.Context, c *participant.Call, plan plan[Tx]) (string, error) {
	name, functions := p.participantOf(c)
	var result string
	plan.run = func(ctx context.Context, tx Tx) (err error) {
		result, err = functions.run(ctx, tx, name, c)
		return err
	}
	if c.WantsResult() {
		plan.keep = func(ctx context.Context, tx adapters.TxAccess) error {
			return p.db.KeepResult(ctx, tx.Query, c, result, false)
		}
	}
	isWaitCancelled := false // the last check of readiness may have seen no standby
	plan.onCancelledWait = func() { isWaitCancelled = true }
	hooks, err := p.execute(ctx, c, name, plan)
	if err != nil {
		return p.answerFailure(ctx, shared.Prepare, c, err)
	}
	p.tracker.Keep(c.BranchKey, hooks)
	if isWaitCancelled || p.db.Known().Confirm { // this call waits for the synchronous standby
		return p.db.Answer(ctx, shared.Prepare, c)
	}
	return c.WithUse(participant.WithResult(participant.YesAnswer, result), "prepared"), nil
}

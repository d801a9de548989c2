package concordat

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// reservationCall is a call for a participant that is a reservation.
type reservationCall[Tx any] struct {
	*protocol[Tx]
	*participant.Call
	name      string
	functions *rawReservation[Tx]
}

func (p *protocol[Tx]) serveReservation(
	ctx context.Context, c *participant.Call, name string, functions *rawReservation[Tx],
) (string, error) {
	r := reservationCall[Tx]{p, c, name, functions}
	switch {
	case c.Undo() != nil:
		return p.db.Refuse(ctx, c.Operation, c, causeOf(Refuse("this service has no undo "+name)))
	case c.Operation == shared.Prepare:
		return r.reserve(ctx)
	case c.Operation == shared.CommitOnePhase:
		return r.reserveAndConfirm(ctx)
	}
	if err := r.finish(ctx, c.Operation); err != nil {
		return "", err
	}
	return p.db.Answer(ctx, c.Operation, c)
}

// ReservationNames lists the participants that are reservations.
func (p *protocol[Tx]) ReservationNames() (names []string) {
	for _, name := range p.names {
		if p.funcs[name].reservation != nil {
			names = append(names, name)
		}
	}
	return names
}

// reserve returns the answer to a prepare.
func (r reservationCall[Tx]) reserve(ctx context.Context) (string, error) {
	isBegun := r.functions.releaseWhenBegun && r.functions.fits(r.Payload()) // or a release would get a rounded id
	answer, err := r.db.EnterReservation(ctx, r.pool, r.Call, isBegun)
	if err != nil {
		return "", r.beforeWork(r.Call, err)
	}
	if answer == "" {
		if err = r.run(ctx, shared.Prepare); err == nil {
			answer, err = r.db.Answer(ctx, shared.Prepare, r.Call)
		} else {
			answer, err = r.answerFailure(ctx, shared.Prepare, r.Call, err)
		}
	}
	if r.functions.releaseWhenBegun && participant.Summarize(answer).Vote == "no" {
		_ = r.finish(ctx, shared.Abort) // recovery repeats a release that fails
	}
	return answer, err
}

func (r reservationCall[Tx]) reserveAndConfirm(ctx context.Context) (string, error) {
	answer, err := r.reserve(ctx)
	switch vote := participant.Summarize(answer).Vote; {
	case err != nil:
		return "", err
	case vote == "yes":
		if err := r.finish(ctx, shared.Commit); err != nil { // a 503 would say that nothing was done
			return "", participant.HTTPError{Status: http.StatusInternalServerError, Reason: err.Error()}
		}
	case vote == "" && participant.Summarize(answer).Status == http.StatusConflict:
		return answer, nil
	}
	return r.db.Answer(ctx, shared.CommitOnePhase, r.Call)
}

// finish confirms or releases the reservation, unless that is done. These functions cannot refuse.
func (r reservationCall[Tx]) finish(ctx context.Context, operation string) error {
	err := r.run(ctx, operation)
	var failed workFailure
	switch {
	case errors.Is(err, errClaimed):
		return nil
	case errors.As(err, &failed):
		reason, _ := reasonOf(failed.cause)
		return participant.Later(time.Second, reason)
	}
	return err
}

// run calls one of the three functions in a transaction of its own.
func (r reservationCall[Tx]) run(ctx context.Context, operation string) error {
	var stored *string
	var result string
	if operation == shared.Prepare {
		stored = shared.NilIfEmpty(string(r.Payload()))
	}
	hooks, err := r.execute(ctx, r.Call, r.name, plan[Tx]{
		isRelease:         operation == shared.Abort,
		hasOutsideEffects: r.functions.releaseWhenBegun,
		claim: func(ctx context.Context, tx adapters.TxAccess) (participant.WorkEnding, error) {
			return r.db.ClaimReservation(ctx, tx, operation, r.Call)
		},
		run: func(ctx context.Context, tx Tx) (err error) {
			switch operation {
			case shared.Commit:
				return r.functions.confirm(ctx, tx, json.RawMessage(r.Claim.Payload))
			case shared.Abort:
				return r.functions.release(ctx, tx, json.RawMessage(r.Claim.Payload))
			}
			result, err = r.funcs[r.name].run(ctx, tx, r.name, r.Call)
			return err
		},
		leave: func(ctx context.Context, tx adapters.TxAccess) error {
			err := r.db.LeaveReservation(ctx, tx.Query, operation, r.BranchKey, stored)
			if err != nil || result == "" {
				return err
			}
			return r.db.KeepResult(ctx, tx.Query, r.Call, result, true)
		},
	})
	if err == nil {
		r.tracker.Start(r.BranchKey, hooks, shared.Committed)
	}
	return err
}

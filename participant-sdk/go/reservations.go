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
	isBegun := r.functions.ReleaseWhenBegun && r.functions.fits(r.Payload()) // or a release would get a rounded id
	answer, err := r.db.EnterReservation(ctx, r.pool, r.Call, isBegun)
	if err != nil {
		return "", r.beforeWork(r.Call, err)
	}
	if answer == "" {
		if err = r.run(ctx, shared.Prepare, r.functions.Reserve); err == nil {
			answer, err = r.db.Answer(ctx, shared.Prepare, r.Call)
		} else {
			answer, err = r.answerFailure(ctx, shared.Prepare, r.Call, err)
		}
	}
	if r.functions.ReleaseWhenBegun && participant.Summarize(answer).Vote == "no" {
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
	function := r.functions.Confirm
	if operation == shared.Abort {
		function = r.functions.Release
	}
	err := r.run(ctx, operation, function)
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
func (r reservationCall[Tx]) run(
	ctx context.Context, operation string, function func(context.Context, Tx, json.RawMessage) error,
) error {
	payload := r.Payload()
	var stored *string
	if operation == shared.Prepare {
		stored = shared.NilIfEmpty(string(payload))
	}
	hooks, err := r.execute(ctx, describe(r.Call, r.name), plan[Tx]{
		hasOutsideEffects: r.funcs[r.name].reservation.ReleaseWhenBegun,
		claim: func(ctx context.Context, tx adapters.TxAccess) (participant.WorkEnding, error) {
			end, reserved, err := r.db.ClaimReservation(ctx, tx, operation, r.Call)
			if operation != shared.Prepare {
				payload = json.RawMessage(reserved)
			}
			return end, err
		},
		run: func(ctx context.Context, tx Tx) error { return function(ctx, tx, payload) },
		leave: func(ctx context.Context, tx adapters.TxAccess) error {
			return r.db.LeaveReservation(ctx, tx.Query, operation, r.BranchKey, stored)
		},
	})
	if err == nil {
		r.tracker.Start(r.BranchKey, hooks, shared.Committed)
	}
	return err
}

package concordat

import (
	"context"
	"encoding/json"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Func holds the functions of a participant. [Work], [Step], [Reserve] and [ReserveWithResult] return one.
//
// Each function gets a transaction of the store, which it must neither commit nor roll back, and the payload as
// encoding/json decodes it. [CurrentBranch] finds the branch in its context. If it returns an error or panics, its
// work is rolled back. See [Refuse], [Conflict] and [TryLater].
type Func[Tx any] struct {
	do          func(ctx context.Context, tx Tx, payload json.RawMessage) (any, error)
	undo        func(ctx context.Context, tx Tx, payload, result json.RawMessage) error
	reservation *rawReservation[Tx]
}

type rawReservation[Tx any] struct {
	confirm, release func(context.Context, Tx, json.RawMessage) error
	releaseWhenBegun bool
	fits             func(json.RawMessage) bool // the function that reserves can run with this payload
}

// Work makes a participant of a function without a result. In a saga the service refuses to undo its steps.
func Work[Tx, Payload any](do func(context.Context, Tx, Payload) error) Func[Tx] {
	run := decoding(shared.UnmarshalExactly, do)
	return Func[Tx]{do: func(ctx context.Context, tx Tx, payload json.RawMessage) (any, error) {
		return nil, run(ctx, tx, payload)
	}}
}

// Step makes a participant of a function with a result, and a function that undoes it. A branch may ask for the
// result, and later steps of a saga may use it. The undo gets the payload and the result. It may be nil.
func Step[Tx, Payload, Result any](
	do func(context.Context, Tx, Payload) (Result, error), undo func(context.Context, Tx, Payload, Result) error,
) Func[Tx] {
	functions := Func[Tx]{do: func(ctx context.Context, tx Tx, text json.RawMessage) (any, error) {
		payload, err := decode[Payload](shared.UnmarshalExactly, "payload", text)
		if err != nil {
			return nil, err
		}
		return do(ctx, tx, payload)
	}}
	if undo != nil {
		functions.undo = func(ctx context.Context, tx Tx, payloadText, resultText json.RawMessage) error {
			payload, err := decode[Payload](json.Unmarshal, "payload", payloadText)
			if err != nil {
				return err
			}
			result, err := decode[Result](json.Unmarshal, "result", resultText)
			if err != nil {
				return err
			}
			return undo(ctx, tx, payload, result)
		}
	}
	return functions
}

// Reservation has the functions of a participant whose work commits at once (try, confirm, cancel). Each function runs
// in a transaction of its own, and may run again after a crash.
type Reservation[Tx, Payload any] struct {
	// Reserve runs in the place of a prepare. Its error aborts the transaction.
	Reserve func(context.Context, Tx, Payload) error
	// Confirm runs if the transaction commits, and is repeated until it succeeds. It may be nil.
	Confirm func(context.Context, Tx, Payload) error
	// Release runs if the transaction aborts, and is repeated until it succeeds. It may be nil.
	Release func(context.Context, Tx, Payload) error
	// ReleaseWhenBegun also runs Release if Reserve has failed. Set it if Reserve has effects outside the database.
	ReleaseWhenBegun bool
}

// Reserve makes a participant of a reservation. It panics if the function Reserve is nil.
func Reserve[Tx, Payload any](reservation Reservation[Tx, Payload]) Func[Tx] {
	if reservation.Reserve == nil {
		panic("concordat: a reservation needs the function Reserve")
	}
	return reservation.withFirst(Work(reservation.Reserve))
}

// ReserveWithResult is [Reserve] for a function whose result a branch or a held step may ask for. That function takes
// the place of the field Reserve.
func ReserveWithResult[Tx, Payload, Result any](
	reserve func(context.Context, Tx, Payload) (Result, error), reservation Reservation[Tx, Payload],
) Func[Tx] {
	return reservation.withFirst(Step(reserve, nil))
}

// withFirst adds Confirm and Release to the function that reserves.
func (reservation Reservation[Tx, Payload]) withFirst(functions Func[Tx]) Func[Tx] {
	release := decoding(json.Unmarshal, reservation.Release)
	if reservation.ReleaseWhenBegun {
		release = skippingInvalid(reservation.Release)
	}
	fits := func(text json.RawMessage) bool {
		_, err := decode[Payload](shared.UnmarshalExactly, "payload", text)
		return err == nil
	}
	confirm := decoding(json.Unmarshal, reservation.Confirm)
	functions.reservation = &rawReservation[Tx]{confirm, release, reservation.ReleaseWhenBegun, fits}
	return functions
}

// unmarshalFunc refuses rounded integers only for new work, because work that is done must be able to end.
type unmarshalFunc func([]byte, any) error

// decoding adapts a function to a payload in JSON. A nil function does nothing.
func decoding[Tx, Payload any](
	unmarshal unmarshalFunc, do func(context.Context, Tx, Payload) error,
) func(context.Context, Tx, json.RawMessage) error {
	return func(ctx context.Context, tx Tx, text json.RawMessage) error {
		payload, err := decode[Payload](unmarshal, "payload", text)
		if err != nil || do == nil {
			return err
		}
		return do(ctx, tx, payload)
	}
}

// skippingInvalid is like decoding, but succeeds for an invalid payload. Reserve has never run with such a payload.
func skippingInvalid[Tx, Payload any](
	release func(context.Context, Tx, Payload) error,
) func(context.Context, Tx, json.RawMessage) error {
	return func(ctx context.Context, tx Tx, text json.RawMessage) error {
		if _, err := decode[Payload](json.Unmarshal, "payload", text); err != nil {
			return nil
		}
		return decoding(json.Unmarshal, release)(ctx, tx, text)
	}
}

// decode returns the zero value for an absent text, and a refusal for an invalid one.
func decode[Value any](unmarshal unmarshalFunc, what string, text json.RawMessage) (value Value, err error) {
	if len(text) == 0 {
		return value, nil
	}
	if err := unmarshal(text, &value); err != nil {
		return value, Refuse("invalid " + what + ": " + err.Error())
	}
	return value, nil
}

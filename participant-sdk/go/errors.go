package concordat

import (
	"errors"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// The kinds of errors of a participant's function, for [errors.Is].
var (
	// ErrRefused matches the errors of [Refuse] and [Conflict].
	ErrRefused = errors.New("refused")
	// ErrConflict matches the errors of [Conflict], and the error of a transaction that a conflict has aborted.
	ErrConflict = errors.New("conflict")
	// ErrTryLater matches the errors of [TryLater].
	ErrTryLater = errors.New("try later")
)

// RefusalError is the error of [Refuse], [RefuseWith] and [Conflict]. Two refusals with the same fields are equal.
type RefusalError struct {
	Reason, Code string
	// Details is JSON text, or empty.
	Details string
}

// Error returns the reason.
func (e RefusalError) Error() string { return e.Reason }

// Is reports whether the target is [ErrRefused], [ErrConflict] for a conflict, or [Refuse] with the same reason.
func (e RefusalError) Is(target error) bool {
	return target == ErrRefused || target == Refuse(e.Reason) ||
		target == ErrConflict && strings.HasPrefix(e.Reason, shared.ConflictMark)
}

// Refuse returns the error with which a function aborts the transaction. Clients can read the reason.
func Refuse(reason string) error { return RefusalError{Reason: reason} }

// RefuseWith is [Refuse] with a code of at most 64 characters, and details for the client. encoding/json encodes the
// details, which may be nil.
func RefuseWith(reason, code string, details any) error {
	text, err := encodeResult(details, false)
	if err != nil {
		reason += " (its details cannot be sent as JSON)"
	}
	return RefusalError{reason, code, text}
}

// Conflict returns a refusal that says that the same work can succeed again, as after a failed version check.
// A saga repeats the step, and a client may repeat the transaction under a new xid.
func Conflict(reason string) error { return Refuse(shared.ConflictMark + reason) }

// TryLaterError is the error of [TryLater].
type TryLaterError struct{ After time.Duration }

// Error returns a text with the delay.
func (e TryLaterError) Error() string { return "try again in " + e.After.String() }

// Is reports whether the target is [ErrTryLater].
func (e TryLaterError) Is(target error) bool { return target == ErrTryLater }

// TryLater returns the error with which a function puts its work off. The work is rolled back, and the coordinator
// repeats the call after the delay, until the transaction's timeout.
func TryLater(after time.Duration) error { return TryLaterError{after} }

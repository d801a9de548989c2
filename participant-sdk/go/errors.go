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

// RefusalError is the error of [Refuse] and [Conflict]. Two refusals with the same reason are equal.
type RefusalError struct{ Reason string }

// Error returns the reason.
func (e RefusalError) Error() string { return e.Reason }

// Is reports whether the target is [ErrRefused], or [ErrConflict] for a conflict.
func (e RefusalError) Is(target error) bool {
	return target == ErrRefused || target == ErrConflict && strings.HasPrefix(e.Reason, shared.ConflictMark)
}

// Refuse returns the error with which a function aborts the transaction. Clients can read the reason.
func Refuse(reason string) error { return RefusalError{reason} }

// Conflict returns a refusal that says that the same work can succeed again, as after a failed version check.
// A saga repeats the step, and a client may repeat the transaction under a new xid.
func Conflict(reason string) error { return RefusalError{shared.ConflictMark + reason} }

// TryLaterError is the error of [TryLater].
type TryLaterError struct{ After time.Duration }

// Error returns a text with the delay.
func (e TryLaterError) Error() string { return "try again in " + e.After.String() }

// Is reports whether the target is [ErrTryLater].
func (e TryLaterError) Is(target error) bool { return target == ErrTryLater }

// TryLater returns the error with which a function puts its work off. The work is rolled back, and the coordinator
// repeats the call after the delay, until the transaction's timeout.
func TryLater(after time.Duration) error { return TryLaterError{after} }

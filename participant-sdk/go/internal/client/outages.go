package client

import (
	"errors"
	"slices"
)

// ErrOutage matches the errors for which a consumer's record waits, because their cause is not the record's.
var ErrOutage = errors.New("the cause is not the request's")

// The content of a request can cause these answers, and a repetition would get them again.
var (
	requestStatuses = []int{400, 403, 413, 414, 422, 431}
	requestCodes    = []string{
		"transaction-not-found", "participant-not-found", "already-decided", "registration-closed", "nothing-to-settle",
		"steps-differ", "lock-deadlock", "xid-closed", "already-exists",
	}
)

type outageError struct{ error }

func (e outageError) Is(target error) bool { return target == ErrOutage }

func (e outageError) Unwrap() error { return errors.Unwrap(e.error) }

// Outage returns an error with this text that matches ErrOutage.
func Outage(text string) error { return outageError{errors.New(text)} }

// IsOutage judges an answer that is not a success. participant-sdk/contract/event-vectors.json has the table.
func (d *Document) IsOutage() bool {
	return d.Code == "forbidden" ||
		!slices.Contains(requestStatuses, d.HTTPStatus) && !slices.Contains(requestCodes, d.Code)
}

// Failure returns the error for a rejection. Its text begins with the prefix.
func (d *Document) Failure(prefix string) error {
	if d.IsOutage() {
		return Outage(prefix + d.Rejection())
	}
	return errors.New(prefix + d.Rejection())
}

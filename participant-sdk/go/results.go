package concordat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// The kinds of a [TransactionError], for [errors.Is].
var (
	// ErrAborted means that the transaction has no effect, or that its steps are undone.
	ErrAborted = errors.New("aborted")
	// ErrOutcomeUnknown means that the transaction may have committed, or may commit later. Repeat the call with the
	// same xid.
	ErrOutcomeUnknown = client.ErrOutcomeUnknown
	// ErrNotBegun means that the call had no effect: it was invalid, or no coordinator could be reached.
	ErrNotBegun = client.ErrNotBegun
	// ErrNotFound means that the coordinators do not know the xid.
	ErrNotFound = client.ErrNotFound
	// ErrAlreadyCommitted means that an abort came too late. A stopped saga also matches it if an earlier run has
	// committed and its results are forgotten.
	ErrAlreadyCommitted = client.ErrAlreadyCommitted
	// ErrSagaStopped means that a run of [Client.Saga] could not go on, and has decided nothing. Another run with the
	// same xid can continue the saga until its timeout.
	ErrSagaStopped = errors.New("stopped")
)

// TransactionError is the error of a [Client]. An abort is an error, so that a caller cannot take it for a success.
type TransactionError struct {
	XID, Reason string
	// Code and Details are those of the refusal that has aborted the transaction, if it has any.
	Code    string
	Details json.RawMessage

	kind        error
	cause       error  // why this process has ended the transaction, if it has
	rejection   string // the code with which the coordinators have rejected the request
	isConflict  bool
	isOutage    bool // the cause is not the request's
	isForgotten bool // a participant has refused, and the coordinators no longer know why
}

// asksToWait is true if a consumer's record must wait after this error of its handler.
func asksToWait(err error) bool {
	if cut, ok := errors.AsType[*CutError](err); ok && cut.isOutage {
		return true
	}
	isOwnNotBegun := errors.Is(err, ErrNotBegun) && !errors.As(err, new(*TransactionError)) // the handler has made it
	return isOwnNotBegun || errors.Is(err, client.ErrOutage) || errors.Is(err, ErrOutcomeUnknown) ||
		errors.Is(err, ErrTryLater)
}

func notBegun(xid, reason string) error {
	return &TransactionError{XID: xid, Reason: reason, kind: ErrNotBegun}
}

// answerOf sends the request until an answer is enough. Its error is a *TransactionError.
func answerOf(
	ctx context.Context, request *client.Exchange, isEnough func(*client.Document) bool,
) (*client.Document, error) {
	found, failed := request.Until(ctx, isEnough)
	if failed != nil {
		return nil, &TransactionError{
			XID: failed.XID, Reason: failed.Reason, kind: failed.Kind,
			isOutage: !failed.IsRejected, rejection: failed.Code,
		}
	}
	return found, nil
}

func causedBy(kind error, xid string, cause error) error {
	reason, _ := reasonOf(cause)
	isConflict := kind == ErrAborted && strings.HasPrefix(reason, shared.ConflictMark)
	failure := &TransactionError{XID: xid, Reason: cause.Error(), kind: kind, cause: cause, isConflict: isConflict}
	if refusal, isRefusal := errors.AsType[RefusalError](cause); isRefusal {
		failure.Code, failure.Details = refusal.Code, append(failure.Details, refusal.Details...)
	}
	return failure
}

// Error returns the kind and the reason.
func (e *TransactionError) Error() string { return e.kind.Error() + ": " + e.Reason }

// Unwrap returns the kind, such as [ErrAborted].
func (e *TransactionError) Unwrap() error { return e.kind }

// Is reports whether the target is [ErrConflict] and a conflict has aborted the transaction. It also matches the error
// for which this process has ended the transaction.
func (e *TransactionError) Is(target error) bool {
	return target == ErrConflict && e.isConflict || target == client.ErrOutage && e.isOutage ||
		errors.Is(e.cause, target)
}

// As looks into the error for which this process has ended the transaction, such as a [RefusalError].
func (e *TransactionError) As(target any) bool { return errors.As(e.cause, target) }

// IsConflict reports whether a conflict has aborted the transaction. The same work may succeed under a new xid.
func (e *TransactionError) IsConflict() bool { return e.isConflict }

// Committed is the result of a transaction that has committed.
type Committed struct {
	// XID has a suffix if the client has repeated the transaction after a conflict.
	XID string
	// Results has the results of a saga's steps, by their names.
	Results map[string]json.RawMessage
	// Answer is the coordinator's response body.
	Answer json.RawMessage
	// Completed is true if all participants have committed, so the caller can read what the transaction wrote.
	Completed bool
	// Undecided is true if the transaction has only begun, and may still abort. That needs [WaitForBegun].
	Undecided bool
}

// ResultOf decodes the result of the branch or step with this number into result, which is a pointer. JSON's null is a
// result, and an absent one is an error.
func (c *Committed) ResultOf(branch int, result any) error {
	var document client.Document
	if err := json.Unmarshal(c.Answer, &document); err != nil {
		return err
	}
	for _, one := range document.Branches {
		if one.Branch == branch && one.Result != nil {
			return shared.UnmarshalExactly(one.Result, result)
		}
	}
	why := "a branch or a held step must ask for it with Result, and any other step must return one"
	if document.DetailsExpired {
		why = "the record has expired"
	}
	return fmt.Errorf("concordat: %s has no result for branch %d: %s", c.XID, branch, why)
}

// Status is the state of a transaction.
type Status struct {
	XID string
	// State is the state in the API, such as "preparing" or "committing".
	State string
	// Outcome is "committed", "aborted", or empty before the decision.
	Outcome string
	// Reason says why the transaction has aborted.
	Reason string
	// Conflict is true if a conflict has aborted the transaction.
	Conflict bool
	// Completed is true if all participants have carried out the decision.
	Completed bool
	// Results has the results of a saga's steps, by their names.
	Results map[string]json.RawMessage
	// Answer is the coordinator's response body.
	Answer json.RawMessage
	// Code and Details are those of the refusal that has aborted the transaction, if it has any.
	Code    string
	Details json.RawMessage
}

func resultOf(d *client.Document, xid string) (*Committed, error) {
	if d.Outcome != shared.Aborted {
		return &Committed{xid, d.Results(), d.Text, d.IsComplete(), d.Outcome != shared.Committed}, nil
	}
	return nil, &TransactionError{
		XID: xid, Reason: d.AbortReason(), Code: d.RefusalCode, Details: d.Details, kind: ErrAborted,
		isConflict: d.Conflict, isForgotten: d.IsReasonForgotten(),
	}
}

func statusOf(d *client.Document, xid string) *Status {
	return &Status{
		xid, d.State, d.Outcome, d.AbortReason(), d.Conflict, d.IsComplete(), d.Results(), d.Text, d.RefusalCode, d.Details,
	}
}

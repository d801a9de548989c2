package joining

import (
	"errors"
	"net/http"

	"example.org/concordat.git/participant-sdk/go/internal/client"
)

var (
	ErrAlreadyJoined = partError{http.StatusConflict, "already-joined", errors.New(
		"this service already takes part in the transaction: set Options.InstanceURL, do its work in one " +
			"request, or list the endpoint as independent")}
	ErrPartLost = partError{http.StatusConflict, "part-lost", errors.New(
		"the transaction's earlier work is not open here: it has ended, or InstanceURL names several processes")}
	errOutOfTurn = partError{http.StatusConflict, "out-of-turn", errors.New(
		"another request of the transaction is running here, or has used this ticket: call a service in sequence, " +
			"and repeat no call")}
	errInvalidTicket = partError{http.StatusBadRequest, "invalid-ticket", errors.New(
		openHeader + " is malformed, or has a ticket of this service that is doubled or that its secret has not signed")}
	ErrBypassed = errors.New("the handler has not taken its transaction from the context, so its writes would " +
		"commit by themselves: give the request's context to WithTx or Tx of the service")
	ErrCannotPrepare = errors.New("endpoints need prepared transactions to join")
)

// StepFailure returns nil if the coordinators have the step.
func StepFailure(found *client.Document, err error) error {
	switch {
	case err != nil:
		return PartUnavailable(err)
	case found.HTTPStatus == http.StatusNotFound,
		found.HTTPStatus == http.StatusConflict && found.Code != "participant-paused":
		return TransactionClosed(found.Failure("the transaction is not open: "))
	case found.IsRejection():
		cause := found.Failure("the coordinators reject the step: ")
		return partError{http.StatusServiceUnavailable, "unavailable", cause}
	}
	return nil
}

// partError is a failure of a part, with the answer that a callee gives for it.
type partError struct {
	status int
	code   string
	cause  error
}

func (e partError) Error() string { return e.cause.Error() }

func (e partError) Unwrap() error { return e.cause }

// outageError is the cause of a failure for which a consumer's record waits.
type outageError struct{ error }

func (e outageError) Unwrap() error { return e.error }

func (e outageError) Is(target error) bool { return target == client.ErrOutage }

func PartUnavailable(cause error) error {
	return partError{http.StatusServiceUnavailable, "unavailable", outageError{cause}}
}

func TransactionClosed(cause error) error {
	return partError{http.StatusConflict, "transaction-closed", cause}
}

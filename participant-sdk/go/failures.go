package concordat

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var (
	errTransactionEnded = Refuse(adapters.EndedReason)
	errRowsOpen         = Refuse(adapters.RowsOpenReason)
)

// isDeliberate is true for the errors of Refuse, Conflict and TryLater.
func isDeliberate(err error) bool {
	return errors.As(err, new(RefusalError)) || errors.As(err, new(TryLaterError))
}

// reasonOf returns the reason and the SQLSTATE that concordat_answer() records for an error.
func reasonOf(err error) (reason, state string) {
	var refusal RefusalError
	var server shared.ServerError
	switch {
	case errors.As(err, &refusal):
		return shared.FirstLine(refusal.Reason), ""
	case !errors.As(err, &server) || server.SQLState() == "":
		reason = cmp.Or(shared.FirstLine(strings.TrimSpace(err.Error())), fmt.Sprintf("an error of the type %T", err))
		if strings.HasPrefix(reason, strings.TrimSpace(shared.ConflictMark)) { // only a refusal may carry the mark
			reason = "error: " + reason
		}
		return reason, ""
	case slices.Contains(shared.ConflictStates, server.SQLState()) || shared.IsStalePlan(server):
		return shared.ConflictMark + "SQLSTATE " + server.SQLState() + ": " + shared.MessageOf(server), ""
	}
	return shared.MessageOf(server), server.SQLState()
}

func causeOf(err error) (found participant.Cause) {
	found.Reason, found.State = reasonOf(err)
	if refusal, isRefusal := errors.AsType[RefusalError](err); isRefusal {
		found.Code, found.Details = shared.FirstLine(refusal.Code), refusal.Details
	} else if !isDeliberate(err) {
		found.Unexpected = err
	}
	return found
}

package client

import (
	"regexp"
	"strconv"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Blocker is a transaction that takes an xid, and aborts at once.
const Blocker = `{"protocol": "2pc", "mode": "interactive", "timeout": "1ms"}`

const ReservedXID = "an xid that ends like .2 is reserved for retries by ReserveRetryXIDs or Strict: " +
	"choose another xid"

// RunNumber ends the xid of a run that follows a conflict.
var RunNumber = regexp.MustCompile(`\.([2-9]|[1-9][0-9]{1,8})$`)

// IsReasonForgotten is true if the group remembers only that a participant has refused.
func (d *Document) IsReasonForgotten() bool {
	return d.Reason == "participant_refused" && len(d.Branches) == 0 && !d.Conflict
}

// NextXID returns the xid of the run that may follow this one, or "".
func (d *Document) NextXID(xid string) string {
	suffix := RunNumber.FindString(xid)
	run, _ := strconv.Atoi(strings.TrimPrefix(suffix, "."))
	next := strings.TrimSuffix(xid, suffix) + "." + strconv.Itoa(max(run, 1)+1)
	if (d.Conflict || d.IsReasonForgotten()) && shared.ValidXID.MatchString(next) {
		return next
	}
	return ""
}

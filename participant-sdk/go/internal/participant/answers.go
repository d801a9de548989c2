package participant

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	busyDelay        = 50 * time.Millisecond
	UnavailableDelay = 250 * time.Millisecond

	YesAnswer       = `{"status": 200, "vote": "yes"}`
	CommittedAnswer = `{"status": 200, "outcome": "committed"}`
)

// AnswerSummary has the members of an answer on which the library acts.
type AnswerSummary struct {
	Status        int
	Vote, Outcome string
	Reason, Use   string // may be missing after a success
}

func Summarize(answer string) AnswerSummary {
	switch { // the usual answers need no decoder
	case strings.HasPrefix(answer, `{"status": 200, "vote": "yes"`):
		return AnswerSummary{Status: http.StatusOK, Vote: "yes"}
	case strings.HasPrefix(answer, `{"status": 200, "outcome": "committed"`):
		return AnswerSummary{Status: http.StatusOK, Outcome: shared.Committed}
	}
	summary := AnswerSummary{Status: http.StatusOK} // the answer with a state has no status
	_ = json.Unmarshal([]byte(answer), &summary)
	return summary
}

// WithResult adds a result in JSON, unless that is empty.
func WithResult(answer, result string) string {
	if result == "" {
		return answer
	}
	return answer[:len(answer)-1] + `, "result": ` + result + `}`
}

// HTTPError is an answer that does not come from the database.
type HTTPError struct {
	Status       int    `json:"status"`
	RetryAfterMS int64  `json:"retry_after_ms,omitempty"`
	Reason       string `json:"reason"`
	IsOverload   bool   `json:"-"`
}

func (e HTTPError) Error() string { return e.Reason }

// Later returns the answer that makes the coordinator repeat a call that had no effect.
func Later(after time.Duration, reason string) HTTPError {
	return HTTPError{Status: http.StatusServiceUnavailable, RetryAfterMS: max(1, after.Milliseconds()), Reason: reason}
}

func Busy() HTTPError {
	failure := Later(busyDelay, "the service is busy")
	failure.IsOverload = true
	return failure
}

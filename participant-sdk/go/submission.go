package concordat

import (
	"encoding/json"
	"strconv"
	"time"
)

// The values of Submission.WaitFor.
const (
	// WaitForBegun waits until the coordinators have stored the transaction. Prefer [Client.Start].
	WaitForBegun = "begun"
	// WaitForDecision waits for the outcome. Participants may commit after the call has returned.
	WaitForDecision = "decision"
	// WaitForCompletion waits until all participants have committed, or until the client's deadline.
	WaitForCompletion = "completion"
)

// Submission describes a transaction. Its Branches take effect together, or its Steps run as a saga. The fields are
// the members of the API.
type Submission struct {
	Branches []Branch   `json:"branches,omitempty"`
	Steps    []SagaStep `json:"steps,omitempty"`
	Locks    []Lock     `json:"locks,omitempty"`
	// Protocol is "2pc" by default, or "3pc".
	Protocol string   `json:"protocol,omitempty"`
	Timeout  Duration `json:"timeout,omitempty"`
	// WaitFor is empty by default: the client waits for completion, but at most three seconds beyond the decision.
	WaitFor  string            `json:"wait_for,omitempty"`
	Metadata map[string]string `json:"metadata,omitempty"`
	// ConflictRetries is how often the client repeats the transaction after a conflict, as XID.2, XID.3 and so on.
	ConflictRetries int `json:"-"`
}

// encode returns the body of a request that waits for the given state.
func (s Submission) encode(waitFor string) ([]byte, error) {
	s.WaitFor = waitFor
	if s.Steps != nil && s.Protocol == "" {
		s.Protocol = "saga"
	}
	return json.Marshal(s)
}

// Branch is the part of a transaction that one participant does. encoding/json encodes its payload.
type Branch struct {
	Participant string   `json:"participant"`
	Payload     any      `json:"payload"`
	Timeout     Duration `json:"timeout,omitempty"`
	// Result asks for the result of the participant's function. See [Committed.ResultOf].
	Result bool `json:"result,omitempty"`
}

// SagaStep is a step of a saga. Its function in the participant is a Step or Work.
type SagaStep struct {
	Name        string `json:"name"`
	Participant string `json:"participant"`
	Payload     any    `json:"payload"`
	// Compensation is a [Compensation] or [NothingToUndo]. Each step before the pivot needs one.
	Compensation any `json:"compensation,omitempty"`
	// After names the steps that must be done first. nil means the previous step, and an empty slice means none.
	After []string `json:"after,omitzero"`
	Uses  []string `json:"uses,omitempty"`
	Pivot bool     `json:"pivot,omitempty"`
	Hold  bool     `json:"hold,omitempty"`
	// Delay counts from the end of the steps in After.
	Delay   Duration `json:"delay,omitempty"`
	Timeout Duration `json:"timeout,omitempty"`
	// Result asks for the result of a step on hold. Other steps return theirs in any case.
	Result bool `json:"result,omitempty"`
}

// Compensation says how a step is undone. An empty field takes the value of the step.
type Compensation struct {
	Participant string   `json:"participant,omitempty"`
	Payload     any      `json:"payload,omitempty"`
	Timeout     Duration `json:"timeout,omitempty"`
}

// NothingToUndo is the compensation of steps that change nothing.
var NothingToUndo = json.RawMessage("null")

// Lock names a lock for a transaction or for [Locks]. [Exclusive], [Shared] and [Slots] return one.
// Only a transaction may have a Token, with which it joins the hold of its client.
type Lock struct {
	Name  string `json:"name"`
	Mode  string `json:"mode,omitempty"`
	Slots int    `json:"slots,omitempty"`
	Token int64  `json:"token,omitempty"`
}

// Duration is a time in a submission, such as Duration(5 * time.Second).
type Duration time.Duration

// MarshalText returns the duration in milliseconds, as the API reads it. It never fails.
func (d Duration) MarshalText() ([]byte, error) {
	return []byte(strconv.FormatInt(time.Duration(d).Milliseconds(), 10) + "ms"), nil
}

package concordat

import (
	"encoding/json"
	"maps"
	"net/http"
)

// Operations and outcomes, as the protocol spells them.
const (
	prepare        = "prepare"
	commit         = "commit"
	abort          = "abort"
	commitOnePhase = "commit-one-phase"

	committed = "committed"
	aborted   = "aborted"
)

const firstUndoBranch = 32768

// call is a request of a coordinator or of another participant.
type call struct {
	branchKey
	operation string
	body      map[string]json.RawMessage
	header    http.Header

	group  *entryGroup // guarded by the mutex of entries
	ending string      // on PostgreSQL, the SQL that leave sends first
}

func (c *call) isWork() bool { return c.operation == prepare || c.operation == commitOnePhase }

// isJoined is true for the prepare of a joined transaction, whose work a request of the application does.
func (c *call) isJoined() bool { return c.operation == prepare && string(c.body["joined"]) == "true" }

// member returns a string of the body, or "".
func (c *call) member(name string) (text string) {
	_ = json.Unmarshal(c.body[name], &text)
	return text
}

func (c *call) payload() json.RawMessage {
	if payload := c.body["payload"]; payload != nil {
		return payload
	}
	return json.RawMessage("null")
}

func (c *call) withoutPayload() string {
	body := maps.Clone(c.body)
	delete(body, "payload")
	return mustJSON(body)
}

func (c *call) workDigest() *string { return nilIfEmpty(c.header.Get("Concordat-Work")) }

func (c *call) capability() *string {
	if c.body["capability"] != nil {
		return nilIfEmpty(c.member("capability"))
	}
	return nilIfEmpty(c.header.Get("Concordat-Capability"))
}

// hasInvalidBallot is true for a promise or an accept that lacks a member, or has one out of range.
func (c *call) hasInvalidBallot() bool {
	if c.operation != "promise" && c.operation != "accept" {
		return false
	}
	var ballot struct {
		Round    *uint32
		Proposer *uint16
	}
	return json.Unmarshal(c.body["ballot"], &ballot) != nil || ballot.Round == nil || ballot.Proposer == nil ||
		c.operation == "accept" && operationFor[c.member("value")] == ""
}

// undoOrder is the payload of a call that undoes a step.
type undoOrder struct {
	Compensates     *string
	Branch          int
	Payload, Result json.RawMessage
}

// undo returns nil unless the call undoes a step.
func (c *call) undo() *undoOrder {
	var order undoOrder
	if c.operation != commitOnePhase || c.Branch < firstUndoBranch ||
		json.Unmarshal(c.payload(), &order) != nil || order.Compensates == nil {
		return nil
	}
	return &order
}

// describe returns what the participant's function may know of the call.
func (c *call) describe(participant string) *ActiveBranch {
	branch := &ActiveBranch{XID: c.XID, Number: c.Branch, Participant: participant, header: c.header}
	branch.IsUndo = c.undo() != nil
	branch.IsStep = !branch.IsUndo && c.header.Get("Concordat-Results") != ""
	var members map[string]json.RawMessage
	if branch.IsStep && json.Unmarshal(c.payload(), &members) == nil && len(members) == 2 && members["payload"] != nil {
		_ = json.Unmarshal(members["results"], &branch.Results)
	}
	return branch
}

// answerSummary has the members of an answer on which the library acts.
type answerSummary struct {
	Status                int
	Vote, Outcome, Reason string
}

func summarize(answer string) answerSummary {
	summary := answerSummary{Status: http.StatusOK} // the answer with a state has no status
	_ = json.Unmarshal([]byte(answer), &summary)
	return summary
}

func committedAnswer(result *string) string {
	if result == nil {
		return `{"status": 200, "outcome": "committed"}`
	}
	return `{"status": 200, "outcome": "committed", "result": ` + *result + `}`
}

// Package participant reads and admits the calls of coordinators, and defines what they need of a database.
package participant

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"sync"
	"unicode/utf8"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const firstUndoBranch = 32768

// Call is a request of a coordinator or of another participant.
type Call struct {
	BranchKey
	Operation string
	Body      map[string]json.RawMessage
	Header    http.Header
	IsOfPeer  bool   // the route needs no secret
	Role      string // under which a test runs the function

	Claim    Claim
	IsOfPart bool // this process has prepared the branch for a joined request

	isAnnounced bool        // guarded by the mutex of Entries
	group       *entryGroup // likewise

	encodeOnce     sync.Once
	withoutPayload string
}

func (c *Call) IsWork() bool {
	return c.Operation == shared.Prepare || c.Operation == shared.CommitOnePhase
}

// IsJoined is true for the prepare of a joined transaction, whose work a request of the application does.
func (c *Call) IsJoined() bool {
	return c.Operation == shared.Prepare && string(c.Body["joined"]) == "true"
}

func (c *Call) WantsResult() bool { return c.IsWork() && string(c.Body["wants_result"]) == "true" }

// Metadata returns a new map, with "" for null.
func (c *Call) Metadata() map[string]string {
	metadata := map[string]string{}
	if raw := c.Body["metadata"]; len(raw) > 0 && raw[0] == '{' {
		_ = json.Unmarshal(raw, &metadata)
	}
	return metadata
}

// FirstMissing returns the first key that the metadata lacks altogether, or "".
func FirstMissing(keys []string, metadata map[string]string) string {
	for _, key := range keys {
		if _, isThere := metadata[key]; !isThere {
			return key
		}
	}
	return ""
}

// Member returns a string of the body, or "".
func (c *Call) Member(name string) (text string) {
	raw := c.Body[name]
	if len(raw) >= 2 && raw[0] == '"' && bytes.IndexByte(raw, '\\') < 0 && utf8.Valid(raw) { // needs no decoder
		return string(raw[1 : len(raw)-1])
	}
	_ = json.Unmarshal(raw, &text)
	return text
}

func (c *Call) Payload() json.RawMessage {
	if payload := c.Body["payload"]; payload != nil {
		return payload
	}
	return json.RawMessage("null")
}

// WithoutPayload returns the body for the database. An undo that must find its step also names that.
func (c *Call) WithoutPayload() string {
	c.encodeOnce.Do(func() { c.withoutPayload = c.encode(Cause{}) }) // another prepare may be recording this one
	return c.withoutPayload
}

// WithRefusal is WithoutPayload with the code and the details of a refusal.
func (c *Call) WithRefusal(cause Cause) string {
	if cause.Code == "" && cause.Details == "" {
		return c.WithoutPayload()
	}
	return c.encode(cause)
}

func (c *Call) encode(cause Cause) string {
	body := maps.Clone(c.Body)
	delete(body, "payload")
	if cause.Code != "" {
		body["code"] = json.RawMessage(shared.MustJSON(cause.Code))
	}
	if cause.Details != "" {
		body["details"] = json.RawMessage(shared.MustJSON(cause.Details))
	}
	if order := c.Undo(); order != nil && body["step_age"] != nil {
		body["undoes"] = json.RawMessage(shared.MustJSON(order.Branch))
	}
	return shared.MustJSON(body)
}

// WithUse adds the use of the claim to the answer for fresh work.
func (c *Call) WithUse(answer, state string) string {
	if c.Claim.Use == "" {
		return answer
	}
	return answer[:len(answer)-1] + `, "use": ` + shared.MustJSON(c.Claim.Use) + `, "state": "` + state + `"}`
}

func (c *Call) WorkDigest() *string { return shared.NilIfEmpty(c.Header.Get("Concordat-Work")) }

func (c *Call) Capability() *string {
	if c.Body["capability"] != nil {
		return shared.NilIfEmpty(c.Member("capability"))
	}
	return shared.NilIfEmpty(c.Header.Get("Concordat-Capability"))
}

// HasInvalidBallot is true for a promise or an accept that lacks a member, or has one out of range.
func (c *Call) HasInvalidBallot() bool {
	if c.Operation != "promise" && c.Operation != "accept" {
		return false
	}
	var ballot struct {
		Round    *uint32
		Proposer *uint16
	}
	return json.Unmarshal(c.Body["ballot"], &ballot) != nil || ballot.Round == nil || ballot.Proposer == nil ||
		c.Operation == "accept" && shared.OperationFor[c.Member("value")] == ""
}

// undoOrder is the payload of a call that undoes a step.
type undoOrder struct {
	Compensates     *string
	Branch          int
	Payload, Result json.RawMessage
}

// Undo returns nil unless the call undoes a step.
func (c *Call) Undo() *undoOrder {
	var order undoOrder
	if c.Operation != shared.CommitOnePhase || c.Branch < firstUndoBranch ||
		json.Unmarshal(c.Payload(), &order) != nil || order.Compensates == nil {
		return nil
	}
	return &order
}

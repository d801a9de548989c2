package client

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

func HasState(d *Document) bool { return d.State != "" || HasOutcome(d) }

func HasOutcome(d *Document) bool {
	return d.Outcome == shared.Committed || d.Outcome == shared.Aborted
}

// Document has the members of a coordinator's transaction, step or problem on which the client acts.
type Document struct {
	State, Outcome, Reason, Detail string
	CreatedAt                      string `json:"created_at"`
	Conflict                       bool
	Details                        json.RawMessage // of a refusal
	RefusalCode                    string          `json:"refusal_code"`
	DetailsExpired                 bool            `json:"details_expired"`
	Branches                       []struct {
		Branch int
		Step   string
		Result json.RawMessage
	}

	// The members of a step.
	Branch    int
	Phase     string
	LastError string `json:"last_error"`
	Result    json.RawMessage
	Prepare   *struct{ Database, Prefer, Body string } // of a joined step whose part carries its vote
	Part      *OpenPart

	Code, Effect string
	Retryable    bool

	Text       json.RawMessage `json:"-"`
	HTTPStatus int             `json:"-"`
}

// OpenPart is the leader's view of a part that stays open.
type OpenPart struct {
	RemainingMS int64 `json:"remaining_ms"`
	Count       int   // of its requests, as the caller has seen them; 0 until the caller's work has ended
}

// IsRejection is true if the coordinators will not carry the request out, however often it is repeated.
func (d *Document) IsRejection() bool {
	return d.HTTPStatus >= 400 && shared.IsRefusal(d.HTTPStatus) && d.HTTPStatus != http.StatusTooEarly
}

// Rejection describes a problem document.
func (d *Document) Rejection() string {
	return cmp.Or(d.Detail, d.Code, "the status is "+strconv.Itoa(d.HTTPStatus))
}

func (d *Document) IsComplete() bool { return d.State == shared.Committed || d.State == shared.Aborted }

func (d *Document) AbortReason() string {
	if d.Detail != "" || d.Outcome != shared.Aborted {
		return d.Detail
	}
	return d.Reason
}

func (d *Document) Results() map[string]json.RawMessage {
	results := map[string]json.RawMessage{}
	for _, branch := range d.Branches {
		if branch.Step != "" && branch.Result != nil {
			results[branch.Step] = branch.Result
		}
	}
	return results
}

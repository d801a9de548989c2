package concordat

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	longestPause    = 2 * time.Second
	shortestAttempt = time.Second     // a request that has less time would only make the outcome unknown
	longestAttempt  = 7 * time.Second // a node that is silent for longer is given up for the next one
	prefer          = "wait=2"        // a node that works answers 202 after this time
)

// What errors.Is finds in an error of Submit.
var (
	// nothing has happened anywhere, or is undone
	ErrAborted = errors.New("aborted")
	// it may have been committed, or may still be: submit the same again, with the same xid
	ErrOutcomeUnknown = errors.New("unknown")
	// no coordinator could be reached, or the submission is wrong
	ErrNotBegun = errors.New("not begun")
)

// TransactionError is the error of Submit. An abort is one, so that nobody takes it for a success.
type TransactionError struct {
	XID, Reason string
	kind        error
	isConflict  bool
}

func (e *TransactionError) Error() string { return e.kind.Error() + ": " + e.Reason }
func (e *TransactionError) Unwrap() error { return e.kind }

// IsConflict says of an abort that another transaction was in the way: the same work may succeed under a new xid.
func (e *TransactionError) IsConflict() bool { return e.isConflict }

// Submission of a transaction: branches take effect together, or steps one after the other. The members are those of
// the API.
type Submission struct {
	Branches []Branch          `json:"branches,omitempty"`
	Steps    []SagaStep        `json:"steps,omitempty"`
	Locks    []Lock            `json:"locks,omitempty"`
	Protocol string            `json:"protocol,omitempty"`
	Timeout  Duration          `json:"timeout,omitempty"`
	WaitFor  string            `json:"wait_for,omitempty"` // with "begun" the result says nothing about the outcome
	Metadata map[string]string `json:"metadata,omitempty"`
}

// Branch is one participant's share.
type Branch struct {
	Participant string   `json:"participant"`
	Payload     any      `json:"payload"`
	Timeout     Duration `json:"timeout,omitempty"`
}

// SagaStep is a step of a saga. Its function in the participant is a Step or Work.
type SagaStep struct {
	Name        string `json:"name"`
	Participant string `json:"participant"`
	Payload     any    `json:"payload"`
	// Compensation or NothingToUndo, for each step before the pivot
	Compensation any `json:"compensation,omitempty"`
	// nil: the step before; empty: none
	After []string `json:"after,omitzero"`
	Uses  []string `json:"uses,omitempty"`
	Pivot bool     `json:"pivot,omitempty"`
	Hold  bool     `json:"hold,omitempty"`
	// from the end of the steps before it
	Delay   Duration `json:"delay,omitempty"`
	Timeout Duration `json:"timeout,omitempty"`
}

// Compensation is how a step is undone. What is absent is the step's own.
type Compensation struct {
	Participant string   `json:"participant,omitempty"`
	Payload     any      `json:"payload,omitempty"`
	Timeout     Duration `json:"timeout,omitempty"`
}

// NothingToUndo is the compensation of steps that change nothing.
var NothingToUndo = json.RawMessage("null")

// Lock that the transaction holds.
type Lock struct {
	Name  string `json:"name"`
	Mode  string `json:"mode,omitempty"`
	Slots int    `json:"slots,omitempty"`
	Token int64  `json:"token,omitempty"`
}

// Duration in a submission: Duration(5 * time.Second).
type Duration time.Duration

// MarshalText writes it as the API reads it.
func (d Duration) MarshalText() ([]byte, error) {
	return []byte(strconv.FormatInt(time.Duration(d).Milliseconds(), 10) + "ms"), nil
}

// Committed is what Submit returns.
type Committed struct {
	XID     string
	Results map[string]json.RawMessage // of a saga's steps, by their names
	Answer  json.RawMessage            // the whole of it
}

// ClientOptions have defaults that serve.
type ClientOptions struct {
	Token    string        // for coordinators with an access file
	TLS      *tls.Config   // towards coordinators behind https://
	Deadline time.Duration // how long a call may take at most, beyond the timeout of a saga: 30 s
}

// Client starts transactions. Any goroutine may use it.
type Client struct {
	coordinators []string
	options      ClientOptions
	calls        calls
	first        atomic.Int64 // the node that answered last
}

// NewClient takes the base URLs of all nodes, separated by commas.
func NewClient(coordinators string, options ClientOptions) *Client {
	if options.Deadline == 0 {
		options.Deadline = 30 * time.Second
	}
	return &Client{coordinators: urlsOf(coordinators), options: options, calls: newCalls(options.TLS)}
}

// Submit begins a transaction and waits for its outcome. The xid is yours, `[A-Za-z0-9._-]{1,64}`: however often the
// same submission is repeated under it, and by whom, it is carried out once. The error is a *TransactionError, unless
// the submission is no JSON.
func (c *Client) Submit(ctx context.Context, xid string, submission Submission) (*Committed, error) {
	if len(c.coordinators) == 0 {
		return nil, &TransactionError{XID: xid, Reason: "the client has no URL of a coordinator", kind: ErrNotBegun}
	}
	longest := c.options.Deadline
	if submission.Steps != nil {
		longest += time.Duration(submission.Timeout)
		if submission.Protocol == "" {
			submission.Protocol = "saga"
		}
	}
	body, err := json.Marshal(submission)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, longest)
	defer cancel()
	end, _ := ctx.Deadline()
	lastStart := end.Add(-min(shortestAttempt, time.Until(end)/4))
	failed := &TransactionError{XID: xid, kind: ErrNotBegun}
	for first, failures := int(c.first.Load()), 0; ctx.Err() == nil && time.Now().Before(lastStart); {
		said := c.attempt(ctx, (first+failures)%len(c.coordinators), xid, body)
		told := reply{Retryable: said.status == 0 || said.status >= 500}
		said.told(&told)
		if told.Outcome == "committed" || said.isTaken() && submission.WaitFor == "begun" {
			return &Committed{xid, told.results(), said.body}, nil
		}
		if said.status != 0 || failed.Reason == "" { // the end of the time is no reason, where there was another one
			failed.Reason = told.reason(said)
		}
		if told.Outcome == "aborted" {
			failed.kind, failed.isConflict = ErrAborted, told.isConflict()
			return nil, failed
		}
		if said.isTaken() || said.isSent && told.Effect != "none" {
			failed.kind = ErrOutcomeUnknown
		}
		if said.isTaken() {
			continue
		} else if !told.Retryable {
			break
		}
		if failures++; failures%len(c.coordinators) == 0 {
			rest(ctx, failures/len(c.coordinators))
		}
	}
	if failed.Reason == "" {
		failed.Reason = "there was no time"
	}
	return nil, failed
}

// attempt sends the submission to one node.
func (c *Client) attempt(ctx context.Context, node int, xid string, body []byte) heard {
	ctx, cancel := context.WithTimeout(ctx, longestAttempt)
	defer cancel()
	headers := bearer(c.options.Token)
	headers["Prefer"] = prefer
	said := c.calls.ask(ctx, "PUT", c.coordinators[node]+"/v1/transactions/"+url.PathEscape(xid), headers, body)
	if said.isTaken() {
		c.first.Store(int64(node))
	}
	return said
}

// reply has the members of an answer that decide what comes next.
type reply struct {
	Outcome, Detail, Effect string
	DecisionReason          string `json:"reason"`
	Conflict                *bool
	Retryable               bool
	Branches                []struct {
		Step   string
		Result json.RawMessage
	}
}

func (r reply) reason(said heard) string {
	switch {
	case r.Detail != "":
		return r.Detail
	case said.isTaken():
		return undecided
	}
	return said.why
}

func (r reply) isConflict() bool {
	if r.Conflict != nil {
		return *r.Conflict
	}
	// Nodes before 0.5.0 say it only in the detail, directly after the participant's name.
	_, refusal, _ := strings.Cut(r.Detail, ": ")
	return r.DecisionReason == "participant_refused" && strings.HasPrefix(refusal, "retryable: ")
}

func (r reply) results() map[string]json.RawMessage {
	results := map[string]json.RawMessage{}
	for _, branch := range r.Branches {
		if branch.Step != "" && branch.Result != nil {
			results[branch.Step] = branch.Result
		}
	}
	return results
}

// rest comes when all coordinators have been asked, longer each time.
func rest(ctx context.Context, rounds int) {
	longest := min(longestPause, 50*time.Millisecond<<min(rounds, 10))
	select {
	case <-time.After(rand.N(longest)):
	case <-ctx.Done():
	}
}

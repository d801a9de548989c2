package main

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
)

var kinds = map[error]string{
	concordat.ErrAborted:          "aborted",
	concordat.ErrOutcomeUnknown:   "unknown",
	concordat.ErrNotBegun:         "not_begun",
	concordat.ErrNotFound:         "not_found",
	concordat.ErrAlreadyCommitted: "committed",
	concordat.ErrSagaStopped:      "stopped",
}

// outcome describes the end of a transaction that ran as a function.
func outcome(xid string, value any, err error) any {
	if err != nil {
		return map[string]any{"result": cmp.Or(kinds[errors.Unwrap(err)], "failed"), "xid": xid, "error": err.Error()}
	}
	return map[string]any{"result": "committed", "xid": xid, "value": value}
}

type clientCall struct {
	concordat.Submission
	Coordinators []string
	DeadlineMS   int  `json:"deadline_ms"`
	Retries      int  `json:"conflict_retries"`
	Reserves     bool `json:"reserve_retry_xids"`
	Method, XID  string
}

func milliseconds(count int) time.Duration { return time.Duration(count) * time.Millisecond }

func newClient(coordinators []string, deadlineMS int) *concordat.Client {
	options := concordat.ClientOptions{Deadline: milliseconds(deadlineMS)}
	return concordat.NewClient(strings.Join(coordinators, ","), options)
}

func callClient(ctx context.Context, call clientCall) (any, error) {
	options := concordat.ClientOptions{Deadline: milliseconds(call.DeadlineMS), ReserveRetryXIDs: call.Reserves}
	result, err := call.perform(ctx, concordat.NewClient(strings.Join(call.Coordinators, ","), options))
	var failure *concordat.TransactionError
	if !errors.As(err, &failure) {
		return result, err
	}
	kind := kinds[errors.Unwrap(err)]
	if errors.Is(err, concordat.ErrConflict) {
		kind = "conflict"
	}
	return map[string]any{
		"result": kind, "xid": failure.XID, "error": failure.Reason, "code": failure.Code, "details": failure.Details,
	}, nil
}

func (c clientCall) perform(ctx context.Context, client *concordat.Client) (any, error) {
	c.ConflictRetries = c.Retries
	switch c.Method {
	case "abort":
		return map[string]any{"result": "aborted"}, client.Abort(ctx, c.XID)
	case "status":
		status, err := client.Status(ctx, c.XID)
		if err != nil {
			return nil, err
		}
		return map[string]any{"result": cmp.Or(status.Outcome, "undecided"), "completed": status.Completed}, nil
	case "start":
		handle, err := client.Start(ctx, c.XID, c.Submission)
		if err != nil {
			return nil, err
		}
		return c.describe(handle.Result(ctx))
	}
	return c.describe(client.Submit(ctx, c.XID, c.Submission))
}

func (c clientCall) describe(done *concordat.Committed, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	result := "committed"
	if done.Undecided {
		result = "undecided"
	}
	ofBranches := make([][]any, len(c.Branches))
	for number := range c.Branches {
		var value any
		if ofBranches[number] = []any{}; done.ResultOf(number, &value) == nil {
			ofBranches[number] = []any{value}
		}
	}
	return map[string]any{
		"result": result, "xid": done.XID, "completed": done.Completed, "results": done.Results,
		"branch_results": ofBranches,
	}, nil
}

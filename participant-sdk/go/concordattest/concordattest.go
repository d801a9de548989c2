// Package concordattest plays the coordinator in the process of a test. The work runs in the service's own database.
// Tests of functions begin with [New], and tests of joined transactions with [NewGroup].
package concordattest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"

	concordat "example.org/concordat.git/participant-sdk/go"
)

const (
	firstUndoBranch = 32768
	xidPrefix       = "test-"
)

// Service is a *concordat.Participants.
type Service interface {
	CarryOut(ctx context.Context, operation, xid string, branch int, body any) (json.RawMessage, error)
}

// target is one participant of a service in one transaction.
type target struct {
	service          Service
	xid, participant string
	header           http.Header
	metadata         map[string]string
	role             string
}

func (c *Coordinator) newTarget(participant string) target {
	t := target{c.service, xidPrefix + rand.Text(), participant, http.Header{}, maps.Clone(c.Metadata), c.Role}
	maps.Copy(t.header, c.Header)
	return t
}

// Branch is a prepared branch. Its rows are locked until Commit or Abort.
type Branch struct {
	XID     string
	target  target
	isEnded bool
}

// Step is a step of a saga that is done.
type Step struct {
	XID     string
	Result  json.RawMessage
	target  target
	payload any
}

// Prepare runs the function of a participant, and prepares its work. If the function refuses, the error equals
// its refusal. The caller must end the branch. [Coordinator.Prepare] also does that after a failed test.
func Prepare(ctx context.Context, service Service, participant string, payload any) (*Branch, error) {
	return (&Coordinator{service: service}).newTarget(participant).prepare(ctx, payload)
}

func (t target) prepare(ctx context.Context, payload any) (*Branch, error) {
	_, err := t.call(ctx, "prepare", 0, payload)
	return &Branch{XID: t.xid, target: t}, err
}

// Commit makes the work visible, and waits for the hooks. It fails if the branch is aborted.
func (b *Branch) Commit(ctx context.Context) error { return b.end(ctx, "commit") }

// Abort rolls the work back, and waits for the hooks. It fails if the branch is committed.
func (b *Branch) Abort(ctx context.Context) error { return b.end(ctx, "abort") }

func (b *Branch) end(ctx context.Context, operation string) error {
	_, err := b.target.call(ctx, operation, 0, nil)
	b.isEnded = b.isEnded || err == nil
	return err
}

// Do runs the function of a participant as a step of a saga, and commits its work. If the function refuses, the error
// equals its refusal.
func Do(ctx context.Context, service Service, participant string, payload any) (*Step, error) {
	return (&Coordinator{service: service}).newTarget(participant).do(ctx, payload)
}

func (t target) do(ctx context.Context, payload any) (*Step, error) {
	t.header.Set("Concordat-Results", "1")
	result, err := t.call(ctx, "commit-one-phase", 0, payload)
	return &Step{t.xid, result, t, payload}, err
}

// Undo runs the undo of the step with the step's payload and result. Its errors are those of [Do].
func (s *Step) Undo(ctx context.Context) error {
	order := map[string]any{"compensates": "step", "branch": 0, "payload": s.payload, "result": s.Result}
	_, err := s.target.call(ctx, "commit-one-phase", firstUndoBranch, order)
	return err
}

// call sends an operation as a coordinator does, and returns the result of a step.
func (t target) call(ctx context.Context, operation string, branch int, payload any) (json.RawMessage, error) {
	text, err := t.service.CarryOut(ctx, operation, t.xid, branch, map[string]any{
		"operation": operation, "epoch": 1, "participant": t.participant, "payload": payload, "headers": t.header,
		"participants": []any{}, "coordinators": []any{}, "metadata": t.metadata, "role": t.role,
	})
	if err != nil {
		return nil, err
	}
	var answer struct {
		Status                      int
		Vote, Outcome, Reason, Code string
		Result, Details             json.RawMessage
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return nil, err
	}
	if answer.Vote == "no" || answer.Outcome == "aborted" && operation != "abort" {
		return nil, concordat.RefusalError{Reason: answer.Reason, Code: answer.Code, Details: string(answer.Details)}
	}
	if answer.Status != http.StatusOK {
		return nil, fmt.Errorf("%d: %s", answer.Status, answer.Reason)
	}
	return answer.Result, nil
}

// Package concordattest plays the coordinator in a test of a service, in process. The work runs in the service's own
// database.
package concordattest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"

	concordat "example.org/concordat.git/participant-sdk/go"
)

const firstUndoBranch = 32768

// Service is a *concordat.Participants.
type Service interface {
	CarryOut(ctx context.Context, operation, xid string, branch int, body any) (json.RawMessage, error)
}

// Branch is prepared: its rows are locked until Commit or Abort.
type Branch struct {
	XID     string
	service Service
}

// Step is done, with its result.
type Step struct {
	XID         string
	Result      json.RawMessage
	service     Service
	participant string
	payload     any
}

// Prepare does the work of a participant and votes. The error of work that refuses is concordat.Refuse(reason).
func Prepare(ctx context.Context, service Service, participant string, payload any) (*Branch, error) {
	branch := &Branch{"test-" + rand.Text(), service}
	_, err := carryOut(ctx, service, "prepare", branch.XID, 0, map[string]any{"participant": participant, "payload": payload})
	return branch, err
}

// Commit makes the work visible.
func (b *Branch) Commit(ctx context.Context) error {
	_, err := carryOut(ctx, b.service, "commit", b.XID, 0, map[string]any{})
	return err
}

// Abort leaves nothing behind.
func (b *Branch) Abort(ctx context.Context) error {
	_, err := carryOut(ctx, b.service, "abort", b.XID, 0, map[string]any{})
	return err
}

// Do carries out a step of a saga. The error of work that refuses is concordat.Refuse(reason).
func Do(ctx context.Context, service Service, participant string, payload any) (*Step, error) {
	step := &Step{XID: "test-" + rand.Text(), service: service, participant: participant, payload: payload}
	result, err := carryOut(ctx, service, "commit-one-phase", step.XID, 0, map[string]any{"participant": participant, "payload": payload})
	step.Result = result
	return step, err
}

// Undo takes the step back, with its own payload.
func (s *Step) Undo(ctx context.Context) error {
	order := map[string]any{"compensates": "step", "branch": 0, "payload": s.payload, "result": s.Result}
	_, err := carryOut(ctx, s.service, "commit-one-phase", s.XID, firstUndoBranch, map[string]any{"participant": s.participant, "payload": order})
	return err
}

// carryOut adds what each call has. Without peers and coordinators, recovery asks nobody.
func carryOut(ctx context.Context, service Service, operation, xid string, branch int, body map[string]any) (json.RawMessage, error) {
	body["operation"], body["epoch"], body["participants"], body["coordinators"] = operation, 1, []any{}, []any{}
	answer, err := service.CarryOut(ctx, operation, xid, branch, body)
	if err != nil {
		return nil, err
	}
	var said struct {
		Status                int
		Vote, Outcome, Reason string
		Result                json.RawMessage
	}
	if err := json.Unmarshal(answer, &said); err != nil {
		return nil, err
	}
	if said.Vote == "no" || said.Outcome == "aborted" && operation != "abort" {
		return nil, concordat.Refuse(said.Reason)
	}
	if said.Status != 200 {
		return nil, fmt.Errorf("%d: %s", said.Status, said.Reason)
	}
	return said.Result, nil
}

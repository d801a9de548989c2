package client

import (
	"context"
	"net/http"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// This file has the requests of an interactive saga. A joined transaction is such a saga.

const (
	CompletionWait = 3 * time.Second
	maxReasonBytes = 1024
)

// SendStep adds a step unless the saga has it. It returns the step, or a rejection.
func (c *Nodes) SendStep(
	ctx context.Context, xid string, step []byte, wait time.Duration, prefer string,
) (*Document, error) {
	exchange := c.NewExchange(http.MethodPost, xid, "/steps", step)
	exchange.Wait, exchange.Prefer = wait, prefer
	return exchange.Fetch(ctx, func(found *Document) bool { return found.Phase != "" })
}

// AwaitStep repeats SendStep while the step is under way. The saga's timeout ends that.
func (c *Nodes) AwaitStep(ctx context.Context, xid string, step []byte, prefer string) (*Document, error) {
	for {
		found, err := c.SendStep(ctx, xid, step, usualWait, prefer)
		if err != nil || found.HTTPStatus != http.StatusAccepted {
			return found, err
		}
		shared.Backoff(ctx, 0)
	}
}

// PollStep is SendStep for the owner of an open part. It leaves a silent node before a new leader gives the part up.
func (c *Nodes) PollStep(ctx context.Context, xid string, step []byte, prefer string) (*Document, error) {
	exchange := c.NewExchange(http.MethodPost, xid, "/steps", step)
	exchange.Prefer, exchange.Attempt = prefer, 2*usualWait
	return exchange.Fetch(ctx, func(found *Document) bool { return found.Phase != "" })
}

// CommitSaga returns the decided transaction, or a rejection. The counts are those of open parts.
func (c *Nodes) CommitSaga(ctx context.Context, xid string, steps []string, counts map[string]int) (*Document, error) {
	body := map[string]any{"steps": append([]string{}, steps...)}
	if len(counts) > 0 {
		body["counts"] = counts
	}
	return c.decide(ctx, xid, shared.Commit, body)
}

// AbortSaga returns the decided transaction, or a rejection.
func (c *Nodes) AbortSaga(ctx context.Context, xid, reason string) (*Document, error) {
	body := map[string]any{}
	if reason = shared.Shortened(reason, maxReasonBytes); reason != "" {
		body["reason"] = reason
	}
	return c.decide(ctx, xid, shared.Abort, body)
}

func (c *Nodes) decide(ctx context.Context, xid, operation string, body map[string]any) (*Document, error) {
	body["wait_for"] = "completion"
	exchange := c.NewExchange(http.MethodPost, xid, "/"+operation, []byte(shared.MustJSON(body)))
	exchange.Wait = CompletionWait
	return exchange.Fetch(ctx, HasOutcome)
}

package main

import (
	"context"
	"encoding/json"
	"errors"

	concordat "example.org/concordat.git/participant-sdk/go"
)

type sagaRequest struct {
	Coordinators []string
	DeadlineMS   int `json:"deadline_ms"`
	TimeoutMS    int `json:"timeout_ms"`
	XID          string
	Do           []action
}

func runSaga(ctx context.Context, body sagaRequest) (any, error) {
	client, results := newClient(body.Coordinators, body.DeadlineMS), make([]any, len(body.Do))
	options := concordat.TransactionOptions{Timeout: milliseconds(body.TimeoutMS)}
	err := client.Saga(ctx, body.XID, options, func(ctx context.Context, saga *concordat.Saga) error {
		for i, one := range body.Do {
			if err := performInSaga(ctx, saga, one, &results[i]); err != nil {
				return err
			}
		}
		return nil
	})
	return outcome(body.XID, results, err), nil
}

func performInSaga(ctx context.Context, saga *concordat.Saga, a action, result *any) error {
	switch a[0] {
	case "step":
		return saga.Step(ctx, a[1].(string), a[2], concordat.Compensation{}, result)
	case "named":
		return saga.NamedStep(ctx, a[1].(string), "peer", a[1], concordat.Compensation{}, result)
	case "hold":
		return saga.Hold(ctx, a[1].(string), a[2])
	case "hold-result":
		return saga.HoldResult(ctx, a[1].(string), a[2], result)
	case "code-of":
		err := performInSaga(ctx, saga, a[1].([]any), result)
		if refusal, isRefusal := errors.AsType[concordat.RefusalError](err); isRefusal {
			*result, err = []any{refusal.Code, json.RawMessage(refusal.Details)}, nil
		}
		return err
	case "or":
		if err := performInSaga(ctx, saga, a[1].([]any), result); !errors.Is(err, concordat.ErrRefused) {
			return err
		}
		return performInSaga(ctx, saga, a[2].([]any), result)
	case "swallow":
		_ = performInSaga(ctx, saga, a[1].([]any), result)
		return nil
	case "refuse":
		return concordat.Refuse("as the scene says")
	}
	return errors.New("as the scene says")
}

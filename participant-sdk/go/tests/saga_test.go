package tests

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
)

var (
	opened      = answer{201, `{"state": "active"}`}
	stepDone    = answer{200, `{"phase": "done", "result": {"seat": "12A"}}`}
	stepRefused = answer{200, `{"phase": "refused", "last_error": "sold out"}`}
)

func TestASagaDecodesResultsAndCommitsTheStepsThatAreDone(t *testing.T) {
	url, sent := coordinator(t, opened, stepRefused, stepDone, stepDone, done)
	ctx, client := t.Context(), concordat.NewClient(url, concordat.ClientOptions{})
	var flight struct{ Seat string }
	options := concordat.TransactionOptions{Timeout: 5 * time.Minute}
	err := client.Saga(ctx, "trip-17", options, func(ctx context.Context, saga *concordat.Saga) error {
		err := saga.Step(ctx, "flights", "day", concordat.Compensation{}, &flight)
		if errors.Is(err, concordat.ErrRefused) {
			err = saga.Step(ctx, "flights", "night", concordat.Compensation{}, &flight)
		}
		if err != nil {
			return err
		}
		return saga.Hold(ctx, "meals", flight.Seat)
	})
	must(t, err)
	equal(t, (*sent)[3:], []string{
		`POST /v1/transactions/trip-17/steps {"name":"3","participant":"meals","payload":"12A","hold":true}`,
		`POST /v1/transactions/trip-17/commit {"steps":["2","3"],"wait_for":"completion"}`,
	})
}

// stalledPayload keeps its step under way until the test ends.
type stalledPayload struct {
	t       *testing.T
	reached chan struct{}
}

func (p stalledPayload) MarshalJSON() ([]byte, error) {
	close(p.reached)
	<-p.t.Context().Done()
	return nil, errOwn
}

func TestAnIgnoredMistakeStopsASaga(t *testing.T) {
	ctx, none := t.Context(), concordat.NothingToUndo
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	for reason, mistake := range map[string]func(*concordat.Saga){
		"no compensation":   func(saga *concordat.Saga) { _ = saga.Step(ctx, "flights", 1, nil, nil) },
		"cannot be encoded": func(saga *concordat.Saga) { _ = saga.Hold(ctx, "flights", cancel) },
		"cannot be decoded": func(saga *concordat.Saga) { _ = saga.Step(ctx, "flights", 1, none, new(int)) },
		"context canceled":  func(saga *concordat.Saga) { _ = saga.Hold(cancelled, "flights", 1) },
		"still under way": func(saga *concordat.Saga) {
			payload := stalledPayload{t, make(chan struct{})}
			go saga.Hold(ctx, "flights", payload)
			<-payload.reached
		},
	} {
		url, sent := coordinator(t, opened, stepDone, done)
		run := func(_ context.Context, saga *concordat.Saga) error { mistake(saga); return nil }
		err := concordat.NewClient(url, concordat.ClientOptions{}).Saga(ctx, "x", defaults, run)
		contains(t, err, reason)
		equal(t, errors.Is(err, concordat.ErrSagaStopped), true)
		equal(t, strings.Contains(strings.Join(*sent, " "), "/commit"), false)
	}
}

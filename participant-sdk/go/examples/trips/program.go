package main

// This file does not depend on trips. Copy it for a program of your own.

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
)

const (
	innerSuffix    = ".steps"
	maxXIDBytes    = 64 - len(innerSuffix)
	maxResultBytes = 16 << 10
	maxCallBytes   = 1 << 20
	longestCall    = 5 * time.Second // the coordinators wait for 10 s
	shortestRetry  = 200 * time.Millisecond
	longestRetry   = time.Minute
)

// Program is a participant without a database. The only step of an outer saga calls it until it answers with an
// outcome. Each call runs the function in an inner saga, which records its steps.
type Program[Input, Result any] struct {
	// Name is the name under which the participant is registered.
	Name string
	// Function must take the same steps for the same input and results.
	Function func(context.Context, *concordat.Saga, Input) (Result, error)
	// Client runs both sagas.
	Client *concordat.Client
	// SecretFile is as in concordat.Options. A program does not register itself, so without it every call is rejected.
	SecretFile string
}

// invocation is the payload of the outer step.
type invocation[Input any] struct {
	Timeout  string            `json:"timeout"`
	Metadata map[string]string `json:"metadata,omitempty"`
	Input    Input             `json:"input"`
}

// Run submits the outer saga and waits for the function's result. Its errors are those of concordat.Client.Submit.
func (p Program[Input, Result]) Run(
	ctx context.Context, xid string, input Input, options concordat.TransactionOptions,
) (result Result, err error) {
	if len(xid) > maxXIDBytes || strings.HasSuffix(xid, innerSuffix) {
		return result, fmt.Errorf("%w: choose an xid of up to %d characters that does not end with %s",
			concordat.ErrNotBegun, maxXIDBytes, innerSuffix)
	}
	// Only a pivot is never given up without an answer. So both sagas have the same outcome.
	step := concordat.SagaStep{Name: "run", Participant: p.Name, Pivot: true}
	step.Payload = invocation[Input]{options.Timeout.String(), options.Metadata, input}
	done, err := p.Client.Submit(ctx, xid, concordat.Submission{
		Steps: []concordat.SagaStep{step}, Timeout: concordat.Duration(options.Timeout), Metadata: options.Metadata,
	})
	if err == nil && done.Results[step.Name] != nil {
		err = json.Unmarshal(done.Results[step.Name], &result)
	}
	return result, err
}

// waitError ends a run that cannot go on yet.
type waitError struct{ until time.Time }

func (e waitError) Error() string { return "the program waits until " + e.until.Format(time.RFC3339) }

// WaitUntil returns nil once the moment has passed. Before that, the function must return the error, and runs again
// later. Compute the moment from Saga.Started, the input or a result.
func WaitUntil(moment time.Time) error {
	if time.Now().Before(moment) {
		return waitError{moment}
	}
	return nil
}

// answer is the body of a response to the coordinators.
type answer struct {
	Status       int             `json:"status"`
	Outcome      string          `json:"outcome,omitempty"`
	Result       json.RawMessage `json:"result,omitempty"`
	Reason       string          `json:"reason,omitempty"`
	RetryAfterMS int64           `json:"retry_after_ms,omitempty"`
}

// ServeHTTP answers the coordinators. Its route must end with /v1/branches/{xid}/{branch}/{operation}.
func (p Program[_, _]) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	request.Body = http.MaxBytesReader(response, request.Body, maxCallBytes)
	answer := p.serve(request)
	response.Header().Set("Content-Type", "application/json")
	response.WriteHeader(answer.Status)
	_ = json.NewEncoder(response).Encode(answer)
}

func (p Program[_, _]) serve(request *http.Request) answer {
	var call struct{ Payload json.RawMessage }
	xid, operation := request.PathValue("xid"), request.PathValue("operation")
	isSeal, isResult := operation == "seal", strings.HasSuffix(xid, innerSuffix)
	switch {
	case !p.isFromCoordinator(request):
		return answer{Status: http.StatusUnauthorized, Reason: "the secret is missing or wrong"}
	case !isSeal && operation != "commit-one-phase", json.NewDecoder(request.Body).Decode(&call) != nil:
		return answer{Status: http.StatusBadRequest, Reason: "a program serves only steps of sagas"}
	case isResult && isSeal:
		return answer{Status: http.StatusOK, Outcome: "aborted"}
	case isResult: // the last step of the inner saga puts the function's result into the log
		return answer{Status: http.StatusOK, Outcome: "committed", Result: call.Payload}
	case len(xid) > maxXIDBytes:
		return answer{Status: http.StatusOK, Outcome: "aborted", Reason: "the xid is too long for a program"}
	}
	ctx, cancel := context.WithTimeout(request.Context(), longestCall)
	defer cancel()
	return p.advance(ctx, xid+innerSuffix, isSeal, call.Payload)
}

func (p Program[_, _]) isFromCoordinator(request *http.Request) bool {
	secrets, err := os.ReadFile(p.SecretFile)
	return err == nil && slices.ContainsFunc(strings.Fields(string(secrets)), func(secret string) bool {
		return subtle.ConstantTimeCompare([]byte("Bearer "+secret), []byte(request.Header.Get("Authorization"))) == 1
	})
}

// advance takes the inner saga as far as it can go now. Only the saga's record gives an outcome.
func (p Program[_, _]) advance(ctx context.Context, xid string, isSeal bool, payload json.RawMessage) answer {
	inner, stop := p.read(ctx, xid)
	switch isNew := errors.Is(stop, concordat.ErrNotFound); {
	case inner.Outcome != "", stop != nil && !isNew:
		return inner.answer(stop)
	case isSeal && isNew: // opens the saga too, so that no late call can
		stop = p.Client.Saga(ctx, xid, concordat.TransactionOptions{}, func(context.Context, *concordat.Saga) error {
			return concordat.Refuse("the program was aborted before its first run")
		})
	case isSeal:
		stop = p.Client.Abort(ctx, xid)
	case inner.stepUnderWay() != nil:
		return inner.answer(inner.stepUnderWay())
	default:
		stop = p.runOnce(ctx, xid, payload)
	}
	if after, err := p.read(ctx, xid); err == nil {
		inner = after
	}
	return inner.answer(stop)
}

// runOnce returns an error that clients may read. The function's own errors and panics go only into the log.
func (p Program[_, _]) runOnce(ctx context.Context, xid string, payload json.RawMessage) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %v\n%s", value, debug.Stack())
		}
		if failure := (*concordat.TransactionError)(nil); errors.As(err, &failure) {
			err = failure
		} else if err != nil && !errors.As(err, new(waitError)) {
			slog.Error("the program has failed", "xid", xid, "error", err)
			err = errors.New("the program has failed: see its log")
		}
	}()
	return p.invoke(ctx, xid, payload)
}

func (p Program[Input, _]) invoke(ctx context.Context, xid string, payload json.RawMessage) error {
	var call invocation[Input]
	if err := json.Unmarshal(payload, &call); err != nil {
		return err
	}
	timeout, err := time.ParseDuration(call.Timeout)
	if err != nil {
		return err
	}
	options := concordat.TransactionOptions{Timeout: timeout, Metadata: call.Metadata}
	return p.Client.Saga(ctx, xid, options, func(ctx context.Context, saga *concordat.Saga) error {
		result, err := p.Function(ctx, saga, call.Input)
		if err != nil {
			return err
		}
		if text, _ := json.Marshal(result); len(text) > maxResultBytes {
			return errors.New("the result has more than 16 KiB")
		}
		return saga.Step(ctx, p.Name, result, concordat.NothingToUndo, nil)
	})
}

// record is the inner saga as the coordinators have it.
type record struct {
	Outcome, Reason string
	CreatedAt       time.Time `json:"created_at"`
	Branches        []struct {
		Step, Participant, Phase string
		Result                   json.RawMessage
	}
}

func (p Program[_, _]) read(ctx context.Context, xid string) (inner record, err error) {
	status, err := p.Client.Status(ctx, xid)
	if err == nil {
		err = json.Unmarshal(status.Answer, &inner)
		inner.Reason = status.Reason
	}
	return inner, err
}

// stepUnderWay names the step for which a run would only wait, or returns nil.
func (r record) stepUnderWay() error {
	for _, step := range r.Branches {
		if !slices.Contains([]string{"done", "prepared", "refused"}, step.Phase) {
			return fmt.Errorf("step %s (%s) is %s", step.Step, step.Participant, step.Phase)
		}
	}
	return nil
}

// answer gives the outcome, or else 503 with the reason of the stop. After 500 the coordinators would put off the
// calls for all sagas of this program.
func (r record) answer(stop error) answer {
	if r.Outcome != "" {
		decided := answer{Status: http.StatusOK, Outcome: r.Outcome}
		if r.Outcome == "aborted" {
			decided.Reason = r.Reason
		} else if len(r.Branches) > 0 {
			decided.Result = r.Branches[len(r.Branches)-1].Result
		}
		return decided
	}
	later, delay := answer{Status: http.StatusServiceUnavailable}, shortestRetry
	if stop != nil {
		later.Reason = stop.Error()
	}
	if wait := (waitError{}); errors.As(stop, &wait) {
		delay = time.Until(wait.until)
	} else if !r.CreatedAt.IsZero() {
		delay = time.Since(r.CreatedAt) / 10
	}
	later.RetryAfterMS = min(max(delay, shortestRetry), longestRetry).Milliseconds()
	return later
}

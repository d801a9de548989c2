package concordat

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var donePhases = []string{"done", "prepared", "committing", shared.Committed}

// Saga is one run of the function of [Client.Saga]. Its steps are named "1", "2" and so on, in the order of the calls.
// Any goroutine may use it, but that order must be the same in each run, except for [Saga.NamedStep].
type Saga struct {
	// XID identifies the saga.
	XID string
	// Started is the time at which the first run has opened the saga.
	Started time.Time

	client      *Client
	isForgotten bool // an earlier run has committed, and its steps are no longer known
	mutex       sync.Mutex
	count       int
	names       []string
	underWay    int
	done        []string
	ending      error // the stop or abort that the run has met
}

// Saga runs the function as a saga, and commits when it returns nil. A further call with the same xid and options
// continues the saga: finished steps give their recorded results. So the function must take the same steps for the
// same results.
//
// If the function returns a refusal, the steps are undone, and the error is of the kind [ErrAborted]. Its other errors
// pass unchanged and decide nothing. The remaining errors are a [*TransactionError] of the kind [ErrAborted],
// [ErrSagaStopped], [ErrOutcomeUnknown] or [ErrNotBegun].
func (c *Client) Saga(
	ctx context.Context, xid string, options TransactionOptions, run func(ctx context.Context, saga *Saga) error,
) error {
	if err := c.checkNew(ctx, xid); err != nil {
		return err
	}
	opened, err := c.openSaga(ctx, xid, options, false)
	if err == nil {
		_, err = resultOf(opened, xid)
	}
	if err != nil {
		return err
	}
	saga := &Saga{XID: xid, client: c, isForgotten: opened.Outcome == shared.Committed && len(opened.Branches) == 0}
	saga.Started, _ = time.Parse(time.RFC3339, opened.CreatedAt)
	err = run(ctx, saga)
	done, ending := saga.close()
	switch {
	case err != nil && !errors.Is(err, ErrRefused):
		return err
	case ending != nil:
		return ending
	case ctx.Err() != nil:
		return saga.stopped(context.Cause(ctx))
	case err != nil:
		return saga.abort(ctx, err)
	}
	return saga.commit(ctx, done)
}

// Step runs the next step, and decodes its result into result, which is a pointer or nil. The compensation is a
// [Compensation] without a participant, or [NothingToUndo].
//
// A refusal of the participant matches [ErrRefused], and the function may go on with another step. Any other error
// ends the run: further steps fail in the same way, and the run neither commits nor aborts.
func (s *Saga) Step(ctx context.Context, participant string, payload, compensation, result any) error {
	return s.run(ctx, SagaStep{Participant: participant, Payload: payload, Compensation: compensation}, result)
}

// Hold runs the next step on hold: the participant prepares it, and the saga's outcome commits or releases it.
// The errors are those of [Saga.Step].
func (s *Saga) Hold(ctx context.Context, participant string, payload any) error {
	return s.run(ctx, SagaStep{Participant: participant, Payload: payload, Hold: true}, nil)
}

// HoldResult is [Saga.Hold], but asks for the result of the work, and decodes it as [Saga.Step] does.
func (s *Saga) HoldResult(ctx context.Context, participant string, payload, result any) error {
	return s.NamedHoldResult(ctx, "", participant, payload, result)
}

// NamedStep is [Saga.Step] for steps whose order can change. The name must be unique in the saga.
func (s *Saga) NamedStep(ctx context.Context, name, participant string, payload, compensation, result any) error {
	return s.run(ctx, SagaStep{Name: name, Participant: participant, Payload: payload, Compensation: compensation},
		result)
}

// NamedHold is [Saga.Hold] with a name, as in [Saga.NamedStep].
func (s *Saga) NamedHold(ctx context.Context, name, participant string, payload any) error {
	return s.run(ctx, SagaStep{Name: name, Participant: participant, Payload: payload, Hold: true}, nil)
}

// NamedHoldResult is [Saga.HoldResult] with a name, as in [Saga.NamedStep].
func (s *Saga) NamedHoldResult(ctx context.Context, name, participant string, payload, result any) error {
	return s.run(ctx, SagaStep{Name: name, Participant: participant, Payload: payload, Hold: true, Result: true}, result)
}

func (s *Saga) run(ctx context.Context, step SagaStep, result any) (err error) {
	if step.Name, err = s.nextName(step.Name); err != nil {
		return err
	}
	err = s.perform(ctx, step, result)
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.underWay--
	switch err.(type) {
	case nil:
		s.done = append(s.done, step.Name)
	case RefusalError:
	default:
		s.ending = cmp.Or(s.ending, err)
	}
	return err
}

func (s *Saga) nextName(given string) (string, error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	isNumber := given != "" && strings.Trim(given, "0123456789") == ""
	if s.ending == nil && (isNumber || slices.Contains(s.names, given)) {
		s.ending = s.stopped(errors.New("the step name " + given + " is a number, or is used twice"))
	}
	if s.ending != nil {
		return "", s.ending
	}
	s.underWay++
	if given != "" {
		s.names = append(s.names, given)
		return given, nil
	}
	s.count++
	return strconv.Itoa(s.count), nil
}

func (s *Saga) perform(ctx context.Context, step SagaStep, result any) error {
	subject := fmt.Sprintf("step %s (%s)", step.Name, step.Participant)
	if step.Compensation == nil && !step.Hold {
		return s.stopped(errors.New(subject + " has no compensation: pass Compensation{} or NothingToUndo"))
	}
	body, err := json.Marshal(step)
	if err != nil {
		return s.stopped(fmt.Errorf("%s cannot be encoded: %w", subject, err))
	}
	found, err := s.client.nodes.AwaitStep(ctx, s.XID, body, "")
	switch {
	case err != nil:
		return s.stopped(fmt.Errorf("%s has not ended: %w", subject, err))
	case found.IsRejection():
		return s.abortedOrStopped(ctx, found.Failure(subject+" is rejected: "))
	case found.Phase == "refused":
		return RefusalError{cmp.Or(found.LastError, subject+" is refused"), found.RefusalCode, string(found.Details)}
	case !slices.Contains(donePhases, found.Phase):
		return s.abortedOrStopped(ctx, errors.New(subject+" is "+found.Phase))
	case step.Result && found.Result == nil:
		return s.stopped(errors.New("the answer for " + subject + " lacks the result"))
	case result == nil || found.Result == nil:
		return nil
	}
	if err := shared.UnmarshalExactly(found.Result, result); err != nil {
		return s.stopped(fmt.Errorf("the result of %s cannot be decoded: %w", subject, err))
	}
	return nil
}

// close refuses further steps. It returns the steps that are done, or why the run must not decide.
func (s *Saga) close() (done []string, ending error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if ending = s.ending; ending == nil && s.underWay > 0 {
		ending = s.stopped(errors.New("a step was still under way when the function returned"))
	}
	s.ending = cmp.Or(ending, s.stopped(errors.New("the function of the saga has returned")))
	return s.done, ending
}

func (s *Saga) commit(ctx context.Context, done []string) error {
	found, err := s.client.nodes.CommitSaga(ctx, s.XID, done, nil)
	switch {
	case err != nil:
		return causedBy(ErrOutcomeUnknown, s.XID, err)
	case client.HasOutcome(found):
		_, err = resultOf(found, s.XID)
		return err
	case found.HTTPStatus == http.StatusConflict:
		return s.abortedOrStopped(ctx, found.Failure("the commit is rejected: "))
	}
	return causedBy(ErrOutcomeUnknown, s.XID, errors.New(found.Rejection()))
}

func (s *Saga) abort(ctx context.Context, refusal error) error {
	reason, _ := reasonOf(refusal)
	found, err := s.client.nodes.AbortSaga(ctx, s.XID, reason)
	switch {
	case err != nil: // another run may commit
		return causedBy(ErrOutcomeUnknown, s.XID, err)
	case found.Outcome == shared.Aborted:
		return causedBy(ErrAborted, s.XID, refusal)
	case found.Outcome == shared.Committed, found.Code == "already-decided":
		return s.stopped(errors.New("this run refuses a saga that another run has committed"))
	}
	return causedBy(ErrOutcomeUnknown, s.XID, errors.New(found.Rejection()))
}

func (s *Saga) stopped(cause error) error {
	if s.isForgotten {
		cause = fmt.Errorf("the saga is %w, and its results are forgotten", ErrAlreadyCommitted)
	}
	return causedBy(ErrSagaStopped, s.XID, cause)
}

// abortedOrStopped reads the saga, because an abort explains an unexpected answer.
func (s *Saga) abortedOrStopped(ctx context.Context, answer error) error {
	if status, err := s.client.Status(ctx, s.XID); err == nil && status.Outcome == shared.Aborted {
		return &TransactionError{
			XID: s.XID, Reason: status.Reason, Code: status.Code, Details: status.Details,
			kind: ErrAborted, isConflict: status.Conflict,
		}
	}
	return s.stopped(answer)
}

// TransactionOptions configures a transaction that runs as a function. Every field is optional.
type TransactionOptions struct {
	// Timeout is the time after which the coordinators abort. The default is their setting.
	Timeout time.Duration
	// Metadata is stored with the transaction.
	Metadata map[string]string
	// Isolation is the level of the caller's own work in [Participants.Transaction]. The default is the connection's.
	Isolation sql.IsolationLevel
}

func (c *Client) openSaga(
	ctx context.Context, xid string, options TransactionOptions, joined bool,
) (*client.Document, error) {
	body := shared.MustJSON(struct {
		Submission
		Mode   string `json:"mode"`
		Joined bool   `json:"joined,omitempty"`
	}{
		Submission{Protocol: "saga", Timeout: Duration(options.Timeout), Metadata: options.Metadata},
		"interactive", joined,
	})
	ctx, cancel := context.WithTimeout(ctx, c.options.Deadline)
	defer cancel()
	return answerOf(ctx, c.nodes.NewExchange(http.MethodPut, xid, "", []byte(body)), client.HasState)
}

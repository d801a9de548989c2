package concordat

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// ClientOptions configures a [Client]. Every field is optional.
type ClientOptions struct {
	// Token authenticates the client at coordinators that have an access file.
	Token string
	// TokenFile names a file whose token takes the place of Token. A change counts within a second.
	TokenFile string
	// TLS configures connections to coordinators with https:// URLs.
	TLS *tls.Config
	// Deadline limits the time of a call. A saga's Timeout is added to it. The default is 30 s.
	Deadline time.Duration
	// Propagator supplies the trace context of the active span. See [OpenTelemetry].
	Propagator Propagator
	// Name is what operators see as the caller in joined transactions. It matches [a-z0-9-]{1,63}.
	Name string
	// ReserveRetryXIDs makes Status and Abort follow the attempts after conflicts. No new xid may then end like ".2".
	ReserveRetryXIDs bool
	// RequireOutside has no effect: a new transaction inside a handler or joined work always needs [Outside].
	RequireOutside bool
	// Strict implies ReserveRetryXIDs, and has no other effect.
	Strict bool
}

// Client starts transactions. Any goroutine may use it.
type Client struct {
	options ClientOptions
	nodes   *client.Nodes
	doubts  *shared.Doubts
}

// NewClient creates a client for the base URLs of all nodes, separated by commas. It does not connect yet.
// It panics if ClientOptions.Name is invalid.
func NewClient(coordinators string, options ClientOptions) *Client {
	joining.CheckName(options.Name)
	options.Deadline = cmp.Or(options.Deadline, 30*time.Second)
	options.ReserveRetryXIDs = options.ReserveRetryXIDs || options.Strict
	return &Client{options: options, doubts: &shared.Doubts{Log: slog.Default()}, nodes: &client.Nodes{
		Coordinators: shared.URLsOf(coordinators), HTTP: shared.NewHTTPClient(options.TLS),
		Name: options.Name, Token: shared.NewToken(options.Token, options.TokenFile, slog.Default()),
		Deadline: options.Deadline, Trace: options.Propagator.trace,
	}}
}

// Submit begins a transaction and waits for its outcome. The caller chooses the xid, which matches
// [A-Za-z0-9._-]{1,64}. The coordinators carry out a submission once, however often it is repeated with that xid.
//
// The error is a [*TransactionError] of the kind [ErrAborted], [ErrOutcomeUnknown] or [ErrNotBegun], or the error of
// encoding/json for a payload.
func (c *Client) Submit(ctx context.Context, xid string, submission Submission) (*Committed, error) {
	handle, err := c.newHandle(ctx, xid, submission, submission.WaitFor)
	if err != nil {
		return nil, err
	}
	return handle.Result(ctx)
}

// Start begins a transaction, and returns when the coordinators have stored it. The transaction goes on even if the
// caller never asks for the result. The errors are those of [Client.Submit], except [ErrAborted].
func (c *Client) Start(ctx context.Context, xid string, submission Submission) (*Handle, error) {
	waitFor := submission.WaitFor
	if waitFor == WaitForBegun {
		waitFor = ""
	}
	handle, err := c.newHandle(ctx, xid, submission, waitFor)
	if err != nil {
		return nil, err
	}
	body, err := submission.encode(WaitForBegun)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.options.Deadline)
	defer cancel()
	if _, err := answerOf(ctx, c.nodes.NewExchange(http.MethodPut, xid, "", body), client.HasState); err != nil {
		return nil, explainReuse(err)
	}
	handle.hasBegun = true
	return handle, nil
}

// Status reads the state of a transaction, and does not wait for its outcome. The error is a [*TransactionError].
// Its kind is [ErrNotFound] for an unknown xid, [ErrNotBegun] for an invalid one, and otherwise [ErrOutcomeUnknown].
func (c *Client) Status(ctx context.Context, xid string) (*Status, error) {
	ctx, cancel := context.WithTimeout(ctx, c.options.Deadline)
	defer cancel()
	found, err := c.read(ctx, xid)
	for err == nil && c.options.ReserveRetryXIDs && found.NextXID(xid) != "" {
		later, laterErr := c.read(ctx, found.NextXID(xid))
		if errors.Is(laterErr, ErrNotFound) {
			break
		}
		xid = found.NextXID(xid)
		found, err = later, laterErr
	}
	if err != nil {
		return nil, err
	}
	return statusOf(found, xid), nil
}

func (c *Client) read(ctx context.Context, xid string) (*client.Document, error) {
	exchange := c.nodes.NewExchange(http.MethodGet, xid, "", nil)
	exchange.Failure.Kind = ErrOutcomeUnknown
	return answerOf(ctx, exchange, client.HasState)
}

// checkNew refuses a transaction that would survive the abort of the work around it, and a reserved xid.
func (c *Client) checkNew(ctx context.Context, xid string) error {
	part, guard := joining.PartOf(ctx), adapters.PoolGuardOf(ctx)
	if part != nil && !part.Blocks.HasEnded() || guard != nil && !guard.IsMiddleware {
		return notBegun(xid, "this transaction would stay if the outer one aborts: give it concordat.Outside(ctx)")
	}
	if c.options.ReserveRetryXIDs && client.RunNumber.MatchString(xid) {
		return notBegun(xid, client.ReservedXID)
	}
	return nil
}

// Abort aborts a transaction that is not decided yet. It returns nil if the outcome is an abort. Otherwise the error
// is a [*TransactionError] of the kind [ErrAlreadyCommitted], [ErrNotFound], [ErrOutcomeUnknown] or [ErrNotBegun].
func (c *Client) Abort(ctx context.Context, xid string) error {
	ctx, cancel := context.WithTimeout(ctx, c.options.Deadline)
	defer cancel()
	abort := func(run string) (*client.Document, error) {
		return answerOf(ctx, c.nodes.NewExchange(http.MethodPost, run, "/abort", []byte("{}")), client.HasOutcome)
	}
	found, err := abort(xid)
	for run := xid; err == nil && c.options.ReserveRetryXIDs && found.NextXID(run) != ""; {
		run = found.NextXID(run) // it may still come
		_, why := answerOf(ctx, c.nodes.NewExchange(http.MethodPut, run, "", []byte(client.Blocker)), client.HasState)
		if found, err = abort(run); errors.Is(err, ErrNotFound) {
			return &TransactionError{XID: xid, Reason: cmp.Or(why, err).Error(), kind: ErrOutcomeUnknown}
		}
	}
	if err == nil && found.Outcome == shared.Committed {
		return &TransactionError{XID: xid, Reason: "the decision came before the abort", kind: ErrAlreadyCommitted}
	}
	return err
}

// Handle refers to a transaction that [Client.Start] has begun. Any goroutine may use it.
type Handle struct {
	// XID identifies the transaction.
	XID string

	client   *Client
	bodies   [2][]byte // of the first attempt, and of each further one
	waitFor  string
	timeout  time.Duration
	runs     int
	hasBegun bool
}

func (c *Client) newHandle(ctx context.Context, xid string, submission Submission, waitFor string) (*Handle, error) {
	handle := &Handle{XID: xid, client: c, waitFor: waitFor, timeout: c.options.Deadline}
	handle.runs = 1 + max(0, submission.ConflictRetries)
	if !shared.ValidXID.MatchString(xid) || !shared.ValidXID.MatchString(handle.xidOfRun(handle.runs)) {
		return nil, notBegun(xid, shared.InvalidXID)
	}
	if err := c.checkNew(ctx, xid); err != nil {
		return nil, err
	}
	if submission.Steps != nil {
		handle.timeout += time.Duration(submission.Timeout)
	}
	var err error
	if handle.bodies[0], err = submission.encode(cmp.Or(waitFor, WaitForCompletion)); err == nil && handle.runs > 1 {
		metadata := map[string]string{}
		maps.Copy(metadata, submission.Metadata)
		submission.Metadata, metadata["concordat.first_xid"] = metadata, xid // so an unrelated X.2 never looks the same
		handle.bodies[1], err = submission.encode(cmp.Or(waitFor, WaitForCompletion))
	}
	return handle, err
}

func (h *Handle) xidOfRun(run int) string {
	if run == 1 {
		return h.XID
	}
	return fmt.Sprintf("%s.%d", h.XID, run)
}

// Result waits for the outcome as [Client.Submit] does, and has the same errors. It also does the repetitions after a
// conflict. It may be called again, for example after [ErrOutcomeUnknown].
func (h *Handle) Result(ctx context.Context) (*Committed, error) {
	ctx, cancel := context.WithTimeout(ctx, h.timeout)
	defer cancel()
	result, err := h.repeatAfterConflicts(ctx)
	var failure *TransactionError
	if !errors.As(err, &failure) || !errors.Is(err, ErrOutcomeUnknown) || failure.XID == h.XID {
		return result, err
	}
	if h.client.options.ReserveRetryXIDs {
		found, _ := h.client.read(ctx, failure.XID) // an abort may have taken the xid of the run
		if found != nil && found.Outcome == shared.Aborted && found.NextXID(failure.XID) == "" {
			return resultOf(found, failure.XID)
		}
	}
	if failure.rejection == "xid-reused" || h.client.options.ReserveRetryXIDs {
		failure.XID = h.XID // which the caller must repeat
	}
	return nil, err
}

func (h *Handle) repeatAfterConflicts(ctx context.Context) (*Committed, error) {
	for run := 1; ; run++ {
		result, err := h.submit(ctx, run)
		var failure *TransactionError
		if run == h.runs || !errors.As(err, &failure) {
			return result, err
		}
		if failure.isForgotten { // it was a conflict if the next run exists
			if _, statusErr := h.client.read(ctx, h.xidOfRun(run+1)); errors.Is(statusErr, ErrNotFound) {
				return nil, err
			} else if statusErr != nil {
				return nil, statusErr
			}
		} else if failure.isConflict {
			shared.Backoff(ctx, run+2)
		} else {
			return nil, err
		}
	}
}

func (h *Handle) submit(ctx context.Context, run int) (*Committed, error) {
	xid := h.xidOfRun(run)
	exchange := h.client.nodes.NewExchange(http.MethodPut, xid, "", h.bodies[min(run-1, 1)])
	if h.hasBegun || run > 1 { // another call with the same xid may do this run
		exchange.Failure.Kind = ErrOutcomeUnknown
	}
	isEnough := client.HasOutcome
	if h.waitFor == WaitForBegun {
		isEnough = client.HasState
	}
	found, err := answerOf(ctx, exchange, isEnough)
	if err != nil {
		return nil, explainReuse(err)
	}
	return resultOf(h.awaitCompletion(ctx, exchange, found), xid)
}

// explainReuse also covers a first attempt, because a caller may submit the xid that an error has named.
func explainReuse(err error) error {
	var failure *TransactionError
	if errors.As(err, &failure) && failure.rejection == "xid-reused" && client.RunNumber.MatchString(failure.XID) {
		failure.kind, failure.Reason = ErrOutcomeUnknown, failure.XID+" belongs to another request: look at it. "+
			"If it is an earlier attempt at this work, take its outcome. Otherwise submit the work under a new xid"
	}
	return err
}

// awaitCompletion returns the last known state of a decided transaction. No failure hides the decision.
func (h *Handle) awaitCompletion(
	ctx context.Context, exchange *client.Exchange, decided *client.Document,
) *client.Document {
	var next *client.Document
	switch {
	case decided.IsComplete():
	case h.waitFor == WaitForCompletion:
		next, _ = exchange.Until(ctx, (*client.Document).IsComplete)
	case h.waitFor == "" && decided.Outcome == shared.Committed:
		_, next = exchange.Send(ctx, time.Second, 2*time.Second)
	}
	if next != nil && next.Outcome == decided.Outcome {
		return next
	}
	return decided
}

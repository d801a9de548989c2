package concordat

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	maxBodyBytes = 1 << 20
	maxBranch    = 65535
	xidPattern   = `[A-Za-z0-9._-]{1,64}`
)

var (
	// Only coordinators send these operations.
	orders = []string{prepare, commit, abort, commitOnePhase, "learn", "seal", "pre-commit"}
	route  = regexp.MustCompile(`/(` + xidPattern + `)/(0|[1-9][0-9]{0,4})` +
		`(?:/(` + strings.Join(orders, "|") + `|ballots/promise|ballots/accept))?$`)
	validXID = regexp.MustCompile(`^` + xidPattern + `$`)
)

// ServeHTTP answers the calls of coordinators and other participants below /v1/branches/.
func (p *Participants[Tx]) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	var status int
	var answer string
	if p.options.Batches && isBatch(request) {
		status, answer = p.answerBatch(response, request)
	} else {
		c, err := p.readCall(response, request)
		// A coordinator that gives up must not interrupt PREPARE TRANSACTION: the driver would close the connection.
		status, answer = p.answerCall(context.WithoutCancel(request.Context()), c, err)
	}
	if p.options.Batches {
		response.Header().Set("Concordat-Batch", "requests")
	}
	response.Header().Set("Content-Type", "application/json")
	response.Header().Set("Content-Length", strconv.Itoa(len(answer)))
	response.WriteHeader(status)
	_, _ = io.WriteString(response, answer)
}

// answerCall carries a call out, unless reading it has failed with err.
func (p *Participants[Tx]) answerCall(ctx context.Context, c *call, err error) (status int, answer string) {
	if c != nil {
		ctx = p.options.Propagator.extract(ctx, c.header)
	}
	if err == nil {
		answer, err = p.admit(ctx, c)
	}
	var failure httpError
	if err != nil {
		failure = p.answerError(ctx, c, err)
		answer = mustJSON(failure)
	}
	status = summarize(answer).Status
	p.protocol.metrics.countStatus(status, failure.isOverload)
	return status, answer
}

func (p *Participants[Tx]) answerError(ctx context.Context, c *call, err error) (failure httpError) {
	if errors.As(err, &failure) {
		return failure
	}
	p.options.Log.ErrorContext(ctx, "concordat: a call has failed",
		"xid", c.XID, "branch", c.Branch, "operation", c.operation, "error", err)
	failure.Status = http.StatusInternalServerError
	failure.Reason, _ = reasonOf(err)
	// A missing right or table stays missing, so a prepare votes no. In one phase 409 means aborted, but an earlier
	// call may have committed. A joined branch may be prepared.
	if c.operation == prepare && !c.isJoined() && strings.HasPrefix(sqlstate(err), "42") {
		failure.Status = http.StatusConflict
	}
	return failure
}

// readCall checks the request. It returns a call with each error that is no httpError.
func (p *Participants[Tx]) readCall(response http.ResponseWriter, request *http.Request) (*call, error) {
	c, err := parsePath(request.Method, request.URL.Path, request.Header)
	if err != nil {
		return nil, err
	}
	// Other participants do not know the secret. They show the capability, which the database compares.
	if slices.Contains(orders, c.operation) {
		if err := p.authenticate(request.Header.Get("Authorization")); err != nil {
			return c, err
		}
	}
	body, err := readBody(response, request)
	if err != nil {
		return nil, err
	}
	return c, parseBody(c, body)
}

func readBody(response http.ResponseWriter, request *http.Request) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(response, request.Body, maxBodyBytes))
	if err != nil {
		return nil, httpError{Status: http.StatusRequestEntityTooLarge, Reason: err.Error()}
	}
	return body, nil
}

func parsePath(method, path string, header http.Header) (*call, error) {
	c := &call{body: map[string]json.RawMessage{}, header: header}
	parts := route.FindStringSubmatch(path)
	if parts != nil {
		c.XID, c.operation = parts[1], strings.TrimPrefix(parts[3], "ballots/")
		c.Branch, _ = strconv.Atoi(parts[2])
	}
	if parts == nil || c.Branch > maxBranch {
		return nil, httpError{Status: http.StatusNotFound, Reason: "no such path"}
	}
	needed := http.MethodPost
	if c.operation == "" {
		c.operation, needed = "status", http.MethodGet
	}
	if method != needed {
		return nil, httpError{Status: http.StatusMethodNotAllowed, Reason: "this path needs the method " + needed}
	}
	return c, nil
}

func parseBody(c *call, body []byte) error {
	isOrder := slices.Contains(orders, c.operation)
	if len(body) > 0 && json.Unmarshal(body, &c.body) != nil || c.body == nil || isOrder && !isValidOrder(c) {
		reason := "the body is no JSON object, lacks operation or epoch, or names another operation than the path"
		return httpError{Status: http.StatusBadRequest, Reason: reason}
	}
	return nil
}

func isValidOrder(c *call) bool {
	var epoch *uint64
	return c.member("operation") == c.operation && json.Unmarshal(c.body["epoch"], &epoch) == nil && epoch != nil
}

// admit lets new work wait for a place, or puts it off. It lets all other calls through. One of these is the repeated
// prepare of a prepared branch, because the work in all places may wait for its locks.
func (p *Participants[Tx]) admit(ctx context.Context, c *call) (string, error) {
	if !c.isWork() || c.isJoined() || c.operation == prepare && p.protocol.tracker.has(c.branchKey) {
		return p.protocol.answer(ctx, c)
	}
	if p.protocol.canShareEntry(c) {
		p.protocol.entries.announce(c)
		defer p.protocol.entries.withdraw(c)
	}
	if p.takesWork() && p.places.takeSoon(ctx) {
		defer p.places.release()
		if p.takesWork() { // checked in the place, so that Stop sees all work that passes
			return p.protocol.answer(ctx, c)
		}
	}
	return "", busy()
}

func busy() httpError {
	failure := later(busyDelay, "the service is busy")
	failure.isOverload = true
	return failure
}

func (p *Participants[Tx]) takesWork() bool {
	return !p.isStopping.Load() && p.protocol.tracker.size() < maxTrackedBranches
}

// secrets reads the secret file each time, so that a secret can be replaced without a restart.
func (p *Participants[Tx]) secrets() ([]string, error) {
	if p.options.SecretFile == "" {
		return nil, nil
	}
	text, err := os.ReadFile(p.options.SecretFile)
	return strings.Fields(string(text)), err
}

func (p *Participants[Tx]) authenticate(authorization string) error {
	secrets, err := p.secrets()
	if err != nil || p.options.SecretFile == "" {
		return err
	}
	matches := 0
	for _, secret := range secrets {
		matches |= subtle.ConstantTimeCompare([]byte("Bearer "+secret), []byte(authorization))
	}
	if matches == 0 {
		return httpError{Status: http.StatusUnauthorized, Reason: "the secret is missing or wrong"}
	}
	return nil
}

// CarryOut performs a coordinator's call without HTTP and without the secret, for the package concordattest.
// The body's member "headers" stands for the headers of the request. CarryOut waits for hooks, and returns the answer
// as JSON. It returns a [TryLaterError] if the call was put off.
func (p *Participants[Tx]) CarryOut(
	ctx context.Context, operation, xid string, branch int, body any,
) (json.RawMessage, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	c := &call{branchKey: branchKey{xid, branch}, operation: operation}
	if err := json.Unmarshal(text, &c.body); err != nil {
		return nil, fmt.Errorf("the body is no object: %w", err)
	}
	if !validXID.MatchString(xid) {
		return nil, errors.New(invalidXID)
	}
	_ = json.Unmarshal(c.body["headers"], &c.header)
	answer, err := p.protocol.answer(p.options.Propagator.extract(ctx, c.header), c)
	p.protocol.tracker.awaitHooks(ctx)
	if failure := (httpError{}); errors.As(err, &failure) && failure.RetryAfterMS > 0 {
		err = fmt.Errorf("%s: %w", failure.Reason, TryLater(time.Duration(failure.RetryAfterMS)*time.Millisecond))
	}
	return json.RawMessage(answer), err
}

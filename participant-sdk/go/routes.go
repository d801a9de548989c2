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
)

const longestBody = 1 << 20

var (
	orders = []string{prepare, commit, abort, commitOnePhase, "learn", "seal", "pre-commit"}
	route  = regexp.MustCompile(`/([A-Za-z0-9._-]{1,64})/(0|[1-9][0-9]{0,4})(?:/(` + strings.Join(orders, "|") + `|ballots/promise|ballots/accept))?$`)
)

// fault is an answer that the database has no part in.
type fault struct {
	Status       int    `json:"status"`
	RetryAfterMS int    `json:"retry_after_ms,omitempty"`
	Reason       string `json:"reason"`
}

func (f fault) Error() string { return f.Reason }

// ServeHTTP answers coordinators and other participants, below /v1/branches/.
func (p *Participants[Tx]) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	text, err := p.serve(response, request)
	if err != nil {
		said := fault{Status: http.StatusInternalServerError, Reason: reasonOf(err, sqlstate(err))}
		if !errors.As(err, &said) {
			p.options.Log.Error("concordat: a call has failed", "path", request.URL.Path, "error", err)
			// A missing right or table stays missing, so a prepare votes no. In one phase 409 means aborted, but an
			// earlier call may have committed.
			if found := route.FindStringSubmatch(request.URL.Path); strings.HasPrefix(sqlstate(err), "42") && found[3] == prepare {
				said.Status = http.StatusConflict
			}
		}
		answer, _ := json.Marshal(said)
		text = string(answer)
	}
	var told struct{ Status int }
	if json.Unmarshal([]byte(text), &told) != nil || told.Status == 0 { // a state has none
		told.Status = http.StatusOK
	}
	response.Header().Set("Content-Type", "application/json")
	response.Header().Set("Content-Length", strconv.Itoa(len(text)))
	response.WriteHeader(told.Status)
	_, _ = io.WriteString(response, text)
}

// Ready is a handler for readiness: 200, or 503 with what Problem says.
func (p *Participants[Tx]) Ready(response http.ResponseWriter, request *http.Request) {
	if problem := p.Problem(request.Context()); problem != nil {
		http.Error(response, problem.Error(), http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(response, "ready\n")
}

func (p *Participants[Tx]) serve(response http.ResponseWriter, request *http.Request) (string, error) {
	found := route.FindStringSubmatch(request.URL.Path)
	if found == nil {
		return "", fault{Status: http.StatusNotFound, Reason: "no such path"}
	}
	c := call{operation: strings.TrimPrefix(found[3], "ballots/"), xid: found[1]}
	c.branch, _ = strconv.Atoi(found[2])
	isStatus, isOrder := found[3] == "", slices.Contains(orders, found[3])
	switch {
	case c.branch > 65535:
		return "", fault{Status: http.StatusNotFound, Reason: "no such path"}
	case isStatus != (request.Method == http.MethodGet) || !isStatus && request.Method != http.MethodPost:
		return "", fault{Status: http.StatusMethodNotAllowed, Reason: "another method is needed"}
	case isStatus:
		c.operation = "status"
	}
	// Other participants do not know the secret. They show the capability, which the database compares.
	if isOrder {
		if mayCall, err := p.mayCall(request.Header.Get("Authorization")); err != nil {
			return "", err
		} else if !mayCall {
			return "", fault{Status: http.StatusUnauthorized, Reason: "the secret is missing or wrong"}
		}
	}
	body, err := io.ReadAll(http.MaxBytesReader(response, request.Body, longestBody))
	if err != nil {
		return "", fault{Status: http.StatusRequestEntityTooLarge, Reason: err.Error()}
	}
	if c.body = readBody(body, found[3], isOrder); c.body == nil {
		return "", fault{Status: http.StatusBadRequest, Reason: "the body is no JSON object, lacks operation or epoch, or names another operation than the path"}
	}
	if work := request.Header.Get("Concordat-Work"); work != "" {
		c.work = &work
	}
	if shown := request.Header.Get("Concordat-Capability"); shown != "" {
		c.capability = &shown
	}
	if told := c.body["capability"]; told != nil {
		_ = json.Unmarshal(told, &c.capability)
	}
	// A coordinator that gives up must not break off a PREPARE TRANSACTION: the driver would close the connection.
	return p.limited(context.WithoutCancel(request.Context()), c)
}

// readBody gives nil for one that is no JSON object, or not what the order needs.
func readBody(text []byte, operation string, isOrder bool) map[string]json.RawMessage {
	body := map[string]json.RawMessage{}
	if len(text) > 0 && json.Unmarshal(text, &body) != nil {
		return nil
	}
	var name string
	var epoch *uint64
	if isOrder && (json.Unmarshal(body["operation"], &name) != nil || name != operation || json.Unmarshal(body["epoch"], &epoch) != nil || epoch == nil) {
		return nil
	}
	return body
}

func (p *Participants[Tx]) limited(ctx context.Context, c call) (string, error) {
	if !c.isWork() {
		return p.protocol.answer(ctx, c)
	}
	busy := fault{Status: http.StatusServiceUnavailable, RetryAfterMS: 50, Reason: "the service is busy"}
	if p.stopped.Err() != nil {
		return "", busy
	}
	select {
	case p.free <- struct{}{}:
		defer func() { <-p.free }()
		return p.protocol.answer(ctx, c)
	default:
		return "", busy
	}
}

func (p *Participants[Tx]) mayCall(authorization string) (bool, error) {
	if p.options.SecretFile == "" {
		return true, nil
	}
	lines, err := os.ReadFile(p.options.SecretFile) // anew, for secrets are replaced
	mayCall := 0
	for _, line := range strings.Fields(string(lines)) {
		mayCall |= subtle.ConstantTimeCompare([]byte("Bearer "+line), []byte(authorization))
	}
	return mayCall == 1, err
}

// CarryOut does without HTTP and its secret, for the package concordattest. The answer is JSON.
func (p *Participants[Tx]) CarryOut(ctx context.Context, operation, xid string, branch int, body any) (json.RawMessage, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	c := call{operation: operation, xid: xid, branch: branch}
	if err := json.Unmarshal(text, &c.body); err != nil {
		return nil, fmt.Errorf("the body is no object: %w", err)
	}
	answer, err := p.protocol.answer(ctx, c)
	return json.RawMessage(answer), err
}

package concordat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/postgres"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// ServeHTTP answers the calls of coordinators and other participants below /v1/branches/.
func (p *Participants[Tx]) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	status, answer := p.answerRequest(response, request)
	if p.options.Batches {
		response.Header().Set("Concordat-Batch", "requests")
		response.Header().Set("Concordat-Batch-Prepares", "1")
	}
	response.Header().Set("Content-Type", "application/json")
	response.Header().Set("Content-Length", strconv.Itoa(len(answer)))
	response.WriteHeader(status)
	_, _ = io.WriteString(response, answer)
}

func (p *Participants[Tx]) answerRequest(response http.ResponseWriter, request *http.Request) (int, string) {
	c, err := participant.ParsePath(request.Method, request.URL.Path, request.Header, p.options.Batches)
	if err == nil && !c.IsOfPeer {
		err = participant.Authenticate(request.Header, p.options.SecretFile, p.registrations)
	}
	switch {
	case err != nil:
	case c.Operation == participant.BatchOperation:
		return p.answerBatch(response, request)
	case c.Operation == participant.FactsOperation:
		return http.StatusOK, p.facts.Answer(request, p.registrations)
	default:
		err = p.readCall(c, response, request)
	}
	// A coordinator that gives up must not interrupt PREPARE TRANSACTION: the driver would close the connection.
	return p.answerCall(context.WithoutCancel(request.Context()), c, err)
}

// answerCall carries a call out, unless reading it has failed with err.
func (p *Participants[Tx]) answerCall(ctx context.Context, c *participant.Call, err error) (status int, answer string) {
	if c != nil {
		ctx = p.options.Propagator.extract(ctx, c.Header)
	}
	if err == nil {
		answer, err = p.admit(ctx, c)
	}
	var failure participant.HTTPError
	if err != nil {
		failure = p.answerError(ctx, c, err)
		answer = shared.MustJSON(failure)
	}
	status = participant.Summarize(answer).Status
	p.protocol.metrics.CountStatus(status, failure.IsOverload)
	return status, answer
}

func (p *Participants[Tx]) answerError(
	ctx context.Context, c *participant.Call, err error,
) (failure participant.HTTPError) {
	if errors.As(err, &failure) {
		return failure
	}
	p.options.Log.ErrorContext(ctx, "concordat: a call has failed",
		"xid", c.XID, "branch", c.Branch, "operation", c.Operation, "error", err)
	failure.Status = http.StatusInternalServerError
	failure.Reason, _ = reasonOf(err)
	// A missing right or table stays missing, so a prepare votes no. In one phase 409 means aborted, but an earlier
	// call may have committed. A joined branch may be prepared.
	if c.Operation == shared.Prepare && !c.IsJoined() && strings.HasPrefix(shared.SQLState(err), "42") {
		failure.Status = http.StatusConflict
	}
	return failure
}

// readCall checks the database that the request names, and reads its body into the call.
func (p *Participants[Tx]) readCall(c *participant.Call, response http.ResponseWriter, request *http.Request) error {
	if err := p.identity.Check(response, request); err != nil {
		return err
	}
	body, err := participant.ReadBody(response, request)
	if err != nil {
		return err
	}
	return participant.ParseBody(c, body)
}

func (p *Participants[Tx]) secrets() ([]string, error) {
	return participant.ReadSecrets(p.options.SecretFile)
}

// CarryOut performs a coordinator's call without HTTP and without the secret, for the package concordattest.
// The body's member "headers" stands for the headers of the request, and "role" is the role under which the function
// runs. CarryOut waits for hooks, and returns the answer as JSON, or a [TryLaterError] if the call was put off.
func (p *Participants[Tx]) CarryOut(
	ctx context.Context, operation, xid string, branch int, body any,
) (json.RawMessage, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	c := &participant.Call{BranchKey: participant.BranchKey{XID: xid, Branch: branch}, Operation: operation}
	if err := json.Unmarshal(text, &c.Body); err != nil {
		return nil, fmt.Errorf("the body is no object: %w", err)
	}
	if !shared.ValidXID.MatchString(xid) {
		return nil, errors.New(shared.InvalidXID)
	}
	_ = json.Unmarshal(c.Body["headers"], &c.Header)
	delete(c.Body, "headers")
	if c.IsWork() && c.Body != nil {
		metadata := c.Metadata()
		for _, key := range p.options.Metadata {
			metadata[key] += "" // a coordinator sends each declared key
		}
		c.Body["metadata"] = json.RawMessage(shared.MustJSON(metadata))
	}
	if c.Role = c.Member("role"); c.Role != "" {
		db, isPostgres := p.protocol.db.(*postgres.Database)
		if !isPostgres {
			return nil, errors.New("a role needs PostgreSQL")
		} else if err := db.LetPublish(ctx, c.Role); err != nil {
			return nil, err
		}
	}
	answer, err := p.protocol.Answer(p.options.Propagator.extract(ctx, c.Header), c)
	p.protocol.tracker.AwaitHooks(ctx)
	if failure, ok := errors.AsType[participant.HTTPError](err); ok && failure.RetryAfterMS > 0 {
		err = fmt.Errorf("%s: %w", failure.Reason, TryLater(time.Duration(failure.RetryAfterMS)*time.Millisecond))
	}
	return json.RawMessage(answer), err
}

package concordat

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/participant"
)

const (
	maxBatched    = 256 // calls in one batch, and unfinished calls of all batches
	batchPatience = 50 * time.Millisecond
	stillRunning  = `{"status": 500, "reason": "still running"}` // 503 would say that the call has no effect
)

// batchedRequest is one call in the body of POST /v1/branches/batch.
type batchedRequest struct {
	Path    string
	Headers map[string]string
	Body    string
}

// placedAnswer is the answer to the call at a position of its batch.
type placedAnswer struct {
	position int
	text     string
}

func isBatch(request *http.Request) bool {
	path := request.URL.Path
	return request.Method == http.MethodPost && (path == "/batch" || strings.HasSuffix(path, "/branches/batch"))
}

func (p *Participants[Tx]) readBatch(response http.ResponseWriter, request *http.Request) ([]batchedRequest, error) {
	if err := p.authenticate(request.Header.Get("Authorization")); err != nil {
		return nil, err
	}
	if err := p.identity.Check(response, request); err != nil {
		return nil, err
	}
	body, err := participant.ReadBody(response, request)
	if err != nil {
		return nil, err
	}
	var batch struct{ Requests []batchedRequest }
	isValid := json.Unmarshal(body, &batch) == nil && len(batch.Requests) > 0 && len(batch.Requests) <= maxBatched
	for _, one := range batch.Requests {
		isValid = isValid && one.Path != "" && one.Headers != nil && one.Body != ""
	}
	if !isValid {
		reason := "the body needs 1 to 256 requests, each with path, headers and body"
		return nil, participant.HTTPError{Status: http.StatusBadRequest, Reason: reason}
	}
	return batch.Requests, nil
}

// answerBatch runs the calls at the same time. A call that waits for a lock must not delay the
// others. So it answers when some calls have ended and then none for a while. The remaining calls go on.
func (p *Participants[Tx]) answerBatch(response http.ResponseWriter, request *http.Request) (int, string) {
	requests, err := p.readBatch(response, request)
	if err != nil {
		return p.answerCall(request.Context(), &participant.Call{Operation: "batch"}, err)
	}
	answers, ended := make([]string, len(requests)), make(chan placedAnswer, len(requests))
	for position, one := range requests {
		answers[position] = stillRunning
		go func() { ended <- placedAnswer{position, p.answerBatched(one)} }()
	}
	collect(answers, ended)
	return http.StatusOK, `{"answers": [` + strings.Join(answers, ", ") + `]}`
}

func collect(answers []string, ended <-chan placedAnswer) {
	var patience <-chan time.Time
	for range answers {
		select {
		case answer := <-ended:
			answers[answer.position] = answer.text
			patience = time.After(batchPatience)
		case <-patience:
			return
		}
	}
}

// answerBatched gives the call a context of its own, so that calls share nothing that middleware has made.
func (p *Participants[Tx]) answerBatched(request batchedRequest) (answer string) {
	ctx, header := context.Background(), http.Header{}
	defer func() { // net/http recovers only on its own goroutine
		if value := recover(); value != nil {
			_, answer = p.answerCall(ctx, &participant.Call{Operation: "batch"}, fmt.Errorf("panic: %v", value))
		}
	}()
	for name, value := range request.Headers {
		header.Set(name, value)
	}
	c, err := participant.ParsePath(http.MethodPost, request.Path, header)
	if err == nil {
		err = participant.ParseBody(c, []byte(request.Body))
	}
	defer p.batched.Add(-1)
	if p.batched.Add(1) > maxBatched {
		err = participant.Busy()
	}
	_, answer = p.answerCall(ctx, c, err)
	return answer
}

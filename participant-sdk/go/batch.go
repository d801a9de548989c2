package concordat

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	maxBatched         = 256 // calls in one batch, and unfinished calls of all batches
	workStackBytes     = 20 << 10
	batchQuestionDelay = 50 * time.Millisecond
	batchPatience      = 500 * time.Millisecond

	// A 503 says that a call has no effect, or one that an abort ends.
	stillRunning   = `{"status": 500, "reason": "still running"}`
	stillPreparing = `{"status": 503, "retry_after_ms": 0, "reason": "still running"}`
)

// batchedRequest is one call in the body of POST /v1/branches/batch.
type batchedRequest struct {
	Path    string
	Headers map[string]string
	Body    string
}

// batchedCall is a batchedRequest that has been read. Call may be nil if that has failed.
type batchedCall struct {
	*participant.Call
	err error
}

// placedAnswer is the answer to the call at a position of its batch.
type placedAnswer struct {
	position int
	text     string
}

func (p *Participants[Tx]) readBatch(response http.ResponseWriter, request *http.Request) ([]batchedRequest, error) {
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

// answerBatch runs the calls at the same time. Those that have not ended when it answers go on.
func (p *Participants[Tx]) answerBatch(response http.ResponseWriter, request *http.Request) (int, string) {
	requests, err := p.readBatch(response, request)
	if err != nil {
		return p.answerCall(request.Context(), &participant.Call{Operation: participant.BatchOperation}, err)
	}
	calls := make([]batchedCall, len(requests))
	for position, one := range requests {
		calls[position] = p.readBatched(one)
	}
	p.announcePrepares(calls)
	answers, ended := make([]string, len(calls)), make(chan placedAnswer, len(calls))
	for position, c := range calls {
		if answers[position] = stillRunning; c.err == nil && c.Operation == shared.Prepare {
			answers[position] = stillPreparing
		}
		go func() {
			if c.err == nil && c.Operation != shared.Commit {
				growStack(position)
			}
			ended <- placedAnswer{position, p.answerBatched(c)}
		}()
	}
	p.collect(answers, ended)
	return http.StatusOK, `{"answers": [` + strings.Join(answers, ", ") + `]}`
}

// growStack gives a new goroutine the stack that work needs. The runtime would double it several times, and copy all
// frames each time.
//
//go:noinline
func growStack(position int) byte {
	var frame [workStackBytes]byte
	return frame[position]
}

// readBatched counts the call as unfinished until answerBatched returns.
func (p *Participants[Tx]) readBatched(request batchedRequest) batchedCall {
	header := make(http.Header, len(request.Headers))
	for name, value := range request.Headers {
		header.Set(name, value)
	}
	c, err := participant.ParsePath(http.MethodPost, request.Path, header, false)
	if err == nil {
		err = participant.ParseBody(c, []byte(request.Body))
	}
	if p.batched.Add(1) > maxBatched {
		err = participant.Busy()
	}
	return batchedCall{c, err}
}

// announcePrepares lets one statement record all prepares of a batch.
func (p *Participants[Tx]) announcePrepares(calls []batchedCall) {
	var prepares []*participant.Call
	for _, c := range calls {
		if c.err == nil && p.needsPlace(c.Call) && p.protocol.canShareEntry(c.Call) {
			prepares = append(prepares, c.Call)
		}
	}
	p.protocol.entries.Announce(prepares...)
}

// answerBatched gives the call a context of its own, so that calls share nothing that middleware has made.
func (p *Participants[Tx]) answerBatched(c batchedCall) (answer string) {
	ctx := context.Background()
	defer func() { // net/http recovers only on its own goroutine
		if value := recover(); value != nil {
			batch := &participant.Call{Operation: participant.BatchOperation}
			_, answer = p.answerCall(ctx, batch, fmt.Errorf("panic: %v", value))
		}
	}()
	defer p.batched.Add(-1)
	defer p.protocol.entries.Withdraw(c.Call)
	_, answer = p.answerCall(ctx, c.Call, c.err)
	return answer
}

// collect returns early if a remaining call may be waiting for a row that one of the answers would release.
func (p *Participants[Tx]) collect(answers []string, ended <-chan placedAnswer) {
	first := <-ended
	answers[first.position] = first.text
	timer, progressAt := time.NewTimer(batchQuestionDelay), time.Now()
	defer timer.Stop()
	none := &participant.Question{} // is never done
	for open, question := len(answers)-1, none; open > 0; {
		select {
		case answer := <-ended:
			answers[answer.position] = answer.text
			open, question, progressAt = open-1, none, time.Now()
			timer.Reset(batchQuestionDelay)
		case <-timer.C:
			if time.Since(progressAt) >= batchPatience {
				return
			} else if question == none {
				question = p.questions.Start()
			}
			timer.Reset(batchQuestionDelay)
		case <-question.Done:
			if !question.Answer.IsExact || len(question.Answer.XIDs) > 0 {
				return
			}
			question = none
		}
	}
}

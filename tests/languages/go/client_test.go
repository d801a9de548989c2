package tests

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
)

type answer struct {
	status int
	body   string
}

var (
	branches = concordat.Submission{Branches: []concordat.Branch{{Participant: "orders", Payload: order}}}
	busy     = answer{503, `{"code": "overloaded", "effect": "none", "retryable": true, "detail": "busy"}`}
	lost     = answer{504, `{"code": "outcome-unknown", "effect": "unknown", "retryable": true, "detail": "the leader is gone"}`}
	wrong    = answer{400, `{"code": "invalid", "effect": "none", "retryable": false, "detail": "no such participant"}`}
	done     = answer{200, `{"outcome": "committed", "branches": [{"branch": 0, "step": "hotel", "result": {"booking": 7}}, {"branch": 1, "step": "pay"}]}`}
	no       = answer{200, `{"outcome": "aborted", "conflict": true, "detail": "orders: retryable: SQLSTATE 40P01: deadlock detected"}`}
)

// coordinator answers from a list, of which the last one stays, and keeps what it was sent.
func coordinator(t *testing.T, answers ...answer) (url string, sent *[]string) {
	sent = &[]string{}
	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		text, _ := io.ReadAll(request.Body)
		*sent = append(*sent, request.Method+" "+request.URL.Path+" "+string(text))
		response.WriteHeader(answers[0].status)
		_, _ = io.WriteString(response, answers[0].body)
		if len(answers) > 1 {
			answers = answers[1:]
		}
	}))
	t.Cleanup(server.Close)
	return server.URL, sent
}

// nobody is a URL where nothing listens any more.
func nobody() string {
	server := httptest.NewServer(nil)
	server.Close()
	return server.URL
}

// patient has a deadline and still never ends a request, so that a slow machine changes no result.
type patient struct {
	context.Context
	end time.Time
}

func (p patient) Deadline() (time.Time, bool) { return p.end, true }

func TestSubmitGoesOnUntilThereIsAnOutcome(t *testing.T) {
	url, sent := coordinator(t, busy, answer{202, `{"state": "preparing"}`}, lost, done)
	committed, err := concordat.NewClient(nobody()+", "+url+"/", concordat.ClientOptions{}).Submit(t.Context(), "x", concordat.Submission{
		Steps: []concordat.SagaStep{{Name: "hotel", Participant: "hotels", Payload: 1, Compensation: concordat.NothingToUndo, After: []string{}}},
		Locks: []concordat.Lock{{Name: "till"}}, Timeout: concordat.Duration(time.Minute),
	})
	must(t, err)
	equal(t, []string{committed.XID, string(committed.Results["hotel"])}, []string{"x", `{"booking": 7}`})
	same := `PUT /v1/transactions/x {"steps":[{"name":"hotel","participant":"hotels","payload":1,"compensation":null,"after":[]}],` +
		`"locks":[{"name":"till"}],"protocol":"saga","timeout":"60000ms"}`
	equal(t, *sent, []string{same, same, same, same})
}

func TestErrorsSayWhetherSomethingMayHaveBegun(t *testing.T) {
	for _, one := range []struct {
		answers []answer
		kind    error
		text    string
		time    time.Duration
	}{
		{[]answer{no}, concordat.ErrAborted, "aborted: orders: retryable: SQLSTATE 40P01: deadlock detected", time.Minute},
		{[]answer{wrong}, concordat.ErrNotBegun, "not begun: no such participant", time.Minute},
		{[]answer{busy, wrong}, concordat.ErrNotBegun, "not begun: no such participant", time.Minute},
		{[]answer{lost, busy, wrong}, concordat.ErrOutcomeUnknown, "unknown: no such participant", time.Minute},
		{[]answer{{500, ""}}, concordat.ErrOutcomeUnknown, "answered 500", 2 * time.Second},
	} {
		url, _ := coordinator(t, one.answers...)
		_, err := concordat.NewClient(url, concordat.ClientOptions{}).Submit(patient{t.Context(), time.Now().Add(one.time)}, "x", branches)
		var failed *concordat.TransactionError
		if !errors.Is(err, one.kind) || !errors.As(err, &failed) || !strings.Contains(err.Error(), one.text) || failed.IsConflict() != (one.kind == concordat.ErrAborted) {
			t.Errorf("%v: %v", one.kind, err)
		}
	}
}

func TestNoOtherTextIsTakenForAConflict(t *testing.T) {
	for members, isConflict := range map[string]bool{
		`"reason": "participant_refused", "detail": "p: locked", "conflict": true`:             true,
		`"reason": "participant_refused", "detail": "p: retryable: x", "conflict": false`:      false,
		`"reason": "participant_refused", "detail": "p: retryable: x"`:                         true,
		`"reason": "participant_refused", "detail": "p: declined, not retryable: stolen card"`: false,
		`"reason": "participant_refused", "detail": "p: the bank says: retryable: x"`:          false,
		`"reason": "operator_aborted", "detail": "ticket 7: retryable: x"`:                     false,
	} {
		url, _ := coordinator(t, answer{200, `{"outcome": "aborted", ` + members + `}`})
		_, err := concordat.NewClient(url, concordat.ClientOptions{}).Submit(t.Context(), "x", branches)
		var failed *concordat.TransactionError
		if !errors.Is(err, concordat.ErrAborted) || !errors.As(err, &failed) || failed.IsConflict() != isConflict {
			t.Errorf("%s: %v", members, err)
		}
	}
}

// Its end would make an outcome unknown that is known.
func TestNoAttemptIsTooShortToHearTheAnswer(t *testing.T) {
	var attempts atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
		attempts.Add(1)
		time.Sleep(1500 * time.Millisecond)
		response.WriteHeader(busy.status)
		_, _ = io.WriteString(response, busy.body)
	}))
	defer server.Close()
	_, err := concordat.NewClient(server.URL, concordat.ClientOptions{}).Submit(patient{t.Context(), time.Now().Add(2 * time.Second)}, "x", branches)
	if !errors.Is(err, concordat.ErrNotBegun) || err.Error() != "not begun: busy" || attempts.Load() != 1 {
		t.Error(err, attempts.Load())
	}
}

func TestSubmitStaysWithTheNodeThatAnswers(t *testing.T) {
	url, sent := coordinator(t, busy, answer{202, `{"state": "preparing"}`}, done)
	client := concordat.NewClient(url+"/a,"+url+"/b", concordat.ClientOptions{})
	for _, xid := range []string{"x", "y"} {
		_, err := client.Submit(t.Context(), xid, concordat.Submission{})
		must(t, err)
	}
	equal(t, *sent, []string{"PUT /a/v1/transactions/x {}", "PUT /b/v1/transactions/x {}", "PUT /b/v1/transactions/x {}", "PUT /b/v1/transactions/y {}"})
}

func TestNothingWasBegunWhereNobodyListens(t *testing.T) {
	for _, url := range []string{nobody(), ""} {
		_, err := concordat.NewClient(url, concordat.ClientOptions{Deadline: 200 * time.Millisecond}).Submit(t.Context(), "x", branches)
		if !errors.Is(err, concordat.ErrNotBegun) {
			t.Errorf("%q: %v", url, err)
		}
	}
}

func TestASubmissionThatIsNoJSONIsRefused(t *testing.T) {
	_, err := concordat.NewClient(nobody(), concordat.ClientOptions{}).Submit(t.Context(), "x", concordat.Submission{Branches: []concordat.Branch{{Payload: func() {}}}})
	var unsupported *json.UnsupportedTypeError
	if !errors.As(err, &unsupported) {
		t.Error(err)
	}
}

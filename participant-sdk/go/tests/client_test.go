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
	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

type answer struct {
	status int
	body   string
}

var (
	branches = concordat.Submission{Branches: []concordat.Branch{{Participant: "orders", Payload: order}}}
	busy     = answer{503, `{"code": "overloaded", "effect": "none", "retryable": true, "detail": "busy"}`}
	lost     = answer{504, `{"code": "outcome-unknown", "effect": "unknown", "retryable": true, "detail": "no leader"}`}
	done     = answer{200, `{"state": "committed", "outcome": "committed"}`}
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

func TestSubmitRepeatsTheSameBody(t *testing.T) {
	url, sent := coordinator(t, busy, answer{202, `{"state": "preparing"}`}, lost, done)
	step := concordat.SagaStep{Name: "a", Participant: "p", Compensation: concordat.NothingToUndo, After: []string{}}
	client := concordat.NewClient(nobody()+", "+url+"/", concordat.ClientOptions{})
	must(t, errorOf(client.Submit(t.Context(), "x", concordat.Submission{
		Steps: []concordat.SagaStep{step}, Locks: []concordat.Lock{{Name: "till"}},
		Timeout: concordat.Duration(time.Minute),
	})))
	same := `PUT /v1/transactions/x {"steps":[{"name":"a","participant":"p","payload":null,"compensation":null,` +
		`"after":[]}],"locks":[{"name":"till"}],"protocol":"saga","timeout":"60000ms","wait_for":"completion"}`
	equal(t, *sent, []string{same, same, same, same})
}

func TestASagaSaysHowItsStepsAreUndone(t *testing.T) {
	url, sent := coordinator(t, done)
	ctx, client := t.Context(), concordat.NewClient(url, concordat.ClientOptions{})
	steps := []concordat.SagaStep{
		{Name: "order", Participant: "orders", Payload: order, Compensation: concordat.Compensation{}},
		{Name: "mail", Participant: "mails", Uses: []string{"order"}, Compensation: concordat.NothingToUndo},
	}
	result, err := client.Submit(ctx, "order-17", concordat.Submission{Steps: steps})
	must(t, err)
	equal(t, result.XID, "order-17")
	equal(t, *sent, []string{`PUT /v1/transactions/order-17 {"steps":[{"name":"order","participant":"orders",` +
		`"payload":{"order":"A-1","quantity":1},"compensation":{}},{"name":"mail","participant":"mails",` +
		`"payload":null,"compensation":null,"uses":["order"]}],"protocol":"saga","wait_for":"completion"}`})
}

func TestABegunTransactionIsUndecided(t *testing.T) {
	url, _ := coordinator(t, answer{202, `{"state": "preparing"}`})
	submission := concordat.Submission{WaitFor: concordat.WaitForBegun}
	result, err := concordat.NewClient(url, concordat.ClientOptions{}).Submit(t.Context(), "x", submission)
	must(t, err)
	equal(t, []bool{result.Undecided, result.Completed}, []bool{true, false})
}

func TestAStartedTransactionHasBegun(t *testing.T) {
	url, _ := coordinator(t, answer{202, `{"state": "preparing"}`}, answer{401, `{"effect": "none"}`})
	handle, err := concordat.NewClient(url, concordat.ClientOptions{}).Start(t.Context(), "x", branches)
	must(t, err)
	equal(t, errors.Unwrap(errorOf(handle.Result(t.Context()))), concordat.ErrOutcomeUnknown)
}

func TestSubmitSendsTheTraceAndWaitsBriefly(t *testing.T) {
	headers := make(chan string, 3)
	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		headers <- request.Header.Get("Prefer") + " " + request.Header.Get("traceparent")
		_, _ = io.WriteString(response, `{"state": "committing", "outcome": "committed"}`)
	}))
	defer server.Close()
	client := concordat.NewClient(server.URL, concordat.ClientOptions{Propagator: concordat.OpenTelemetry(tracer{})})
	must(t, errorOf(client.Submit(context.WithValue(t.Context(), tracer{}, "active"), "x", branches)))
	equal(t, []string{<-headers, <-headers}, []string{"wait=2 active", "wait=1 active"})
}

// An attempt that the deadline cuts off would make the outcome unknown.
func TestNoAttemptIsTooShortToHearTheAnswer(t *testing.T) {
	var attempts atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
		attempts.Add(1)
		time.Sleep(1500 * time.Millisecond)
		response.WriteHeader(busy.status)
		_, _ = io.WriteString(response, busy.body)
	}))
	defer server.Close()
	ctx := patient{t.Context(), time.Now().Add(2 * time.Second)}
	_, err := concordat.NewClient(server.URL, concordat.ClientOptions{}).Submit(ctx, "x", branches)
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
	var nodes string
	for _, request := range *sent {
		nodes += strings.Split(request, "/")[1]
	}
	equal(t, nodes, "abbb")
}

func TestASubmissionThatIsNoJSONIsRefused(t *testing.T) {
	submission := concordat.Submission{Branches: []concordat.Branch{{Payload: func() {}}}}
	_, err := concordat.NewClient(nobody(), concordat.ClientOptions{}).Submit(t.Context(), "x", submission)
	var unsupported *json.UnsupportedTypeError
	if !errors.As(err, &unsupported) {
		t.Error(err)
	}
}

func TestAClientWithoutCoordinatorsBeginsNothing(t *testing.T) {
	_, err := concordat.NewClient("", concordat.ClientOptions{}).Submit(t.Context(), "x", branches)
	equal(t, errors.Unwrap(err), concordat.ErrNotBegun)
}

func TestAClientReturnsToItsFirstNode(t *testing.T) {
	var isHealthy atomic.Bool
	var probes, calls atomic.Int32
	first := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		if request.URL.Path == "/healthz" {
			defer probes.Add(1)
		} else {
			calls.Add(1)
		}
		if !isHealthy.Load() {
			response.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer first.Close()
	second := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer second.Close()
	nodes := &client.Nodes{
		Coordinators: []string{first.URL, second.URL}, HTTP: shared.NewHTTPClient(nil), Deadline: time.Minute,
		Token: shared.NewToken("", "", nil), Trace: func(context.Context) map[string]string { return nil },
		ReturnInterval: time.Nanosecond,
	}
	begin := func() *client.Exchange { return nodes.NewRequest(http.MethodGet, "/call", nil) }
	send := func(request *client.Exchange) {
		must(t, errorOf(request.Fetch(t.Context(), func(*client.Document) bool { return true })))
	}
	eventually(t, "the client probes the first node", func() bool { send(begin()); return probes.Load() > 1 })
	equal(t, calls.Load(), 1)

	slow := begin()
	isHealthy.Store(true)
	eventually(t, "the client returns", func() bool { send(begin()); return calls.Load() == 2 })
	send(slow)
	send(begin())
	equal(t, calls.Load(), 3)
}

func TestAFurtherAttemptNamesTheFirstXID(t *testing.T) {
	conflict := answer{200, `{"state": "aborted", "outcome": "aborted", "conflict": true}`}
	url, sent := coordinator(t, conflict, answer{422, `{"code": "xid-reused", "effect": "none"}`})
	submission := branches
	submission.ConflictRetries, submission.Metadata = 3, map[string]string{"tenant": "acme"}
	_, err := concordat.NewClient(url, concordat.ClientOptions{}).Submit(t.Context(), "cart-5", submission)
	contains(t, err, "unknown: cart-5.2 belongs to another request")
	equal(t, []any{err.(*concordat.TransactionError).XID, len(*sent), len(submission.Metadata)}, []any{"cart-5", 2, 1})
	contains(t, errors.New((*sent)[0]), `"metadata":{"tenant":"acme"}`)
	contains(t, errors.New((*sent)[1]), `"metadata":{"concordat.first_xid":"cart-5","tenant":"acme"}`)
}

package main

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/go-chi/chi/v5"
	"github.com/labstack/echo/v5"
)

func endpointsOf(settings settings) concordat.Endpoints {
	endpoints := concordat.Endpoints{
		Joining:   []string{"/joined", "/handler", "/serializable"},
		Required:  []string{"POST /required"},
		Isolation: map[string]sql.IsolationLevel{"/serializable": sql.LevelSerializable},
	}
	if settings.InstanceURL == "" {
		endpoints.Independent = []string{"POST /independent"}
	}
	return endpoints
}

// framework serves the endpoint behind the middleware, under every path of one segment.
type framework func(join func(http.Handler) http.Handler, endpoint http.Handler) http.Handler

func withServeMux(join func(http.Handler) http.Handler, endpoint http.Handler) http.Handler {
	router := http.NewServeMux()
	router.Handle("/{name}", endpoint)
	return join(router)
}

func withChi(join func(http.Handler) http.Handler, endpoint http.Handler) http.Handler {
	router := chi.NewRouter()
	router.Use(join)
	router.Handle("/{name}", endpoint)
	return router
}

func withEcho(join func(http.Handler) http.Handler, endpoint http.Handler) http.Handler {
	router := echo.New()
	router.Any("/:name", echo.WrapHandler(endpoint))
	return join(router)
}

func (s *service[Tx]) endpoint(response http.ResponseWriter, request *http.Request) {
	var body script
	var value any
	err := json.NewDecoder(request.Body).Decode(&body)
	if request.Method == http.MethodGet {
		err = json.Unmarshal([]byte(request.URL.Query().Get("do")), &body.Do)
	}
	if path := request.URL.Path; err == nil && (path == "/handler" || path == "/serializable") {
		value, err = (&handlerRun[Tx]{service: s, last: request.Header.Get("X-Loaded")}).all(request.Context(), body.Do)
	} else if err == nil {
		err = s.participants.WithTx(request.Context(), s.running(body.Do, &value))
	}
	if err != nil {
		http.Error(response, err.Error(), http.StatusInternalServerError)
		return
	}
	answer := map[string]any{"value": value}
	for _, a := range body.Do {
		if a[0] == "answer" {
			answer["padding"] = strings.Repeat("x", int(a[2].(float64)))
			response.Header().Set("X-Scene", "yes")
			response.WriteHeader(int(a[1].(float64)))
		}
	}
	_ = json.NewEncoder(response).Encode(answer)
}

// running returns work that runs the actions and keeps their result.
func (s *service[Tx]) running(actions []action, value *any) func(context.Context, Tx) error {
	return func(ctx context.Context, tx Tx) (err error) {
		*value, err = s.run(ctx, tx, actions)
		return err
	}
}

type transactionRequest struct {
	Do       []action
	Brief    bool
	Database *bool
}

func (s *service[Tx]) transaction(ctx context.Context, body transactionRequest) (_ any, err error) {
	options := concordat.TransactionOptions{Timeout: time.Minute}
	if body.Brief {
		options.Timeout = time.Second
	}
	var xid string
	var value any
	work := func(ctx context.Context, tx Tx) error {
		xid = concordat.CurrentXID(ctx)
		return s.running(body.Do, &value)(ctx, tx)
	}
	if body.Database == nil || *body.Database {
		err = s.participants.Transaction(ctx, options, work)
	} else {
		err = s.client.Transaction(ctx, options, func(ctx context.Context) error { return work(ctx, *new(Tx)) })
	}
	return outcome(xid, value, err), nil
}

// evaluate performs the actions of joined transactions, and leaves the others to perform.
func (s *service[Tx]) evaluate(ctx context.Context, tx Tx, a action) (value any, err error) {
	switch a[0] {
	case "call":
		return s.callEndpoint(ctx, a[1].(string), a[2].(string), a[3])
	case "block", "bypass", "write":
		return (&handlerRun[Tx]{service: s, tx: &tx}).one(ctx, a)
	case "echo":
		return a[1], nil
	case "answer":
		return nil, nil
	case "no-context":
		var running sync.WaitGroup
		running.Go(func() { value, err = s.evaluate(context.Background(), tx, a[1].([]any)) })
		running.Wait()
		return value, err
	case "submit":
		branch := concordat.Branch{Participant: "peer", Payload: struct{}{}}
		_, err = s.client.Submit(ctx, a[1].(string), concordat.Submission{Branches: []concordat.Branch{branch}})
		return "committed", err
	case "outside":
		return s.evaluate(concordat.Outside(ctx), tx, a[1].([]any))
	case "transaction":
		err = s.participants.Transaction(ctx, concordat.TransactionOptions{}, s.running(a.from(1), &value))
		return value, err
	}
	return nil, s.perform(ctx, tx, a)
}

func (s *service[Tx]) callEndpoint(ctx context.Context, method, address string, actions any) (any, error) {
	body := must(json.Marshal(map[string]any{"do": actions}))
	if method == http.MethodGet {
		address, body = address+"?do="+url.QueryEscape(string(must(json.Marshal(actions)))), nil
	}
	request := must(http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body)))
	request.Header.Set("Content-Type", "application/json")
	response, err := s.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest {
		text, _ := io.ReadAll(response.Body)
		return nil, fmt.Errorf("%s: %s", response.Status, text)
	}
	var answer struct{ Value any }
	err = json.NewDecoder(response.Body).Decode(&answer)
	return answer.Value, err
}

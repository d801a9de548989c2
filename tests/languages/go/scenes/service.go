package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
)

type service[Tx any] struct {
	library[Tx]
	insertNote   string
	participants *concordat.Participants[Tx]
	client       *concordat.Client
	locks        *concordat.Locks
	http         *http.Client
	kept         atomic.Pointer[Tx]
	detached     sync.WaitGroup
}

type action []any

type script struct {
	Do, Reserve, Confirm, Release []action
	Payload                       *script
}

func serve[Tx any](library library[Tx], settings settings, framework framework) error {
	s := &service[Tx]{library: library, insertNote: settings.bind("INSERT INTO note VALUES ($1)")}
	options := concordat.Options{Grace: 300 * time.Millisecond, PoolTimeout: 8 * time.Second, StopTimeout: time.Minute}
	options.MaxPrepares, options.Batches = places, true
	options.MaxQueued = 64
	options.Name, options.Coordinators = settings.Participant, strings.Join(settings.Coordinators, ",")
	options.SecretFile, options.TokenFile = settings.SecretFile, settings.TokenFile
	options.InstanceURL, options.Metadata, options.Settings = settings.InstanceURL, settings.Metadata, settings.Settings
	ofClient := concordat.ClientOptions{TokenFile: settings.TokenFile}
	s.client = concordat.NewClient(options.Coordinators, ofClient)
	s.locks = s.client.Locks(concordat.LocksOptions{Owner: settings.Participant})
	s.http = &http.Client{Transport: &concordat.Transport{}, Timeout: 30 * time.Second}
	if settings.Groups != nil {
		options.Groups, options.Coordinators = settings.Groups.groups(), ""
		options.URL = fmt.Sprintf("http://127.0.0.1:%d", settings.Port)
	}
	s.participants = concordat.New(library.store, options).
		On(settings.Participant, concordat.Step(s.work, s.undo)).
		On(settings.Participant+"-typed", concordat.Step(typed[Tx], nil)).
		On(settings.Participant+"-seats", concordat.ReserveWithResult(s.reserve, concordat.Reservation[Tx, script]{
			Confirm: func(ctx context.Context, tx Tx, p script) error { return errorOf(s.run(ctx, tx, p.Confirm)) },
			Release: func(ctx context.Context, tx Tx, p script) error { return errorOf(s.run(ctx, tx, p.Release)) },

			ReleaseWhenBegun: true,
		}))
	if library.decisions != nil {
		s.participants.WithDecisionPool(library.decisions)
	}
	s.participants.Start()
	if err := library.migrate(); err != nil {
		return err
	}
	return http.ListenAndServe(fmt.Sprintf("127.0.0.1:%d", settings.Port), s.routes(framework, endpointsOf(settings)))
}

func (s *service[Tx]) work(ctx context.Context, tx Tx, payload script) (any, error) {
	if payload.Payload != nil {
		payload = *payload.Payload
	}
	return s.run(ctx, tx, payload.Do)
}

func (s *service[Tx]) reserve(ctx context.Context, tx Tx, payload script) (any, error) {
	return s.run(ctx, tx, payload.Reserve)
}

func (s *service[Tx]) undo(ctx context.Context, tx Tx, payload script, _ any) error {
	return errorOf(s.work(ctx, tx, payload))
}

func (s *service[Tx]) run(ctx context.Context, tx Tx, actions []action) (result any, err error) {
	for _, one := range actions {
		if one[0] == "describe" {
			b := concordat.CurrentBranch(ctx)
			result = map[string]any{"xid": b.XID, "branch": b.Number, "participant": b.Participant, "is_step": b.IsStep,
				"results": b.Results, "tenant": b.Header("X-Tenant")}
		} else if value, err := s.evaluate(ctx, tx, one); err != nil {
			return nil, err
		} else if value != nil {
			result = value
		}
	}
	return result, nil
}

func (s *service[Tx]) perform(ctx context.Context, tx Tx, a action) error {
	switch a[0] {
	case "insert":
		return s.insert(ctx, tx, a[1].(string))
	case "sql":
		return s.exec(ctx, tx, a[1].(string))
	case "commit":
		return s.commit(ctx, tx)
	case "rollback":
		return s.rollback(ctx, tx)
	case "try":
		_, _ = s.evaluate(ctx, tx, a[1].([]any))
	case "detach":
		s.detached.Go(func() {
			for _, one := range a[1:] {
				_, _ = s.evaluate(ctx, tx, one.([]any))
			}
		})
	case "keep":
		s.kept.Store(&tx)
	case "hooks":
		branch, id := concordat.CurrentBranch(ctx), a[1].(string)
		branch.AfterCommit(func(ctx context.Context) error { return s.execPool(ctx, s.insertNote, id+":commit") })
		branch.AfterAbort(func(ctx context.Context) error { return s.execPool(ctx, s.insertNote, id+":abort") })
	case "note-tenant":
		branch := concordat.CurrentBranch(ctx)
		parts := []string{a[1].(string), cmp.Or(branch.Metadata("tenant"), "-"), cmp.Or(branch.Header("X-Tenant"), "-")}
		return s.exec(ctx, tx, s.insertNote, strings.Join(parts, ":"))
	case "fence":
		return concordat.CurrentBranch(ctx).Fence(ctx, a[1].(string), int64(a[2].(float64)))
	case "publish":
		event := concordat.Event{Topic: a[1].(string), Key: a[2].(string), Payload: a[3]}
		return concordat.CurrentBranch(ctx).Publish(ctx, event)
	case "publish-all":
		var events []concordat.Event
		for _, payload := range a[3].([]any) {
			events = append(events, concordat.Event{Topic: a[1].(string), Key: a[2].(string), Payload: payload})
		}
		return concordat.CurrentBranch(ctx).PublishAll(ctx, events)
	default:
		return fail(a)
	}
	return nil
}

func fail(a action) error {
	switch {
	case a[0] == "refuse" && len(a) == 4:
		return concordat.RefuseWith(a[1].(string), a[2].(string), a[3])
	case a[0] == "refuse":
		return concordat.Refuse(a[1].(string))
	case a[0] == "conflict":
		return concordat.Conflict("as the scene says")
	case a[0] == "later":
		return concordat.TryLater(time.Duration(a[1].(float64)) * time.Millisecond)
	case a[1] == "bug":
		return a[len(a)].(error)
	case a[1] == "network":
		return errorOf(http.Get(a[2].(string)))
	case a[1] == "eof":
		return io.EOF
	}
	return errors.New(a[2].(string))
}

type date time.Time

func (d date) MarshalText() ([]byte, error) {
	return time.Time(d).AppendFormat(nil, time.DateOnly), nil
}

type uuid [16]byte

func (u uuid) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, "%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:]), nil
}

type order struct {
	ID       string `json:"id"`
	Quantity int    `json:"quantity"`
}

type receipt struct {
	ID     string      `json:"id"`
	Amount json.Number `json:"amount"`
	UUID   uuid        `json:"uuid"`
	Date   date        `json:"date"`
}

func typed[Tx any](_ context.Context, _ Tx, order order) (receipt, error) {
	return receipt{order.ID, "12.5", uuid{7}, date(time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC))}, nil
}

// handler decodes the request, and answers 200 with the result or 500 with the error.
func handler[Body any](serve func(context.Context, Body) (any, error)) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		var body Body
		var result any
		err := json.NewDecoder(request.Body).Decode(&body)
		if err == nil || err == io.EOF {
			result, err = serve(request.Context(), body)
		}
		if err != nil {
			http.Error(response, err.Error(), http.StatusInternalServerError)
			return
		}
		_ = json.NewEncoder(response).Encode(result)
	}
}

func (s *service[Tx]) routes(framework framework, endpoints concordat.Endpoints) http.Handler {
	router := http.NewServeMux()
	router.Handle("/v1/branches/", s.participants)
	router.HandleFunc("/readyz", s.participants.Ready)
	router.HandleFunc("/metrics", s.participants.ServeMetrics)
	router.Handle("/client", handler(callClient))
	joined := framework(s.participants.Join(endpoints), http.HandlerFunc(s.endpoint))
	router.Handle("/", joined)
	router.Handle("/handler", s.participants.Forward(s.beforeHandler(joined)))
	router.Handle("/transaction", handler(s.transaction))
	router.Handle("/saga", handler(runSaga))
	router.Handle("/cut", handler(runCut))
	router.Handle("/groups", handler(callGroups))
	router.Handle("/node", handler(runNode))
	router.Handle("/locks", handler(callLocks))
	router.Handle("/once", handler(s.once))
	router.Handle("/sql", handler(func(ctx context.Context, body struct{ SQL string }) (any, error) {
		return nil, s.execPool(ctx, body.SQL)
	}))
	router.Handle("/kept", handler(func(ctx context.Context, body struct{ ID string }) (any, error) {
		err := s.insert(ctx, *s.kept.Load(), body.ID)
		_ = s.commit(ctx, *s.kept.Load())
		return nil, err
	}))
	router.HandleFunc("/detached", func(http.ResponseWriter, *http.Request) { s.detached.Wait() })
	router.HandleFunc("/stop", func(http.ResponseWriter, *http.Request) { s.participants.Stop() })
	return router
}

type onceRequest struct {
	concordat.Record
	TimeMS int64 `json:"time_ms"`
}

func (s *service[Tx]) once(ctx context.Context, body onceRequest) (any, error) {
	body.Time = time.UnixMilli(body.TimeMS)
	return nil, s.participants.Once(ctx, "scenes", body.Record, func(ctx context.Context, tx Tx) error {
		return s.exec(ctx, tx, s.insertNote, body.Headers["id"])
	})
}

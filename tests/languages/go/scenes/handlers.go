package main

import (
	"context"
	"database/sql"
	"errors"
	"net/http"
	"strings"
	"sync"

	concordat "example.org/concordat.git/participant-sdk/go"
)

var levels = map[any]sql.IsolationLevel{
	"read committed": sql.LevelReadCommitted, "repeatable read": sql.LevelRepeatableRead,
	"serializable": sql.LevelSerializable,
}

// from returns the actions that are this one's arguments.
func (a action) from(first int) (actions []action) {
	for _, one := range a[first:] {
		actions = append(actions, one.([]any))
	}
	return actions
}

// handlerRun performs the actions of the comparing suite.
type handlerRun[Tx any] struct {
	*service[Tx]
	last    string
	tx      *Tx             // of the enclosing block
	outside context.Context // of the handler, while a block is open
}

func (h *handlerRun[Tx]) all(ctx context.Context, actions []action) (result any, err error) {
	for _, one := range actions {
		if value, err := h.one(ctx, one); err != nil {
			return nil, err
		} else if value != nil {
			result = value
		}
	}
	return result, nil
}

func (h *handlerRun[Tx]) block(ctx context.Context, level any, work func(context.Context) error) error {
	enclosing, outside := h.tx, h.outside
	defer func() { h.tx, h.outside = enclosing, outside }()
	return h.participants.WithIsolatedTx(ctx, levels[level], func(inside context.Context, tx Tx) error {
		h.tx, h.outside = &tx, ctx
		return work(inside)
	})
}

func (h *handlerRun[Tx]) one(ctx context.Context, a action) (value any, err error) {
	running := func(actions ...action) func(context.Context) error {
		return func(ctx context.Context) (err error) {
			value, err = h.all(ctx, actions)
			return err
		}
	}
	switch a[0] {
	case "block":
		err = h.block(ctx, a[1], running(a.from(2)...))
	case "second":
		err = h.block(h.outside, a[1], running(a.from(2)...))
	case "savepoint":
		enclosing := h.tx
		err = h.savepoint(ctx, *enclosing, func(tx Tx) error {
			h.tx = &tx
			return running(a.from(1)...)(ctx)
		})
		h.tx = enclosing
	case "read", "write":
		if h.tx != nil {
			return h.statement(ctx, a)
		}
		err = h.block(ctx, nil, running(a)) // the page allows no statement on the pool
	case "parallel":
		err = h.parallel(ctx, a.from(1))
	case "bypass":
		err = h.execPool(ctx, a[1].(string))
	case "callback":
		concordat.CurrentBranch(ctx).AfterCommit(func(ctx context.Context) error {
			return errors.Join(h.execPool(ctx, a[1].(string)), errorOf(h.callEndpoint(ctx, "POST", a[2].(string), nil)))
		})
	case "task":
		h.detached.Go(func() { h.task(context.WithoutCancel(ctx), a[1].(string), a[2].(string)) })
	case "save", "insert":
		err = h.block(ctx, nil, func(ctx context.Context) error { return h.insert(ctx, *h.tx, a[1].(string)) })
	case "try":
		_, _ = h.all(ctx, a.from(1))
	case "outside":
		return h.all(concordat.Outside(ctx), a.from(1))
	case "locked", "fenced":
		err = h.underLock(ctx, a[1].(string), a[0] == "fenced", running(a.from(2)...))
	case "once":
		work := func(ctx context.Context, _ *concordat.Hold) error { return running(a.from(3)...)(ctx) }
		ran, err := h.locks.Once(ctx, a[1].(string), a[2].(string), work)
		return map[bool]string{true: "ran", false: "skipped"}[ran], err
	default:
		return h.evaluate(ctx, *new(Tx), a)
	}
	return value, err
}

func (h *handlerRun[Tx]) statement(ctx context.Context, a action) (_ any, err error) {
	text := strings.ReplaceAll(a[1].(string), "$last", h.last)
	if a[0] == "write" {
		return nil, h.exec(ctx, *h.tx, text)
	}
	h.last, err = h.read(ctx, *h.tx, text)
	return h.last, err
}

func (h *handlerRun[Tx]) parallel(ctx context.Context, actions []action) error {
	var running sync.WaitGroup
	failures := make([]error, len(actions))
	for i, one := range actions {
		running.Go(func() { _, failures[i] = (&handlerRun[Tx]{service: h.service}).one(ctx, one) })
	}
	running.Wait()
	return errors.Join(failures...)
}

func (h *handlerRun[Tx]) underLock(ctx context.Context, name string, fences bool, work func(context.Context) error) error {
	return h.locks.Do(ctx, concordat.Exclusive(name), func(ctx context.Context, hold *concordat.Hold) error {
		if !fences {
			return work(ctx)
		}
		return h.block(ctx, nil, func(ctx context.Context) error {
			if err := concordat.CurrentBranch(ctx).Fence(ctx, name, hold.Token()); err != nil {
				return err
			}
			return work(ctx)
		})
	})
}

func (s *service[Tx]) task(ctx context.Context, address, statement string) {
	if response, err := http.Get(address); err == nil {
		_ = response.Body.Close()
		_ = s.participants.WithTx(ctx, func(ctx context.Context, tx Tx) error { return s.exec(ctx, tx, statement) })
	}
}

// beforeHandler is a middleware of the application. It leaves what it has loaded in the header X-Loaded.
func (s *service[Tx]) beforeHandler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		var err error
		if query := request.Header.Get("X-Load"); query != "" {
			loader := &handlerRun[Tx]{service: s}
			_, err = loader.one(request.Context(), action{"read", query})
			request.Header.Set("X-Loaded", loader.last)
		}
		if statement := request.Header.Get("X-Audit"); statement != "" && err == nil {
			err = s.execPool(request.Context(), statement)
		}
		if err != nil {
			http.Error(response, err.Error(), http.StatusInternalServerError)
			return
		}
		next.ServeHTTP(response, request)
	})
}

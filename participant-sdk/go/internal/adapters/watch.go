package adapters

import (
	"context"
	"database/sql"
	"reflect"
	"strings"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// PeekFunc runs a query of the library before a statement of the application. It returns all cells, with spaces.
type PeekFunc func(ctx context.Context, statement string) (string, error)

// Watcher sees each statement of a handle before the database does.
type Watcher func(ctx context.Context, statement string, values []any, peek PeekFunc)

// Watch connects a handle to its Watcher.
type Watch struct {
	SeesStatements bool
	SeesPool       bool              // a use of the pool reaches the PoolUser of its context
	Pool           *WatchedConnector // identifies a watched pool of database/sql, and is nil for any other
	// BorrowingHook names code of the application that may have prepared the connection for this request.
	BorrowingHook string
	watcher       atomic.Pointer[Watcher]
}

func (w *Watch) Set(watcher Watcher) { w.watcher.Store(&watcher) }

func (w *Watch) isOn() bool { return w.watcher.Load() != nil }

func (w *Watch) see(ctx context.Context, statement string, values []any, peek PeekFunc) {
	if watcher := w.watcher.Load(); watcher != nil {
		(*watcher)(ctx, statement, values, peek)
	}
}

// PoolUser hears that a context takes a connection of a watched pool. Its error prevents that.
type PoolUser func(PoolUse) error

// PoolUse is what a pool knows about one use. It is empty for a pgxpool, which sees no statements.
type PoolUse struct {
	Pool      *WatchedConnector
	Statement string
}

// PoolUserKey is the key of a context's PoolUser.
type PoolUserKey struct{}

func tellPoolUser(ctx context.Context, use PoolUse) error {
	if user, exists := shared.Lookup(ctx, PoolUserKey{}).(PoolUser); exists {
		return user(use)
	}
	return nil
}

// WatchPgx makes a *pgxpool.Config tell each PoolUser. It returns false for any other value.
func WatchPgx(config any) bool {
	field := shared.Field(reflect.ValueOf(config), "PrepareConn")
	if !field.CanSet() || field.Type().String() != "func(context.Context, *pgx.Conn) (bool, error)" {
		return false
	}
	prepare := reflect.ValueOf(field.Interface())
	beforeAcquire := shared.Field(reflect.ValueOf(config), "BeforeAcquire") // pgx ignores it beside PrepareConn
	field.Set(reflect.MakeFunc(field.Type(), func(arguments []reflect.Value) []reflect.Value {
		ctx := arguments[0].Interface().(context.Context)
		err := tellPoolUser(ctx, PoolUse{})
		results := []reflect.Value{reflect.ValueOf(true), reflect.ValueOf(&err).Elem()}
		switch {
		case err != nil:
		case !prepare.IsNil():
			noteHook(ctx, "PrepareConn")
			return prepare.Call(arguments)
		case beforeAcquire.IsValid() && !beforeAcquire.IsNil():
			noteHook(ctx, "BeforeAcquire")
			results[0] = beforeAcquire.Call(arguments)[0]
		}
		return results
	}))
	return true
}

type rowsQuerier interface {
	QueryContext(ctx context.Context, statement string, values ...any) (*sql.Rows, error)
}

func peekSQL(querier rowsQuerier) PeekFunc {
	return func(ctx context.Context, statement string) (string, error) {
		lines, err := QueryLines(ctx, querier, statement)
		return strings.Join(lines, " "), err
	}
}

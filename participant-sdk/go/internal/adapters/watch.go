package adapters

import (
	"context"
	"fmt"
	"reflect"
	"regexp"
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

// pgxpool shows no statements. These are the methods that hold a connection for a single one.
var singleUse = regexp.MustCompile(`/pgxpool\.\(\*Pool\)\.(Query|QueryRow|Exec|SendBatch|CopyFrom|Ping)$`)

const guardData = "concordat" // the key of the *PoolGuard in the CustomData of a read-only connection

type pgConn interface {
	CustomData() map[string]any
	ParameterStatus(name string) string
	PID() uint32
}

// WatchPgx makes a *pgxpool.Config obey each PoolGuard. It returns false for any other value.
func WatchPgx(config any) bool {
	field := shared.Field(reflect.ValueOf(config), "PrepareConn")
	onError := shared.Field(reflect.ValueOf(config), "ConnConfig", "OnPgError")
	if !field.CanSet() || !onError.CanSet() || !hasType(field, "func(context.Context, *pgx.Conn) (bool, error)") {
		return false
	}
	prepare, judgeError := reflect.ValueOf(field.Interface()), reflect.ValueOf(onError.Interface())
	beforeAcquire := shared.Field(reflect.ValueOf(config), "BeforeAcquire") // pgx ignores it beside PrepareConn
	field.Set(reflect.MakeFunc(field.Type(), func(arguments []reflect.Value) []reflect.Value {
		ctx, conn := arguments[0].Interface().(context.Context), stateOfPgx(arguments[1]).(pgConn)
		isUsable, err := true, error(nil)
		if conn.CustomData()[guardData] != nil {
			delete(conn.CustomData(), guardData)
			isUsable = queryPgxConn(arguments[1])(ctx, nil, "RESET default_transaction_read_only") == nil
		}
		if isUsable && !prepare.IsNil() {
			noteHook(ctx, "PrepareConn")
			results := prepare.Call(arguments)
			isUsable = results[0].Bool()
			err, _ = shared.As[error](results[1])
		} else if isUsable && beforeAcquire.IsValid() && !beforeAcquire.IsNil() {
			noteHook(ctx, "BeforeAcquire")
			isUsable = beforeAcquire.Call(arguments)[0].Bool()
		}
		if guard := PoolGuardOf(ctx); guard != nil && isUsable && err == nil {
			err = guardPgxConn(ctx, guard, conn, queryPgxConn(arguments[1]))
		}
		return []reflect.Value{reflect.ValueOf(isUsable), reflect.ValueOf(&err).Elem()}
	}))
	onError.Set(reflect.MakeFunc(onError.Type(), func(arguments []reflect.Value) []reflect.Value {
		guard, _ := arguments[0].Interface().(pgConn).CustomData()[guardData].(*PoolGuard)
		if _ = guard.Explain(arguments[1].Interface().(error)); judgeError.IsNil() {
			return []reflect.Value{reflect.ValueOf(true)}
		}
		return judgeError.Call(arguments)
	}))
	return true
}

// guardPgxConn makes the session read-only until its next Acquire. A pooler would pass that setting on to other
// clients, so there it begins a read-only transaction, and pgxpool closes the connection at its release.
func guardPgxConn(ctx context.Context, guard *PoolGuard, conn pgConn, query QueryFunc) error {
	method := shared.FindCaller(singleUse.MatchString).Function
	if strings.HasSuffix(method, "Ping") {
		return nil
	}
	use := PoolUse{IsOpaque: method == ""}
	if !strings.HasSuffix(method, "Exec") && !strings.HasSuffix(method, "CopyFrom") {
		use.Statement = "SELECT" // the method returns rows
	}
	err := guard.Check(use)
	if err != nil || !guard.IsReadOnly || conn.ParameterStatus("default_transaction_read_only") == "on" {
		return err
	}
	conn.CustomData()[guardData] = guard
	const set = "SELECT count(set_config('default_transaction_read_only', 'on', false)) = 1 WHERE pg_backend_pid() = %d"
	var isDirect bool
	if err := query(ctx, &isDirect, fmt.Sprintf(set, conn.PID())); err != nil || isDirect {
		return err
	}
	return query(ctx, nil, BeginReadOnly)
}

// isWatchedPgx compares the code of two functions, which is the same for all results of reflect.MakeFunc.
func isWatchedPgx(pool reflect.Value) bool {
	hook := shared.Field(shared.CallGetter(pool.MethodByName("Config")), "PrepareConn")
	return hook.Kind() == reflect.Func && hook.Pointer() == reflect.MakeFunc(hook.Type(), nil).Pointer()
}

package adapters

import (
	"context"
	"errors"
	"reflect"
	"runtime"
	"sync"
	"sync/atomic"
	"weak"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// If the wait for the synchronous standby is cancelled, the commit succeeds with a warning. Its text is translated,
// but the name of its routine is not.
const standbyWaitRoutine = "SyncRepWaitForLSN"

var errCancelledWait = errors.New("the wait for the synchronous standby was cancelled, so a failover may lose the write")

// cancelledWaits has an *atomic.Int64 for each connection. The key is a weak pointer to its handler of notices.
var cancelledWaits sync.Map

// noticeHandlerOf returns a pointer to the handler of a *pgx.Conn or of a connection of lib/pq, or the zero Value.
// Each connection has its own. pgx exports no way to change it later, and lib/pq's way needs an import.
func noticeHandlerOf(conn reflect.Value) reflect.Value {
	handler := shared.Field(conn, "noticeHandler")
	if pgConn := shared.Field(conn, "pgConn"); pgConn.IsValid() {
		// pgx 5.14 added this method. It still has the handler in config, but no longer calls that one.
		holder := "config"
		if _, isRecent := pgConn.Type().MethodByName("ConnectionInfo"); isRecent {
			holder = "runtime"
		}
		handler = shared.Field(pgConn, holder, "OnNotice")
	}
	if handler.Kind() != reflect.Func || !handler.CanAddr() || handler.Type().NumIn() == 0 || handler.Type().NumOut() > 0 {
		return reflect.Value{}
	}
	return reflect.NewAt(handler.Type(), handler.Addr().UnsafePointer())
}

// watchWaits returns a function that tells whether a wait for the standby has been cancelled since this call.
// The caller must hold the connection during this call. The application's own handler still gets all notices.
func watchWaits(conn reflect.Value) (wasCancelled func() bool) {
	handler := noticeHandlerOf(conn)
	if !handler.IsValid() {
		return func() bool { return false }
	}
	address := (*byte)(handler.UnsafePointer())
	key := weak.Make(address)
	found, isWatched := cancelledWaits.LoadOrStore(key, new(atomic.Int64))
	count := found.(*atomic.Int64)
	if !isWatched {
		runtime.AddCleanup(address, cancelledWaits.Delete, any(key))
		earlier := reflect.ValueOf(handler.Elem().Interface())
		handler.Elem().Set(reflect.MakeFunc(earlier.Type(), func(arguments []reflect.Value) []reflect.Value {
			if shared.TextOf(shared.Field(arguments[len(arguments)-1], "Routine")) == standbyWaitRoutine {
				count.Add(1)
			}
			if earlier.IsNil() {
				return nil
			}
			return earlier.Call(arguments)
		}))
	}
	before := count.Load()
	return func() bool { return count.Load() != before }
}

// watchDriverWaits is watchWaits for a connection of database/sql.
func watchDriverWaits(driverConn any) (wasCancelled func() bool) {
	if pgx := pgxBeneath(driverConn); pgx.IsValid() {
		return watchWaits(pgx)
	}
	return watchWaits(reflect.ValueOf(unwrapped(driverConn)))
}

// replicated fails a statement whose commit the standby may lack, so that its result cannot become an answer.
func replicated(query QueryFunc, watch func() (wasCancelled func() bool)) QueryFunc {
	return func(ctx context.Context, to any, statement string, values ...any) error {
		wasCancelled := watch()
		err := query(ctx, to, statement, values...)
		if err == nil && wasCancelled() {
			return errCancelledWait
		}
		return err
	}
}

package adapters

import (
	"context"
	"database/sql"
	"reflect"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Decisions need the settings and credentials of the application's pool. Neither database/sql nor pgxpool exports the
// function with which it connects. So the connections for decisions come from that pool.

const (
	smallestPinnedPool = 3 // leaves a function its transaction and one more connection
	closeTimeout       = 5 * time.Second
)

// connection is a connection that the application cannot take.
type connection struct {
	query   QueryFunc
	release func(isLost bool)
	takenAt time.Time
}

// Lender gives connections of the application's pool to the DecisionPool.
type Lender struct {
	borrow    func(ctx context.Context) (*connection, error)
	Spare     func() int // how many connections may be kept between statements
	IsPinning bool       // a kept connection counts for the limit of the pool
}

// lenderOfSQL pins one connection, which counts for the limit of the pool. It pins none of a pool that keeps no idle
// connections. Such a pool may have another one beneath it whose size is unknown, as after stdlib.OpenDBFromPool.
func lenderOfSQL(db *sql.DB) *Lender {
	var keepsIdle atomic.Bool
	borrow := func(ctx context.Context) (*connection, error) {
		conn, err := db.Conn(ctx)
		if err != nil {
			return nil, err
		}
		release := func(isLost bool) {
			if isLost {
				Discard(conn)
			}
			closed := db.Stats().MaxIdleClosed
			if conn.Close() == nil && db.Stats().MaxIdleClosed == closed {
				keepsIdle.Store(true)
			}
		}
		return &connection{querySQLConn(conn), release, time.Now()}, nil
	}
	spare := func() int {
		if !keepsIdle.Load() || IsTooSmallToPin(db.Stats().MaxOpenConnections) {
			return 0
		}
		return 1
	}
	return &Lender{borrow: borrow, Spare: spare, IsPinning: true}
}

func IsTooSmallToPin(connections int) bool {
	return connections > 0 && connections < smallestPinnedPool
}

// lenderOfPgx takes connections out of a *pgxpool.Pool with Acquire and Hijack. The pool opens others in their place.
// The result is nil for a pool without these methods.
func lenderOfPgx(pool reflect.Value) *Lender {
	acquire := pool.MethodByName("Acquire")
	if !isPgxAcquire(acquire) {
		return nil
	}
	borrow := func(ctx context.Context) (*connection, error) {
		results := acquire.Call([]reflect.Value{reflect.ValueOf(ctx)})
		if err, failed := shared.As[error](results[1]); failed {
			return nil, err
		}
		conn := shared.CallGetter(results[0].MethodByName("Hijack"))
		return &connection{queryPgxConn(conn), func(bool) { closePgxConn(pool, conn) }, time.Now()}, nil
	}
	return &Lender{borrow: borrow, Spare: func() int { return DecisionConnections }}
}

// isPgxAcquire is true for func(context.Context) (*pgxpool.Conn, error).
func isPgxAcquire(method reflect.Value) bool {
	return hasType(method, "func(context.Context) (*pgxpool.Conn, error)")
}

// queryPgxConn runs statements with autocommit on a *pgx.Conn.
func queryPgxConn(conn reflect.Value) QueryFunc {
	exec, queryRow := conn.MethodByName("Exec"), conn.MethodByName("QueryRow")
	query := func(ctx context.Context, to any, statement string, values ...any) error {
		arguments := []reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(statement), reflect.ValueOf(values)}
		if to == nil {
			err, _ := shared.As[error](exec.CallSlice(arguments)[1])
			return err
		}
		return queryRow.CallSlice(arguments)[0].Interface().(PgxRow).Scan(to)
	}
	return replicated(query, func() func() bool { return watchWaits(conn) })
}

// queryPgxPool takes the connection itself, because the pool's own methods hide its notices.
func queryPgxPool(pool reflect.Value) QueryFunc {
	return func(ctx context.Context, to any, statement string, values ...any) error {
		pooled, err := acquirePgx(ctx, pool)
		if err != nil {
			return err
		}
		defer pooled.release()
		if err = queryPgxConn(pooled.conn)(ctx, to, statement, values...); shared.IsReadOnlyServer(err) {
			_ = pooled.conn.Interface().(interface{ Close(context.Context) error }).Close(ctx)
		}
		return err
	}
}

// closePgxConn closes a connection as its pool would.
func closePgxConn(pool, conn reflect.Value) {
	hook := shared.Field(shared.CallGetter(pool.MethodByName("Config")), "BeforeClose")
	if hook.IsValid() && !hook.IsZero() {
		hook.Call([]reflect.Value{conn})
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	conn.MethodByName("Close").Call([]reflect.Value{reflect.ValueOf(ctx)})
}

package adapters

import (
	"cmp"
	"context"
	"reflect"
	"sync"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// The reasons for which a guard refuses work.
const (
	EndedReason    = "the work has ended its transaction: it must neither commit nor roll back"
	RowsOpenReason = "the work has left the rows of a query open: close them before the function returns"
)

// refuseFunc is the public Refuse. Applications see the errors of a guard, so these have the public type.
type refuseFunc func(reason string) error

// connectionState is the part of pgx's *pgconn.PgConn that describes a connection without a round trip.
type connectionState interface {
	TxStatus() byte
	IsBusy() bool
}

// stateOfPgx returns the state of a *pgx.Conn, or nil for any other value.
func stateOfPgx(conn reflect.Value) connectionState {
	if !shared.Indirect(conn).IsValid() {
		return nil
	}
	state, _ := shared.As[connectionState](shared.CallGetter(conn.MethodByName("PgConn")))
	return state
}

// guard keeps the statements of a handle inside its transaction. Each statement runs between lock and unlock.
// The guard rejects nothing itself. It rolls the driver's transaction back, which then rejects all statements.
type guard struct {
	mutex    sync.Mutex
	inspect  func() (isIdle, isBusy bool) // both are false if the driver does not tell
	rollback func()
	loss     func() error // returns the error with which the server has rolled back; may be nil
	Refuse   refuseFunc
	hasEnded bool
	cause    error // why the transaction has ended, unless the work has ended it
	isClosed bool  // the library holds the mutex; only the library uses this field

	unscanned atomic.Int32 // queries that the handle has put off
	edition   atomic.Int32 // of the handles that are valid
}

// lock waits for the statement under way. It notices if that statement was a COMMIT or a ROLLBACK.
func (g *guard) lock() {
	g.mutex.Lock()
	g.noticeEnd()
}

// lockFor is lock for a handle. A revoked one gets false, and must not touch the connection.
func (g *guard) lockFor(edition int32) (isValid bool) {
	g.mutex.Lock()
	if isValid = edition == g.edition.Load(); isValid {
		g.noticeEnd()
	}
	return isValid
}

func (g *guard) noticeEnd() {
	if !g.hasEnded && g.loss != nil {
		if cause := g.loss(); cause != nil {
			g.fail(cause)
		}
	}
	if !g.hasEnded {
		if isIdle, _ := g.inspect(); isIdle {
			g.end()
		}
	}
}

func (g *guard) unlock() { g.mutex.Unlock() }

func (g *guard) end() {
	if !g.hasEnded {
		g.hasEnded = true
		g.rollback()
	}
}

// fail ends the transaction, and keeps the cause for check.
func (g *guard) fail(cause error) {
	if !g.hasEnded {
		g.cause = cause
		g.end()
	}
}

// abandon serves the Commit and Rollback methods of a handle. Both discard the work.
func (g *guard) abandon(edition int32) error {
	defer g.unlock()
	if g.lockFor(edition) {
		g.end()
	}
	return g.Refuse(EndedReason)
}

// closeHandle makes further statements of the handle wait until release.
func (g *guard) closeHandle() {
	if !g.isClosed {
		g.lock()
		g.isClosed = true
	}
}

// revoke undoes closeHandle for later handles only.
func (g *guard) revoke() {
	g.edition.Add(1)
	g.isClosed = false
	g.unlock()
}

// check returns why the library cannot send a statement of its own.
func (g *guard) check() error {
	if g.hasEnded {
		return cmp.Or(g.cause, g.Refuse(EndedReason))
	}
	if _, isBusy := g.inspect(); isBusy || g.isClosed && g.unscanned.Load() > 0 {
		return g.Refuse(RowsOpenReason)
	}
	return nil
}

// between makes a query wait for the statements of the open handle.
func (g *guard) between(query QueryFunc) QueryFunc {
	return func(ctx context.Context, to any, statement string, values ...any) error {
		g.lock()
		defer g.unlock()
		return query(ctx, to, statement, values...)
	}
}

// commit closes the handle, and commits with the given function if the transaction is intact.
func (g *guard) commit(commit func() error) error {
	g.closeHandle()
	if err := g.check(); err != nil {
		return err
	}
	return commit()
}

// release rolls back what is not committed. Statements that have waited then fail.
func (g *guard) release() {
	g.closeHandle()
	g.end()
	g.unlock()
}

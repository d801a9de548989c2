package adapters

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"reflect"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

func SQLHandle(_ context.Context, tx *sqlTransaction) *sql.Tx { return tx.tx }

func QueryInSQL(tx *sql.Tx) QueryFunc { return querySQL(tx) }

func NewSQLStore[Tx any](
	db *sql.DB, handleOf func(context.Context, *sqlTransaction) Tx, queryIn func(Tx) QueryFunc, refuse refuseFunc,
) *Store[Tx] {
	store := &Store[Tx]{}
	if _, isWatched := db.Driver().(WatchedDriver); !isWatched {
		store.Unwatched = `open it with sql.Open(concordat.Driver("pgx"), url), with the name of your driver, ` +
			"or with sql.OpenDB(concordat.Connector(connector))"
	}
	var bare TransactFunc[Tx]
	transact := func(ctx context.Context, isBare bool, work func(Transaction[Tx]) error) (err error) {
		conn, err := db.Conn(ctx)
		if err != nil {
			return err
		}
		defer func() {
			if shared.IsReadOnlyServer(err) {
				Discard(conn)
			}
			_ = conn.Close()
		}()
		tx := &sqlTransaction{conn: conn, Guard: guard{Refuse: refuse}}
		if err := tx.start(ctx, isBare); err != nil {
			return err
		}
		defer tx.unwatch()
		defer tx.Guard.release()
		if store.Bare() == nil && tx.canBeBare() {
			store.bare.Store(&bare)
		}
		return runSQL(ctx, tx, handleOf, work)
	}
	store.Transact = func(ctx context.Context, work func(Transaction[Tx]) error) error {
		return transact(ctx, false, work)
	}
	bare = func(ctx context.Context, work func(Transaction[Tx]) error) error { return transact(ctx, true, work) }
	connections := func() int { return db.Stats().MaxOpenConnections }
	isClosed := func() bool { return isPoolClosed(db) }
	store.queryPool, store.queryIn, store.connections = querySQLPool(db), queryIn, connections
	store.Lender, store.IsClosed, store.isFull = lenderOfSQL(db), isClosed, func() bool { return IsFull(db) }
	return store
}

func runSQL[Tx any](
	ctx context.Context, tx *sqlTransaction, handleOf func(context.Context, *sqlTransaction) Tx,
	work func(Transaction[Tx]) error,
) error {
	access := TxAccess{Query: tx.query, Watch: &tx.watch, Between: tx.Guard.between(tx.query)}
	tx.withDriver(func(driverConn any) { access.WasWaitCancelled = watchDriverWaits(driverConn) })
	open, commit := openSQL(ctx, tx, handleOf, access, tx.Guard.closeHandle), tx.commitTx
	if tx.bare != nil {
		open.Begin, open.CloseHandle, commit = tx.beginBare, tx.closeBareHandle, tx.checkEnded
	}
	if err := work(open); err != nil {
		return err
	}
	return tx.Guard.commit(commit)
}

func openSQL[Tx any](
	ctx context.Context, tx *sqlTransaction, handleOf func(context.Context, *sqlTransaction) Tx, access TxAccess,
	closeHandle func(),
) Transaction[Tx] {
	return Transaction[Tx]{
		Handle: handleOf(ctx, tx), TxAccess: access, CloseHandle: closeHandle,
		Revoke: tx.revoke, NewHandle: func(ctx context.Context) Tx { return handleOf(ctx, tx) },
	}
}

// IsFull is true if a further statement would wait for a connection.
func IsFull(db *sql.DB) bool {
	stats := db.Stats()
	return stats.MaxOpenConnections > 0 && stats.InUse >= stats.MaxOpenConnections
}

// isPoolClosed takes no connection: the pool checks first whether it is closed, and then the context.
func isPoolClosed(db *sql.DB) bool {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	err := db.PingContext(ended)
	return err != nil && !errors.Is(err, context.Canceled)
}

// Discard makes the pool close a connection, which must have no open *sql.Tx.
func Discard(conn *sql.Conn) { _ = conn.Raw(func(any) error { return driver.ErrBadConn }) }

// sqlQuerier is a pool, a connection or a transaction of database/sql.
type sqlQuerier interface {
	ExecContext(ctx context.Context, statement string, values ...any) (sql.Result, error)
	QueryRowContext(ctx context.Context, statement string, values ...any) *sql.Row
}

func querySQL(querier sqlQuerier) QueryFunc {
	return func(ctx context.Context, to any, statement string, values ...any) error {
		if to == nil {
			_, err := querier.ExecContext(ctx, statement, values...)
			return err
		}
		return querier.QueryRowContext(ctx, statement, values...).Scan(to)
	}
}

// querySQLConn runs statements with autocommit on PostgreSQL.
func querySQLConn(conn *sql.Conn) QueryFunc {
	return replicated(querySQL(conn), func() (wasCancelled func() bool) {
		_ = conn.Raw(func(driverConn any) error { // if this fails, so does the statement
			wasCancelled = watchDriverWaits(driverConn)
			return nil
		})
		return wasCancelled
	})
}

// querySQLPool takes the connection itself, because the pool's own methods hide its notices. Like them, it repeats
// a statement that a broken connection has not sent.
func querySQLPool(db *sql.DB) QueryFunc {
	return func(ctx context.Context, to any, statement string, values ...any) error {
		for left := db.Stats().Idle; ; left-- {
			conn, err := db.Conn(ctx)
			if err != nil {
				return err
			}
			if err = querySQLConn(conn)(ctx, to, statement, values...); shared.IsReadOnlyServer(err) {
				Discard(conn)
			}
			if _ = conn.Close(); left == 0 || !errors.Is(err, driver.ErrBadConn) {
				return err
			}
		}
	}
}

// sqlTransaction is a transaction of database/sql with its connection.
type sqlTransaction struct {
	conn    *sql.Conn
	tx      *sql.Tx
	querier sqlQuerier      // the *sql.Tx, and the connection after the library has closed that
	bare    *bareDriverTx   // nil unless the transaction is bare
	pgx     reflect.Value   // the *pgx.Conn, if there is a state
	state   connectionState // nil unless the driver is pgx
	Guard   guard
	isMySQL bool
	watch   Watch
	watched *watchedConn // nil unless the pool has a WatchedDriver
	barrier barrier
}

// start gets the *sql.Tx. It is bare only if that is wanted and possible.
func (t *sqlTransaction) start(ctx context.Context, isBare bool) (err error) {
	_ = t.conn.Raw(func(driverConn any) error {
		t.watched, _ = driverConn.(*watchedConn)
		return nil
	})
	t.withDriver(func(driverConn any) {
		if _, canExecute := driverConn.(driver.ExecerContext); canExecute {
			t.pgx = pgxBeneath(driverConn)
			t.state = stateOfPgx(t.pgx)
		}
		if t.state == nil && mustShowState(driverConn) {
			err = errStdlibState
		} else if mustShowState(driverConn) && !noticeHandlerOf(t.pgx).IsValid() {
			err = errPgxNotices
		}
	})
	if err != nil {
		return err
	}
	if t.watched != nil {
		t.watch.BorrowingHook = t.watched.borrowingHook
		t.watched.owner.Store(&t.watch)
	}
	if isBare && t.watched != nil && (t.isMySQL || t.canBeBare()) {
		t.bare = &bareDriverTx{conn: t.watched}
		ctx = context.WithValue(ctx, bareKey{}, t.bare)
	}
	if t.tx, err = t.conn.BeginTx(ctx, nil); err != nil {
		t.unwatch()
		return err
	}
	t.querier, t.Guard.inspect, t.Guard.rollback, t.Guard.loss = t.tx, t.inspect, t.rollback, t.barrier.loss
	t.barrier.state, t.barrier.refuse = t.state, t.Guard.Refuse
	t.setBarrier(&t.barrier)
	return nil
}

// setBarrier has no effect unless the pool is watched.
func (t *sqlTransaction) setBarrier(barrier *barrier) {
	if t.watched != nil {
		t.watched.barrier.Store(barrier)
	}
}

// commitTx is the library's own commit.
func (t *sqlTransaction) commitTx() error {
	t.barrier.mayCommit.Store(true)
	defer t.setBarrier(nil)
	return t.tx.Commit()
}

// revoke puts a new *sql.Tx around the same transaction of the server. That one belongs to no request's context,
// whose end would roll it back.
func (t *sqlTransaction) revoke(context.Context) error {
	if err := t.Guard.check(); err != nil {
		return err
	}
	ctx, wasOpen := context.Background(), true
	if t.isMySQL { // closeHandle has ended the *sql.Tx
		t.bare = &bareDriverTx{conn: t.watched}
		ctx = context.WithValue(ctx, bareKey{}, t.bare)
	} else {
		t.watched.keepsTx.Store(true)
		wasOpen = t.closeTx()
		t.watched.keepsTx.Store(false)
	}
	tx, err := t.conn.BeginTx(ctx, nil)
	if err != nil {
		t.Guard.fail(err)
		return err
	}
	t.setBarrier(&t.barrier)
	if t.tx, t.querier = tx, tx; !wasOpen {
		t.Guard.end()
		return t.Guard.check()
	}
	t.Guard.revoke()
	return nil
}

// unwatch precedes the return of the connection to its pool.
func (t *sqlTransaction) unwatch() {
	if t.watched != nil {
		t.watched.owner.Store(nil)
		t.watched.barrier.Store(nil)
	}
}

// withDriver calls the function while no other goroutine can use the connection. It does nothing if that is closed.
func (t *sqlTransaction) withDriver(use func(driverConn any)) {
	_ = t.conn.Raw(func(driverConn any) error {
		use(unwrapped(driverConn))
		return nil
	})
}

func (t *sqlTransaction) inspect() (isIdle, isBusy bool) {
	if t.state != nil {
		t.withDriver(func(any) { isIdle, isBusy = t.state.TxStatus() == 'I', t.state.IsBusy() })
	}
	return isIdle, isBusy
}

// query runs a statement of the library.
func (t *sqlTransaction) query(ctx context.Context, to any, statement string, values ...any) error {
	if err := t.Guard.check(); err != nil {
		return err
	}
	if to == nil && t.state != nil {
		return t.execute(ctx, statement)
	}
	err := querySQL(t.querier)(ctx, to, statement, values...)
	if errors.Is(err, sql.ErrTxDone) {
		return t.Guard.Refuse(EndedReason)
	}
	return err
}

// execute keeps a transaction open if the statement fails. A failed PREPARE TRANSACTION ends the transaction, and a
// goroutine that still has the *sql.Tx would then write with autocommit.
func (t *sqlTransaction) execute(ctx context.Context, statement string) error {
	err := sql.ErrConnDone
	t.withDriver(func(driverConn any) {
		executor := driverConn.(driver.ExecerContext)
		if _, err = executor.ExecContext(ctx, statement, nil); err != nil && t.state.TxStatus() == 'I' {
			_, _ = executor.ExecContext(ctx, "BEGIN", nil)
		}
	})
	return err
}

// pgxBeneath returns the *pgx.Conn of a connection of database/sql, or the zero Value.
func pgxBeneath(driverConn any) reflect.Value {
	return shared.CallGetter(reflect.ValueOf(unwrapped(driverConn)).MethodByName("Conn"))
}

package adapters

import (
	"context"
	"reflect"
	"sync"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// These constraints describe pgx without an import. The compiler infers all their type arguments from the pool.
type (
	PgxRow                   interface{ Scan(to ...any) error }
	PgxStat                  interface{ MaxConns() int32 }
	pgxQuerier[Row, Tag any] interface {
		Exec(ctx context.Context, statement string, values ...any) (Tag, error)
		QueryRow(ctx context.Context, statement string, values ...any) Row
	}
	PgxPool[Tx, Row, Tag, Stat any] interface {
		pgxQuerier[Row, Tag]
		Begin(ctx context.Context) (Tx, error)
		Stat() Stat
	}
	PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn any] interface {
		pgxQuerier[Row, Tag]
		Begin(ctx context.Context) (Tx, error)
		Commit(ctx context.Context) error
		Rollback(ctx context.Context) error
		Query(ctx context.Context, statement string, values ...any) (Rows, error)
		SendBatch(ctx context.Context, batch Batch) Results
		CopyFrom(ctx context.Context, table Table, columns []string, source Source) (int64, error)
		Prepare(ctx context.Context, name, statement string) (Prepared, error)
		LargeObjects() Objects
		Conn() Conn
	}
)

func NewPgxStore[
	Pool PgxPool[Tx, Row, Tag, Stat],
	Tx PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn],
	Row PgxRow, Tag any, Stat PgxStat, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn any,
](pool Pool, refuse refuseFunc, mark savepointMarker) *Store[Tx] {
	queryIn := func(tx Tx) QueryFunc { return queryPgx[Row, Tag](tx) }
	own := &pgxStore[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]{
		pool: reflect.ValueOf(pool), begin: pool.Begin, refuse: refuse, mark: mark,
	}
	connections := func() int { return int(pool.Stat().MaxConns()) }
	isFull := func() bool {
		stat, tells := any(pool.Stat()).(interface{ AcquiredConns() int32 })
		return tells && int(stat.AcquiredConns()) >= connections()
	}
	own.Store = &Store[Tx]{
		Transact: own.transact, queryPool: queryPgx[Row, Tag](pool), queryIn: queryIn, connections: connections,
		Lender: lenderOfPgx(reflect.ValueOf(pool)), isFull: isFull,
	}
	if !isWatchedPgx(own.pool) {
		own.Unwatched = "open it with pgxpool.NewWithConfig(ctx, concordat.WatchPgx(config)). " +
			"If you wrap the pool, keep its method Config"
	}
	handle := &pgxHandle[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]{}
	missingHook := checkPgx[Tx, Row, Tag](own.pool, handle)
	if missingHook == nil && own.Lender != nil && hasType(own.pool, "*pgxpool.Pool") { // a wrapper's methods must run
		own.queryPool = queryPgxPool(own.pool)
	}
	return own.unless(missingHook)
}

type pgxStore[
	Tx PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn],
	Row PgxRow, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn any,
] struct {
	*Store[Tx]
	pool   reflect.Value
	begin  func(context.Context) (Tx, error)
	refuse refuseFunc
	mark   savepointMarker
	probe  sync.Once
	ended  atomic.Pointer[Tx] // a savepoint that has ended, and so rejects all statements
}

// watchPool returns the context in which the transaction takes its connection.
func watchPool(ctx context.Context) (context.Context, *Watch) {
	watch := &Watch{}
	return context.WithValue(Unguarded(ctx), watchKey{}, watch), watch
}

func (s *pgxStore[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]) transact(
	ctx context.Context, work func(Transaction[Tx]) error,
) error {
	watched, watch := watchPool(ctx)
	tx, err := s.begin(watched)
	if err != nil {
		return err
	}
	conn := reflect.ValueOf(tx.Conn())
	state := stateOfPgx(conn)
	if state == nil {
		_ = tx.Rollback(ctx)
		return errPgxState
	}
	if !noticeHandlerOf(conn).IsValid() {
		_ = tx.Rollback(ctx)
		return errPgxNotices
	}
	defer s.probe.Do(func() {
		if offersBare(s.pool, conn) {
			bare := s.transactBare(tx, hasTracer(s.pool))
			s.bare.Store(&bare)
		}
	})
	return s.run(ctx, tx, state, TxAccess{Watch: watch}, work)
}

func (s *pgxStore[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]) transactBare(
	ended Tx, isTraced bool,
) TransactFunc[Tx] {
	return func(ctx context.Context, work func(Transaction[Tx]) error) error {
		watched, watch := watchPool(ctx)
		pooled, err := acquirePgx(watched, s.pool)
		if err != nil {
			return err
		}
		tx := &barePgx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]{
			pooledPgx: pooled, ctx: ctx, ended: ended, isTraced: isTraced,
		}
		return s.run(ctx, tx, tx, TxAccess{Watch: watch, Begin: tx.begin}, work)
	}
}

// run guards the transaction while the work runs, and ends it.
func (s *pgxStore[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]) run(
	ctx context.Context, tx PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn],
	state connectionState, access TxAccess, work func(Transaction[Tx]) error,
) error {
	guard := guardPgx(state, s.refuse, func() { _ = tx.Rollback(ctx) })
	defer guard.release()
	access.Query = func(ctx context.Context, to any, statement string, values ...any) error {
		if err := guard.check(); err != nil {
			return err
		}
		return queryPgx[Row, Tag](tx)(ctx, to, statement, values...)
	}
	access.Between, access.WasWaitCancelled = guard.between(access.Query), watchWaits(reflect.ValueOf(tx.Conn()))
	newHandle := func(ctx context.Context) Tx {
		return any(&pgxHandle[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]{
			tx: tx, ended: &s.ended, guard: guard, edition: guard.edition.Load(), watch: access.Watch,
			markHooks: func() func() { return s.mark(ctx) },
		}).(Tx)
	}
	open := Transaction[Tx]{Handle: newHandle(ctx), TxAccess: access, CloseHandle: guard.closeHandle}
	open.NewHandle = newHandle
	open.Revoke = func(ctx context.Context) error { return s.revoke(ctx, guard, tx.Begin) }
	if s.pool.Type().String() != "*pgxpool.Pool" {
		access.Watch.BorrowingHook = "a wrapper of the pool"
	}
	if err := work(open); err != nil {
		if guard.closeHandle(); shared.IsReadOnlyServer(err) && !guard.hasEnded {
			if conn, canClose := any(tx.Conn()).(interface{ Close(context.Context) error }); canClose {
				_ = conn.Close(ctx)
			}
		}
		return err
	}
	return guard.commit(func() error { return tx.Commit(ctx) })
}

// revoke sends statements only the first time.
func (s *pgxStore[Tx, _, _, _, _, _, _, _, _, _, _]) revoke(
	ctx context.Context, guard *guard, setSavepoint func(context.Context) (Tx, error),
) error {
	if err := guard.check(); err != nil {
		return err
	}
	if s.ended.Load() == nil {
		savepoint, err := setSavepoint(ctx)
		if err == nil {
			err = savepoint.Commit(ctx)
		}
		if err != nil {
			return err
		}
		s.ended.Store(&savepoint)
	}
	guard.revoke()
	return nil
}

func queryPgx[Row PgxRow, Tag any](querier pgxQuerier[Row, Tag]) QueryFunc {
	return func(ctx context.Context, to any, statement string, values ...any) error {
		if to == nil {
			_, err := querier.Exec(ctx, statement)
			return err
		}
		return querier.QueryRow(ctx, statement, values...).Scan(to)
	}
}

func guardPgx(state connectionState, refuse refuseFunc, rollback func()) *guard {
	inspect := func() (isIdle, isBusy bool) {
		return state.TxStatus() == 'I', state.IsBusy()
	}
	return &guard{inspect: inspect, rollback: rollback, Refuse: refuse}
}

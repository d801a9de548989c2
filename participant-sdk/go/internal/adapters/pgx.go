package adapters

import (
	"context"
	"reflect"
	"strings"
	"sync"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// unseenStatement stands for statements whose text the handle does not get. They may change any setting.
const unseenStatement = "SELECT set_config(unknown, unknown, true)"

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
	transact := func(ctx context.Context, work func(Transaction[Tx]) error) error {
		watch := &Watch{SeesStatements: true}
		tx, err := pool.Begin(context.WithValue(ctx, PoolUserKey{}, PoolUser(func() error {
			watch.SeesPool = true
			return nil
		})))
		if err != nil {
			return err
		}
		state := stateOfPgx(reflect.ValueOf(tx.Conn()))
		if state == nil {
			_ = tx.Rollback(ctx)
			return errPgxState
		}
		guard := guardPgx(state, refuse, func() { _ = tx.Rollback(ctx) })
		defer guard.release()
		query := func(ctx context.Context, to any, statement string, values ...any) error {
			if err := guard.check(); err != nil {
				return err
			}
			return queryIn(tx)(ctx, to, statement, values...)
		}
		handle := pgxHandle[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]{
			tx: tx, guard: guard, watch: watch, markHooks: func() func() { return mark(ctx) },
		}
		access := TxAccess{Query: query, Watch: watch, Between: guard.between(query)}
		if err := work(Transaction[Tx]{any(&handle).(Tx), access, guard.closeHandle}); err != nil {
			if guard.closeHandle(); shared.IsReadOnlyServer(err) && !guard.hasEnded {
				if conn, canClose := any(tx.Conn()).(interface{ Close(context.Context) error }); canClose {
					_ = conn.Close(ctx)
				}
			}
			return err
		}
		return guard.commit(func() error { return tx.Commit(ctx) })
	}
	connections := func() int { return int(pool.Stat().MaxConns()) }
	isFull := func() bool {
		stat, tells := any(pool.Stat()).(interface{ AcquiredConns() int32 })
		return tells && int(stat.AcquiredConns()) >= connections()
	}
	store := &Store[Tx]{
		Transact: transact, queryPool: queryPgx[Row, Tag](pool), queryIn: queryIn, connections: connections,
		Lender: lenderOfPgx(reflect.ValueOf(pool)), isFull: isFull,
	}
	handle := &pgxHandle[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]{}
	return store.unless(checkPgx[Tx, Row, Tag](reflect.ValueOf(pool), handle))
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

// pgxHandle implements pgx.Tx, and passes each call through the guard.
type pgxHandle[Tx any, Row PgxRow, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn any] struct {
	tx        PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]
	guard     *guard
	watch     *Watch
	markHooks func() (drop func())
	dropHooks func() // nil unless the handle is a savepoint
}

func (h *pgxHandle[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]) Begin(
	ctx context.Context,
) (Tx, error) {
	h.guard.lock()
	defer h.guard.unlock()
	tx, err := h.tx.Begin(ctx)
	if err != nil {
		return tx, err
	}
	savepoint := *h
	savepoint.tx = any(tx).(PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn])
	savepoint.dropHooks = h.markHooks()
	return any(&savepoint).(Tx), nil
}

// see runs under the guard.
func (h *pgxHandle[_, _, _, _, _, _, _, _, _, _, _]) see(ctx context.Context, statement string, values []any) {
	if !h.watch.isOn() {
		return
	}
	for len(values) > 0 && values[0] != nil && strings.HasPrefix(reflect.TypeOf(values[0]).String(), "pgx.Query") {
		values = values[1:] // options precede the parameters
	}
	h.watch.see(ctx, preparedText(reflect.ValueOf(h.tx.Conn()), statement), values, h.peek)
}

func (h *pgxHandle[_, _, _, _, _, _, _, _, _, _, _]) peek(ctx context.Context, query string) (text string, err error) {
	err = h.tx.QueryRow(ctx, query).Scan(&text)
	return text, err
}

// preparedText returns the SQL of a statement, which may be the name of one that the *pgx.Conn has prepared.
func preparedText(conn reflect.Value, statement string) string {
	prepared := shared.Field(conn, "preparedStatements")
	if prepared.Kind() != reflect.Map || prepared.Type().Key() != reflect.TypeFor[string]() {
		if strings.ContainsAny(statement, " \t\n") {
			return statement
		}
		return unseenStatement
	}
	if text := shared.Field(prepared.MapIndex(reflect.ValueOf(statement)), "SQL"); text.Kind() == reflect.String {
		return text.String()
	}
	return statement
}

func (h *pgxHandle[_, _, _, _, _, _, _, _, _, _, _]) Commit(ctx context.Context) error {
	return h.end(ctx, h.tx.Commit)
}

func (h *pgxHandle[_, _, _, _, _, _, _, _, _, _, _]) Rollback(ctx context.Context) error {
	err := h.end(ctx, h.tx.Rollback)
	if err == nil {
		h.dropHooks()
	}
	return err
}

func (h *pgxHandle[_, _, _, _, _, _, _, _, _, _, _]) end(ctx context.Context, end func(context.Context) error) error {
	if h.dropHooks == nil {
		return h.guard.abandon()
	}
	h.guard.lock()
	defer h.guard.unlock()
	return end(ctx)
}

func (h *pgxHandle[_, _, Tag, _, _, _, _, _, _, _, _]) Exec(
	ctx context.Context, statement string, values ...any,
) (Tag, error) {
	h.guard.lock()
	defer h.guard.unlock()
	h.see(ctx, statement, values)
	return h.tx.Exec(ctx, statement, values...)
}

func (h *pgxHandle[_, _, _, Rows, _, _, _, _, _, _, _]) Query(
	ctx context.Context, statement string, values ...any,
) (Rows, error) {
	h.guard.lock()
	defer h.guard.unlock()
	h.see(ctx, statement, values)
	return h.tx.Query(ctx, statement, values...)
}

// scanFunc implements pgx.Row.
type scanFunc func(to ...any) error

func (f scanFunc) Scan(to ...any) error { return f(to...) }

// QueryRow puts the query off until Scan, so that the guard covers both. Until then its row counts as open.
func (h *pgxHandle[_, Row, _, _, _, _, _, _, _, _, _]) QueryRow(
	ctx context.Context, statement string, values ...any,
) Row {
	h.guard.unscanned.Add(1)
	scanned := sync.OnceFunc(func() { h.guard.unscanned.Add(-1) })
	return any(scanFunc(func(to ...any) error {
		h.guard.lock()
		defer h.guard.unlock()
		scanned()
		h.see(ctx, statement, values)
		return h.tx.QueryRow(ctx, statement, values...).Scan(to...)
	})).(Row)
}

func (h *pgxHandle[_, _, _, _, Batch, Results, _, _, _, _, _]) SendBatch(ctx context.Context, batch Batch) Results {
	h.guard.lock()
	defer h.guard.unlock()
	if queued := shared.Field(reflect.ValueOf(batch), "QueuedQueries"); queued.Kind() == reflect.Slice {
		for _, query := range queued.Seq2() {
			values, _ := shared.As[[]any](shared.Field(query, "Arguments"))
			h.see(ctx, shared.TextOf(shared.Field(query, "SQL")), values)
		}
	}
	return h.tx.SendBatch(ctx, batch)
}

func (h *pgxHandle[_, _, _, _, _, _, Table, Source, _, _, _]) CopyFrom(
	ctx context.Context, table Table, columns []string, source Source,
) (int64, error) {
	h.guard.lock()
	defer h.guard.unlock()
	return h.tx.CopyFrom(ctx, table, columns, source)
}

func (h *pgxHandle[_, _, _, _, _, _, _, _, Prepared, _, _]) Prepare(
	ctx context.Context, name, statement string,
) (Prepared, error) {
	h.guard.lock()
	defer h.guard.unlock()
	return h.tx.Prepare(ctx, name, statement)
}

func (h *pgxHandle[_, _, _, _, _, _, _, _, _, Objects, _]) LargeObjects() Objects {
	return h.tx.LargeObjects()
}

func (h *pgxHandle[_, _, _, _, _, _, _, _, _, _, Conn]) Conn() Conn {
	h.watch.see(context.Background(), unseenStatement, nil, h.peek)
	return h.tx.Conn()
}

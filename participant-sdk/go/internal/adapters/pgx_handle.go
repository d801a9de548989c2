package adapters

import (
	"context"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// unseenStatement stands for statements whose text the handle does not get. They may change any setting.
const unseenStatement = "SELECT set_config(unknown, unknown, true)"

// pgxHandle implements pgx.Tx, and passes each call through the guard.
type pgxHandle[Tx any, Row PgxRow, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn any] struct {
	tx        PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]
	ended     *atomic.Pointer[Tx] // takes the place of tx when the handle is revoked
	guard     *guard
	edition   int32
	watch     *Watch
	markHooks func() (drop func())
	dropHooks func() // nil unless the handle is a savepoint
}

// lock takes the guard, and returns the receiver of the handle's statement.
func (h *pgxHandle[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]) lock() (
	tx PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn],
) {
	if h.guard.lockFor(h.edition) {
		return h.tx
	}
	return any(*h.ended.Load()).(PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn])
}

func (h *pgxHandle[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]) Begin(
	ctx context.Context,
) (Tx, error) {
	defer h.guard.unlock()
	tx, err := h.lock().Begin(ctx)
	if err != nil {
		return tx, err
	}
	savepoint := *h
	savepoint.tx = any(tx).(PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn])
	savepoint.dropHooks = h.markHooks()
	return any(&savepoint).(Tx), nil
}

// isPgxOption is true for the values that may precede the parameters.
func isPgxOption(value any) bool {
	return value != nil && strings.HasPrefix(reflect.TypeOf(value).String(), "pgx.Query")
}

// see runs under the guard.
func (h *pgxHandle[_, _, _, _, _, _, _, _, _, _, _]) see(ctx context.Context, statement string, values []any) {
	if !h.watch.isOn() || h.edition != h.guard.edition.Load() {
		return
	}
	for len(values) > 0 && isPgxOption(values[0]) {
		values = values[1:]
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
		return h.guard.abandon(h.edition)
	}
	defer h.guard.unlock()
	if !h.guard.lockFor(h.edition) {
		return h.guard.Refuse(EndedReason)
	}
	return end(ctx)
}

func (h *pgxHandle[_, _, Tag, _, _, _, _, _, _, _, _]) Exec(
	ctx context.Context, statement string, values ...any,
) (Tag, error) {
	tx := h.lock()
	defer h.guard.unlock()
	h.see(ctx, statement, values)
	return tx.Exec(ctx, statement, values...)
}

func (h *pgxHandle[_, _, _, Rows, _, _, _, _, _, _, _]) Query(
	ctx context.Context, statement string, values ...any,
) (Rows, error) {
	tx := h.lock()
	defer h.guard.unlock()
	h.see(ctx, statement, values)
	return tx.Query(ctx, statement, values...)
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
		tx := h.lock()
		defer h.guard.unlock()
		scanned()
		h.see(ctx, statement, values)
		return tx.QueryRow(ctx, statement, values...).Scan(to...)
	})).(Row)
}

func (h *pgxHandle[_, _, _, _, Batch, Results, _, _, _, _, _]) SendBatch(ctx context.Context, batch Batch) Results {
	tx := h.lock()
	defer h.guard.unlock()
	if queued := shared.Field(reflect.ValueOf(batch), "QueuedQueries"); queued.Kind() == reflect.Slice {
		for _, query := range queued.Seq2() {
			values, _ := shared.As[[]any](shared.Field(query, "Arguments"))
			h.see(ctx, shared.TextOf(shared.Field(query, "SQL")), values)
		}
	}
	return tx.SendBatch(ctx, batch)
}

func (h *pgxHandle[_, _, _, _, _, _, Table, Source, _, _, _]) CopyFrom(
	ctx context.Context, table Table, columns []string, source Source,
) (int64, error) {
	tx := h.lock()
	defer h.guard.unlock()
	return tx.CopyFrom(ctx, table, columns, source)
}

func (h *pgxHandle[_, _, _, _, _, _, _, _, Prepared, _, _]) Prepare(
	ctx context.Context, name, statement string,
) (Prepared, error) {
	tx := h.lock()
	defer h.guard.unlock()
	return tx.Prepare(ctx, name, statement)
}

func (h *pgxHandle[_, _, _, _, _, _, _, _, _, Objects, _]) LargeObjects() Objects {
	if _, isBare := h.tx.(bareTx); isBare { // it sends statements
		h.guard.lock()
		defer h.guard.unlock()
	} else if h.edition != h.guard.edition.Load() {
		return any(*h.ended.Load()).(interface{ LargeObjects() Objects }).LargeObjects()
	}
	return h.tx.LargeObjects()
}

func (h *pgxHandle[_, _, _, _, _, _, _, _, _, _, Conn]) Conn() Conn {
	if bare, isBare := h.tx.(bareTx); isBare && bare.hasOpening() { // the guard may be held otherwise
		h.guard.lock()
		bare.flush()
		h.guard.unlock()
	}
	h.watch.see(context.Background(), unseenStatement, nil, h.peek)
	return h.tx.Conn()
}

package adapters

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// pgxStatements has the methods that a *pgx.Conn and a pgx.Tx have in common.
type pgxStatements[Row, Tag, Rows, Batch, Results, Table, Source, Prepared any] interface {
	pgxQuerier[Row, Tag]
	Query(ctx context.Context, statement string, values ...any) (Rows, error)
	SendBatch(ctx context.Context, batch Batch) Results
	CopyFrom(ctx context.Context, table Table, columns []string, source Source) (int64, error)
	Prepare(ctx context.Context, name, statement string) (Prepared, error)
}

// pooledPgx is a connection of a *pgxpool.Pool for one bare transaction.
type pooledPgx struct {
	conn    reflect.Value // a *pgx.Conn
	state   connectionState
	release func()
}

// offersBare is false for a wrapped pool, whose own Begin must run.
func offersBare(pool, conn reflect.Value) bool {
	begin := conn.MethodByName("BeginTx")
	return hasType(pool, "*pgxpool.Pool") && isPgxAcquire(pool.MethodByName("Acquire")) && canSendBatch(conn) &&
		hasType(begin, "func(context.Context, pgx.TxOptions) (pgx.Tx, error)") &&
		shared.Field(reflect.Zero(begin.Type().In(1)), "BeginQuery").Kind() == reflect.String &&
		shared.Field(reflect.Zero(begin.Type().In(1)), "CommitQuery").Kind() == reflect.String
}

// hasTracer is true if the application may expect each of its statements at a pgx.QueryTracer, which sees no batch.
func hasTracer(pool reflect.Value) bool {
	tracer := shared.Field(shared.CallGetter(pool.MethodByName("Config")), "ConnConfig", "Tracer")
	return !tracer.IsValid() || !tracer.IsZero()
}

func acquirePgx(ctx context.Context, pool reflect.Value) (pooledPgx, error) {
	results := pool.MethodByName("Acquire").Call([]reflect.Value{reflect.ValueOf(ctx)})
	if err, hasFailed := shared.As[error](results[1]); hasFailed {
		return pooledPgx{}, err
	}
	conn := shared.CallGetter(results[0].MethodByName("Conn"))
	return pooledPgx{conn, stateOfPgx(conn), results[0].Interface().(interface{ Release() }).Release}, nil
}

// bareTx is a barePgx without its type arguments.
type bareTx interface {
	hasOpening() bool
	flush()
}

// barePgx implements pgx.Tx for a bare transaction. It needs the guard of a pgxHandle.
type barePgx[Tx any, Row PgxRow, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn any] struct {
	pooledPgx
	ctx context.Context
	// ended is some transaction that has ended. It answers for this one after its end.
	ended PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]
	// adopted is pgx's object for this transaction. Only savepoints and large objects need one.
	adopted  PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]
	isTraced bool
	isClosed bool

	opening   []Statement
	isWaiting atomic.Bool // the opening has not been sent
	result    string
	err       error
}

// begin is a BeginFunc.
func (t *barePgx[_, _, _, _, _, _, _, _, _, _, _]) begin(
	_ context.Context, statements []Statement, mayWait bool,
) (func() (string, error), error) {
	t.opening = statements
	if t.isWaiting.Store(true); !mayWait || t.isTraced {
		t.flush()
	}
	return func() (string, error) { t.flush(); return t.result, t.err }, t.err
}

func (t *barePgx[_, _, _, _, _, _, _, _, _, _, _]) hasOpening() bool { return t.isWaiting.Load() }

// flush sends the opening by itself, if it still waits.
func (t *barePgx[_, _, _, _, _, _, _, _, _, _, _]) flush() {
	if !t.isWaiting.Swap(false) {
		return
	}
	if t.result, t.err = selectLast(t.ctx, t.conn, t.opening); t.state.TxStatus() == 'I' {
		// No transaction has begun, so statements of the work would commit by themselves.
		_ = t.conn.Interface().(interface{ Close(context.Context) error }).Close(t.ctx)
	}
}

// travels is true for a statement that does in a batch what it does alone. One without values need not be prepared.
func (t *barePgx[_, _, _, _, _, _, _, _, _, _, _]) travels(statement string, values []any) bool {
	return t.isWaiting.Load() && len(values) > 0 && !isPgxOption(values[0]) && !strings.Contains(statement, ";")
}

// sendWithOpening returns false if nothing has run, because pgx could not prepare a statement or encode a value.
func (t *barePgx[_, _, _, _, _, _, _, _, _, _, _]) sendWithOpening(
	ctx context.Context, statement Statement, read func(results any) error,
) (hasRun bool, err error) {
	t.isWaiting.Store(false)
	batch := sendBatch(ctx, t.conn, append(slices.Clip(t.opening), statement))
	if t.result, t.err = batch.textOfLast(len(t.opening)); t.err == nil {
		return true, cmp.Or(read(batch.Closer), batch.Close())
	}
	if _ = batch.Close(); t.state.TxStatus() == 'I' {
		t.isWaiting.Store(true)
		return false, nil
	}
	return true, t.err
}

// target sends the opening, and returns what takes the next statement.
func (t *barePgx[_, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, _, _]) target() pgxStatements[
	Row, Tag, Rows, Batch, Results, Table, Source, Prepared,
] {
	if t.flush(); t.isClosed {
		return t.ended
	}
	return t.conn.Interface().(pgxStatements[Row, Tag, Rows, Batch, Results, Table, Source, Prepared])
}

func (t *barePgx[_, _, Tag, _, _, _, _, _, _, _, _]) Exec(
	ctx context.Context, statement string, values ...any,
) (tag Tag, err error) {
	read := func(results any) (err error) {
		tag, err = results.(interface{ Exec() (Tag, error) }).Exec()
		return err
	}
	if t.travels(statement, values) {
		if hasRun, err := t.sendWithOpening(ctx, Statement{statement, values}, read); hasRun {
			return tag, err
		}
	}
	return t.target().Exec(ctx, statement, values...)
}

func (t *barePgx[_, Row, _, _, _, _, _, _, _, _, _]) QueryRow(
	ctx context.Context, statement string, values ...any,
) Row {
	return any(scanFunc(func(to ...any) error {
		read := func(results any) error { return results.(interface{ QueryRow() Row }).QueryRow().Scan(to...) }
		if t.travels(statement, values) {
			if hasRun, err := t.sendWithOpening(ctx, Statement{statement, values}, read); hasRun {
				return err
			}
		}
		return t.target().QueryRow(ctx, statement, values...).Scan(to...)
	})).(Row)
}

func (t *barePgx[_, _, _, Rows, _, _, _, _, _, _, _]) Query(
	ctx context.Context, statement string, values ...any,
) (Rows, error) {
	return t.target().Query(ctx, statement, values...)
}

func (t *barePgx[_, _, _, _, Batch, Results, _, _, _, _, _]) SendBatch(ctx context.Context, batch Batch) Results {
	return t.target().SendBatch(ctx, batch)
}

func (t *barePgx[_, _, _, _, _, _, Table, Source, _, _, _]) CopyFrom(
	ctx context.Context, table Table, columns []string, source Source,
) (int64, error) {
	return t.target().CopyFrom(ctx, table, columns, source)
}

func (t *barePgx[_, _, _, _, _, _, _, _, Prepared, _, _]) Prepare(
	ctx context.Context, name, statement string,
) (Prepared, error) {
	return t.target().Prepare(ctx, name, statement)
}

// adopt lets pgx begin and commit with empty statements.
func (t *barePgx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn]) adopt() (
	PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn], error,
) {
	if t.flush(); t.isClosed {
		return t.ended, nil
	}
	if t.adopted == nil {
		begin := t.conn.MethodByName("BeginTx")
		options := reflect.New(begin.Type().In(1)).Elem()
		options.FieldByName("BeginQuery").SetString(";")
		options.FieldByName("CommitQuery").SetString(";")
		results := begin.Call([]reflect.Value{reflect.ValueOf(t.ctx), options})
		if err, hasFailed := shared.As[error](results[1]); hasFailed {
			return t.ended, err
		}
		reflect.ValueOf(&t.adopted).Elem().Set(results[0])
	}
	return t.adopted, nil
}

func (t *barePgx[Tx, _, _, _, _, _, _, _, _, _, _]) Begin(ctx context.Context) (savepoint Tx, err error) {
	tx, err := t.adopt()
	if err != nil {
		return savepoint, err
	}
	return tx.Begin(ctx)
}

func (t *barePgx[_, _, _, _, _, _, _, _, _, Objects, _]) LargeObjects() Objects {
	tx, _ := t.adopt() // after an error each use of the result fails
	return tx.LargeObjects()
}

func (t *barePgx[_, _, _, _, _, _, _, _, _, _, Conn]) Conn() Conn { return t.conn.Interface().(Conn) }

// Commit only checks that the library has committed.
func (t *barePgx[_, _, _, _, _, _, _, _, _, _, _]) Commit(context.Context) error {
	if t.state.TxStatus() != 'I' {
		return errNotEnded
	}
	return nil
}

// Rollback returns the connection to the pool, which closes one that is not idle. Call it once.
func (t *barePgx[_, _, _, _, _, _, _, _, _, _, _]) Rollback(ctx context.Context) (err error) {
	defer t.release()
	if t.isWaiting.Swap(false) {
		t.err = errNotBegun
	}
	if t.state.TxStatus() != 'I' {
		_, err = t.target().Exec(ctx, "ROLLBACK")
	}
	if t.isClosed = true; t.adopted != nil {
		_ = t.adopted.Commit(ctx)
	}
	return err
}

func (t *barePgx[_, _, _, _, _, _, _, _, _, _, _]) TxStatus() byte {
	if t.isWaiting.Load() {
		return 'T'
	}
	return t.state.TxStatus()
}

func (t *barePgx[_, _, _, _, _, _, _, _, _, _, _]) IsBusy() bool { return t.state.IsBusy() }

package adapters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
)

// The driver neither begins nor ends a bare transaction. The library does that with SQL, which shares round trips with
// its other statements. If the work fails, the store still rolls back.

var (
	errNotBegun = errors.New("concordat: the transaction was closed before it began")
	errNotEnded = errors.New("concordat: the library has not ended its transaction")
)

// Statement is SQL with the values of its parameters.
type Statement struct {
	Text   string
	Values []any
}

// BeginFunc sends the statements that begin a bare transaction on PostgreSQL, in one round trip. With mayWait it may
// keep them until the handle's first statement. The result is the text that the last one selects, or "" for NULL.
// If they have waited, call it after CloseHandle.
type BeginFunc func(ctx context.Context, statements []Statement, mayWait bool) (result func() (string, error), _ error)

// pgxBatch is the pgx.BatchResults of statements that have been sent.
type pgxBatch struct {
	results reflect.Value
	io.Closer
}

// canSendBatch is true for a *pgx.Conn with the members that pgxBatch uses.
func canSendBatch(conn reflect.Value) bool {
	send := conn.MethodByName("SendBatch")
	if !hasType(send, "func(context.Context, *pgx.Batch) pgx.BatchResults") {
		return false
	}
	results := send.Type().Out(0)
	exec, _ := results.MethodByName("Exec")
	queryRow, _ := results.MethodByName("QueryRow")
	queue := reflect.Zero(send.Type().In(1)).MethodByName("Queue")
	return hasType(queue, "func(string, ...interface {}) *pgx.QueuedQuery") &&
		fmt.Sprint(exec.Type, queryRow.Type) == "func() (pgconn.CommandTag, error) func() pgx.Row" &&
		results.Implements(reflect.TypeFor[io.Closer]())
}

func sendBatch(ctx context.Context, conn reflect.Value, statements []Statement) pgxBatch {
	send := conn.MethodByName("SendBatch")
	batch := reflect.New(send.Type().In(1).Elem())
	queue := batch.MethodByName("Queue")
	for _, one := range statements {
		queue.CallSlice([]reflect.Value{reflect.ValueOf(one.Text), reflect.ValueOf(one.Values)})
	}
	results := send.Call([]reflect.Value{reflect.ValueOf(ctx), batch})[0]
	return pgxBatch{results, results.Interface().(io.Closer)}
}

// Close frees the connection. After the error of a row, pgx 5.7 does that only in a second call.
func (b pgxBatch) Close() error {
	err := b.Closer.Close()
	if err != nil {
		_ = b.Closer.Close()
	}
	return err
}

// textOfLast reads the results of so many statements.
func (b pgxBatch) textOfLast(count int) (string, error) {
	exec := b.results.MethodByName("Exec")
	for range count - 1 {
		if err, hasFailed := exec.Call(nil)[1].Interface().(error); hasFailed {
			return "", err
		}
	}
	var text *string
	err := b.results.MethodByName("QueryRow").Call(nil)[0].Interface().(PgxRow).Scan(&text)
	return *cmp.Or(text, new(string)), err
}

// selectLast sends the statements in one round trip, and returns the text that the last one selects.
func selectLast(ctx context.Context, conn reflect.Value, statements []Statement) (string, error) {
	batch := sendBatch(ctx, conn, statements)
	text, err := batch.textOfLast(len(statements))
	return text, cmp.Or(err, batch.Close())
}

package adapters

import (
	"context"
	"errors"
	"io"
	"reflect"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// PipelineFunc sends statements without values in one round trip, each as a message of its own. The server skips those
// after an error. The error is errors.ErrUnsupported if the driver cannot do that.
type PipelineFunc func(ctx context.Context, statements []string) error

// sendUnprepared is the PipelineFunc of a *pgx.Conn. It passes by pgx's cache, which each text would enter.
func sendUnprepared(ctx context.Context, conn reflect.Value, statements []string) error {
	if stateOfPgx(conn) == nil {
		return errors.ErrUnsupported
	}
	send := shared.CallGetter(conn.MethodByName("PgConn")).MethodByName("ExecBatch")
	if !hasType(send, "func(context.Context, *pgconn.Batch) *pgconn.MultiResultReader") {
		return errors.ErrUnsupported
	}
	batch := reflect.New(send.Type().In(1).Elem())
	queue, canQueue := shared.As[interface {
		ExecParams(statement string, values [][]byte, types []uint32, valueFormats, resultFormats []int16)
	}](batch)
	if !canQueue {
		return errors.ErrUnsupported
	}
	for _, statement := range statements {
		queue.ExecParams(statement, nil, nil, nil, nil)
	}
	return send.Call([]reflect.Value{reflect.ValueOf(ctx), batch})[0].Interface().(io.Closer).Close()
}

func hasType(value reflect.Value, name string) bool {
	return value.IsValid() && value.Type().String() == name
}

// pgxBeneath returns the *pgx.Conn of a connection of database/sql, or the zero Value.
func pgxBeneath(driverConn any) reflect.Value {
	return shared.CallGetter(reflect.ValueOf(unwrapped(driverConn)).MethodByName("Conn"))
}

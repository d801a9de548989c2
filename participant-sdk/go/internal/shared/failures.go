package shared

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"net"
	"reflect"
	"slices"
	"strings"
)

var (
	ErrPoolTimeout = errors.New("the pool had no free connection in time")

	// Serialization failure, deadlock, lock time-out and statement time-out.
	ConflictStates = []string{"40001", "40P01", "55P03", "57014"}
)

const ConflictMark = "retryable: "

// ServerError is an error of PostgreSQL, as pgx and lib/pq report it.
type ServerError interface {
	error
	SQLState() string
}

// SQLState returns PostgreSQL's code for an error, or "" if the error does not come from the server.
func SQLState(err error) string {
	if server, ok := errors.AsType[ServerError](err); ok {
		return server.SQLState()
	}
	return ""
}

// EndsSession is true for the codes with which the server closes a connection.
func EndsSession(state string) bool {
	return strings.HasPrefix(state, "08") || strings.HasPrefix(state, "57") && state != "57014"
}

// IsUnavailable is true for the codes of a database that cannot do any work now. 25006 follows a fail-over.
// concordat_answer() explains 53200, which means that max_prepared_transactions is too small.
func IsUnavailable(state string) bool {
	return EndsSession(state) || strings.HasPrefix(state, "53") && state != "53200" || state == "25006"
}

// IsConnectionLost judges errors of the library's own statements. It must not see errors of a participant's function,
// because HTTP clients and decoders return the same types.
func IsConnectionLost(err error) bool {
	if state := SQLState(err); state != "" {
		return EndsSession(state) || state == "25006"
	}
	losses := []error{driver.ErrBadConn, sql.ErrConnDone, io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, ErrPoolTimeout}
	var network net.Error
	var ofPgx interface{ SafeToRetry() bool }
	return slices.ContainsFunc(losses, func(loss error) bool { return errors.Is(err, loss) }) ||
		IsContextError(err) || errors.As(err, &network) || errors.As(err, &ofPgx) ||
		errors.As(err, new(LostConnection))
}

func IsContextError(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// IsStalePlan is true if a migration has changed the result type of a cached statement.
func IsStalePlan(server ServerError) bool {
	routine := Field(reflect.ValueOf(server), "Routine")
	return server.SQLState() == "0A000" && routine.String() == "RevalidateCachedQuery"
}

// MessageOf returns the server's message without the severity and the code that drivers add.
func MessageOf(server ServerError) string {
	if message := Field(reflect.ValueOf(server), "Message"); message.Kind() == reflect.String {
		return FirstLine(message.String())
	}
	return FirstLine(server.Error())
}

package concordat

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"net"
	"strings"
)

// Store is all that the package needs of a service's database library. SQL and Pgx make one.
type Store[Tx any] interface {
	// Transaction commits when the work returns nil. Else it rolls back, and returns the error.
	Transaction(ctx context.Context, work func(Tx) error) error
	// Query scans the first column of the first row into `to`. With tx it is a part of that transaction. Without, it
	// runs by itself: autocommit. Where `to` is nil there are no values, and it may be several statements, which go to
	// the server in one message.
	Query(ctx context.Context, tx *Tx, to any, statement string, values ...any) error
}

// Sized is a store that knows how many connections its pool may open. 0: any number.
type Sized interface{ Connections() int }

// SQL is the store of database/sql, whatever its driver.
func SQL(db *sql.DB) Store[*sql.Tx] { return database{db} }

type database struct{ db *sql.DB }

func (d database) Transaction(ctx context.Context, work func(*sql.Tx) error) error {
	tx, err := d.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // nothing after a commit, and an empty transaction after PREPARE TRANSACTION
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

func (d database) Connections() int { return d.db.Stats().MaxOpenConnections }

func (d database) Query(ctx context.Context, tx **sql.Tx, to any, statement string, values ...any) error {
	var on interface {
		ExecContext(context.Context, string, ...any) (sql.Result, error)
		QueryRowContext(context.Context, string, ...any) *sql.Row
	} = d.db
	if tx != nil {
		on = *tx
	}
	if to == nil {
		_, err := on.ExecContext(ctx, statement)
		return err
	}
	return on.QueryRowContext(ctx, statement, values...).Scan(to)
}

// What Pgx needs of pgx. The compiler finds the types, so that this package imports nothing of it.
type (
	pgxQueries[Row, Tag any] interface {
		Exec(ctx context.Context, statement string, values ...any) (Tag, error)
		QueryRow(ctx context.Context, statement string, values ...any) Row
	}
	pgxPool[Tx, Row, Tag, Stat any] interface {
		pgxQueries[Row, Tag]
		Begin(ctx context.Context) (Tx, error)
		Stat() Stat
	}
	pgxTx[Row, Tag any] interface {
		pgxQueries[Row, Tag]
		Commit(ctx context.Context) error
		Rollback(ctx context.Context) error
	}
	pgxRow  interface{ Scan(to ...any) error }
	pgxStat interface{ MaxConns() int32 }
)

// Pgx is the store of pgx: Pgx(pool) with a *pgxpool.Pool. The work gets a pgx.Tx.
func Pgx[Pool pgxPool[Tx, Row, Tag, Stat], Tx pgxTx[Row, Tag], Row pgxRow, Tag any, Stat pgxStat](pool Pool) Store[Tx] {
	return pgxDatabase[Pool, Tx, Row, Tag, Stat]{pool}
}

type pgxDatabase[Pool pgxPool[Tx, Row, Tag, Stat], Tx pgxTx[Row, Tag], Row pgxRow, Tag any, Stat pgxStat] struct{ pool Pool }

func (d pgxDatabase[Pool, Tx, Row, Tag, Stat]) Connections() int {
	return int(d.pool.Stat().MaxConns())
}

func (d pgxDatabase[Pool, Tx, Row, Tag, Stat]) Transaction(ctx context.Context, work func(Tx) error) error {
	tx, err := d.pool.Begin(ctx)
	if err != nil {
		return err
	}
	defer tx.Rollback(ctx) // as above
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit(ctx)
}

func (d pgxDatabase[Pool, Tx, Row, Tag, Stat]) Query(ctx context.Context, tx *Tx, to any, statement string, values ...any) error {
	var on pgxQueries[Row, Tag] = d.pool
	if tx != nil {
		on = *tx
	}
	if to == nil {
		_, err := on.Exec(ctx, statement)
		return err
	}
	return on.QueryRow(ctx, statement, values...).Scan(to)
}

// serverError is one of PostgreSQL, as pgx and lib/pq have it.
type serverError interface {
	error
	SQLState() string
}

// sqlstate is PostgreSQL's code for an error. Empty: it is no error of the server.
func sqlstate(err error) string {
	var of serverError
	if errors.As(err, &of) {
		return of.SQLState()
	}
	return ""
}

// isConnectionLost: nobody knows whether the last statement has had an effect. The server ends a session with classes
// 08 and 57, and refuses writes with 25006 after a fail-over.
func isConnectionLost(err error) bool {
	if state := sqlstate(err); state != "" {
		return strings.HasPrefix(state, "08") || strings.HasPrefix(state, "57") && state != "57014" || state == "25006"
	}
	for _, one := range []error{driver.ErrBadConn, sql.ErrConnDone, io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, context.DeadlineExceeded, context.Canceled} {
		if errors.Is(err, one) {
			return true
		}
	}
	var ofNetwork net.Error
	var ofConnection interface{ SafeToRetry() bool } // pgx's
	return errors.As(err, &ofNetwork) || errors.As(err, &ofConnection)
}

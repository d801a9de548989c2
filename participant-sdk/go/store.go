package concordat

import (
	"context"
	"database/sql"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Store connects the package to a database library. [SQL], [Pgx] and [GORM] return one.
// Other implementations work only on PostgreSQL.
type Store[Tx any] interface {
	// Transaction runs the work in a new transaction. It commits if the work returns nil. Otherwise it rolls back,
	// and returns the error.
	Transaction(ctx context.Context, work func(Tx) error) error
	// Query scans the first column of the first row into to. It runs in tx, or with autocommit if tx is nil.
	// If to is nil, there are no values, and the text may have several statements. They must reach the server in one
	// message, and not as a prepared statement.
	Query(ctx context.Context, tx *Tx, to any, statement string, values ...any) error
}

// Sized is an optional interface of a [Store].
type Sized interface {
	// Connections returns how many connections the pool may open, or 0 if it has no limit.
	Connections() int
}

// queryOf binds Store.Query to a transaction, or to the pool if tx is nil.
func queryOf[Tx any](store Store[Tx], tx *Tx) adapters.QueryFunc {
	return func(ctx context.Context, to any, statement string, values ...any) error {
		return store.Query(adapters.Unguarded(ctx), tx, to, statement, values...)
	}
}

// transact runs the work in a transaction of any store. The time-out limits only the wait until the work begins.
// An error of the work is the result, even if the store reports success.
func transact[Tx any](
	ctx context.Context, store Store[Tx], poolTimeout time.Duration, work func(adapters.Transaction[Tx]) error,
) error {
	return transactWith(ctx, transactorOf(store), poolTimeout, work)
}

// holdTransaction begins a transaction that may outlive the request. release gives the store the result of the work,
// which must not be nil, and returns when the connection is free.
func holdTransaction[Tx any](
	ctx context.Context, store Store[Tx], poolTimeout time.Duration,
) (tx adapters.Transaction[Tx], release func(result error), err error) {
	begun, results, ended := make(chan adapters.Transaction[Tx]), make(chan error), make(chan error)
	var result error
	wait := func(tx adapters.Transaction[Tx]) error {
		if result == nil { // a store may try again, but a handler and its calls cannot be repeated
			begun <- tx
			result = <-results
		}
		return result
	}
	go func() { ended <- shared.Recovering(func() error { return transact(ctx, store, poolTimeout, wait) }) }()
	select {
	case tx = <-begun:
		return tx, func(result error) { results <- result; <-ended }, nil
	case err = <-ended:
		return tx, nil, err
	}
}

func transactWith[Tx any](
	ctx context.Context, transactor adapters.TransactFunc[Tx], poolTimeout time.Duration,
	work func(adapters.Transaction[Tx]) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(poolTimeout, func() { cancel(shared.ErrPoolTimeout) })
	defer timer.Stop()
	hasBegun, workErr := false, shared.ErrPoolTimeout
	run := func(tx adapters.Transaction[Tx]) error {
		if hasBegun = hasBegun || timer.Stop(); hasBegun { // a store may repeat the work
			workErr = work(tx)
		}
		return workErr
	}
	err := transactor(ctx, run)
	if workErr != nil && (hasBegun || err == nil || context.Cause(ctx) == shared.ErrPoolTimeout) {
		return workErr
	}
	return err
}

func transactorOf[Tx any](store Store[Tx]) adapters.TransactFunc[Tx] {
	if builtin, isBuiltin := store.(*adapters.Store[Tx]); isBuiltin {
		return builtin.Transact
	}
	return func(ctx context.Context, work func(adapters.Transaction[Tx]) error) error {
		return store.Transaction(adapters.Unguarded(ctx), func(tx Tx) error {
			query := queryOf(store, &tx)
			access := adapters.TxAccess{Query: query, Between: query, Watch: &adapters.Watch{}}
			return work(adapters.Transaction[Tx]{Handle: tx, TxAccess: access, CloseHandle: func() {}})
		})
	}
}

// checkPool panics unless the pool suits the service. Nothing can tell that of the application's own store.
// MySQL always needs the watch, because statements after an ignored deadlock would commit separately.
func checkPool[Tx any](store Store[Tx], takesPart bool) {
	if builtin, isBuiltin := store.(*adapters.Store[Tx]); isBuiltin && builtin.Flaw != "" {
		panic("concordat: " + builtin.Flaw)
	} else if isBuiltin && builtin.Unwatched != "" && (takesPart || builtin.MySQL != nil) {
		panic("concordat: the pool is not watched, so a write could survive an abort: " + builtin.Unwatched)
	}
}

// GORM returns the store for a *gorm.DB. Functions get a *gorm.DB that is bound to the transaction and to the context
// of the branch. Its Transaction method uses a savepoint. GORM panics if db has no *sql.DB beneath it.
func GORM[DB adapters.GORMDB[DB]](db DB) Store[DB] {
	return adapters.NewGORMStore(db, Refuse, markSavepoint)
}

// MySQL is [SQL] for MySQL or MariaDB. Use it if a wrapper, such as a tracer, hides go-sql-driver/mysql from SQL.
func MySQL(db *sql.DB) Store[*sql.Tx] {
	return adapters.NewMySQLStore(&adapters.MySQLPool{DB: db}, adapters.SQLHandle, adapters.QueryInSQL, Refuse)
}

// mysqlPoolOf returns nil unless the store is one of the package's own on MySQL.
func mysqlPoolOf[Tx any](store Store[Tx]) *adapters.MySQLPool {
	if builtin, isBuiltin := store.(*adapters.Store[Tx]); isBuiltin {
		return builtin.MySQL
	}
	return nil
}

// Pgx returns the store for a *pgxpool.Pool. Functions get a pgx.Tx. Call it as Pgx(pool), without type arguments.
func Pgx[
	Pool adapters.PgxPool[Tx, Row, Tag, Stat],
	Tx adapters.PgxTx[Tx, Row, Tag, Rows, Batch, Results, Table, Source, Prepared, Objects, Conn],
	Row adapters.PgxRow, Tag any, Stat adapters.PgxStat,
	Rows, Batch, Results, Table, Source, Prepared, Objects, Conn any,
](pool Pool) Store[Tx] {
	return adapters.NewPgxStore(pool, Refuse, markSavepoint)
}

// SQL returns the store for database/sql, with any driver for PostgreSQL, or with go-sql-driver/mysql.
// Functions get a *sql.Tx.
func SQL(db *sql.DB) Store[*sql.Tx] {
	if adapters.HasMySQLDriver(db) {
		return MySQL(db)
	}
	return adapters.NewSQLStore(db, adapters.SQLHandle, adapters.QueryInSQL, Refuse)
}

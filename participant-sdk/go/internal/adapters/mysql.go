package adapters

import (
	"context"
	"database/sql"
	"reflect"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

func HasMySQLDriver(db *sql.DB) bool {
	own := db.Driver()
	if wrapper, isWatched := own.(WatchedDriver); isWatched {
		own = wrapper.Driver
	}
	driver := shared.Indirect(reflect.ValueOf(own))
	return driver.IsValid() && driver.Type().Name() == "MySQLDriver"
}

// MySQLPool is a pool of connections to MySQL or MariaDB.
type MySQLPool struct {
	*sql.DB
	DriverName, DSN string // the arguments of sql.Open, if they are known
}

func NewMySQLStore[Tx any](
	pool *MySQLPool, handleOf func(context.Context, *sqlTransaction) Tx, queryIn func(Tx) QueryFunc, refuse refuseFunc,
) *Store[Tx] {
	store := NewSQLStore(pool.DB, handleOf, queryIn, refuse)
	store.MySQL, store.Lender, store.queryPool = pool, nil, pool.query
	store.Unwatched = strings.Replace(store.Unwatched, "pgx", "mysql", 1)
	transactor := func(isBare bool) TransactFunc[Tx] {
		return func(ctx context.Context, work func(Transaction[Tx]) error) error {
			return pool.transact(ctx, refuse, isBare, func(tx *MySQLTransaction) error {
				access := TxAccess{Query: tx.query, Between: tx.Guard.between(tx.query), MySQL: tx, Watch: &tx.watch}
				return work(openSQL(ctx, tx.sqlTransaction, handleOf, access, tx.closeHandle))
			})
		}
	}
	bare := transactor(true) // MySQLTransaction also copes with a driver that begins the transaction
	store.Transact = transactor(false)
	store.bare.Store(&bare)
	return store
}

// WithConn lends a connection, and closes it if the server has become read-only.
func (p *MySQLPool) WithConn(ctx context.Context, use func(*sql.Conn) error) error {
	conn, err := p.Conn(ctx)
	if err != nil {
		return shared.LostConnection{Cause: err}
	}
	defer conn.Close()
	if err = use(conn); shared.IsReadOnlyServer(err) {
		Discard(conn)
	}
	return err
}

// CloseIdle closes the idle connections. It stops if requests have taken them in the meantime.
func (p *MySQLPool) CloseIdle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	for range p.Stats().Idle {
		_ = p.WithConn(ctx, func(conn *sql.Conn) error { Discard(conn); return nil })
	}
}

func (p *MySQLPool) query(ctx context.Context, to any, statement string, values ...any) error {
	return p.WithConn(ctx, func(conn *sql.Conn) error { return QueryMySQL(conn)(ctx, to, statement, values...) })
}

// transact commits if the work returns nil. Once the transaction has begun, the context no longer ends it:
// database/sql would roll back on a goroutine of its own, and without XA ROLLBACK.
func (p *MySQLPool) transact(
	ctx context.Context, refuse refuseFunc, isBare bool, work func(*MySQLTransaction) error,
) error {
	return p.WithConn(ctx, func(conn *sql.Conn) error {
		steady, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		detach := context.AfterFunc(ctx, cancel)
		begun := &sqlTransaction{conn: conn, Guard: guard{Refuse: refuse}, isMySQL: true}
		err := begun.start(steady, isBare)
		if err == nil {
			defer begun.unwatch()
		}
		if !detach() {
			err = ctx.Err()
		}
		if err != nil {
			return shared.JudgeMySQL(err)
		}
		tx := &MySQLTransaction{sqlTransaction: begun}
		defer tx.release(steady)
		if err := work(tx); err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		return tx.commit(steady)
	})
}

func QueryMySQL(querier sqlQuerier) QueryFunc {
	return func(ctx context.Context, to any, statement string, values ...any) error {
		return shared.JudgeMySQL(querySQL(querier)(ctx, to, statement, values...))
	}
}

// QueryLines returns one text for each row, with spaces between the columns.
func QueryLines(ctx context.Context, conn *sql.Conn, statement string) ([]string, error) {
	rows, err := conn.QueryContext(ctx, statement)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	cells, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	cells, targets, lines := make([]string, len(cells)), make([]any, len(cells)), []string{}
	for i := range cells {
		targets[i] = &cells[i]
	}
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		lines = append(lines, strings.Join(cells, " "))
	}
	return lines, rows.Err()
}

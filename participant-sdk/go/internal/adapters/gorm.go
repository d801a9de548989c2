package adapters

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"reflect"
	"regexp"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var errOtherConnection = errors.New("the work must stay on its connection: do not call DB or Connection on tx")

// endingStatement matches the start of SQL that makes MySQL and MariaDB end a local transaction.
var endingStatement = regexp.MustCompile(`(?i)^\s*(COMMIT\b|START\s+TRANSACTION\b|(BEGIN|ROLLBACK)(\s+WORK)?[\s;]*$|` +
	`(ALTER|RENAME|TRUNCATE|LOCK|GRANT|REVOKE|FLUSH|OPTIMIZE|REPAIR|CHECK)\b|ANALYZE\s+(\w+\s+)?TABLES?\b|` +
	`(CREATE|DROP)\s+(OR\s+REPLACE\s+)?(UNIQUE\s+)?(TABLE|INDEX|VIEW)\b)`)

var timeZoneInDSN = regexp.MustCompile(`(?i)\btime_?zone=([^&\s]+)`)

// GORMDB describes *gorm.DB without an import.
type GORMDB[DB any] interface {
	DB() (*sql.DB, error)
	WithContext(ctx context.Context) DB
}

func NewGORMStore[DB GORMDB[DB]](db DB, refuse refuseFunc, mark savepointMarker) *Store[DB] {
	pool, err := db.DB()
	if err != nil {
		panic(errors.Join(errors.New("concordat: GORM needs the *gorm.DB that gorm.Open has returned"), err))
	}
	handleOf := func(ctx context.Context, tx *sqlTransaction) DB {
		handle := db.WithContext(context.WithoutCancel(ctx)) // has its own copy of the statement
		markHooks := func() func() { return mark(ctx) }
		connPool := &gormTransaction{
			tx.tx, &tx.Guard, tx.Guard.edition.Load(), tx.isMySQL, markHooks, map[string]func(){},
		}
		connPoolOf(handle).Set(reflect.ValueOf(connPool))
		return handle
	}
	queryIn := func(handle DB) QueryFunc { return querySQL(connPoolOf(handle).Interface().(sqlQuerier)) }
	store := NewSQLStore(pool, handleOf, queryIn, refuse)
	if dialect, isNamed := any(db).(interface{ Name() string }); isNamed && dialect.Name() == "mysql" {
		store = NewMySQLStore(mysqlPoolOfGORM(db, pool), handleOf, queryIn, refuse)
	} else if setting := ignoredByGORM(db); setting != "" {
		store.Flaw = "GORM's pool ignores " + setting + " because of DriverName: remove DriverName, and " + watchGORM
	}
	if store.Unwatched != "" {
		store.Unwatched = watchGORM
	}
	return store.unless(checkGORM(db))
}

const watchGORM = "call concordat.WatchGORM(db) directly after gorm.Open"

// ignoredByGORM names a setting that GORM would apply to pgx if it did not have the name of a WatchedDriver.
func ignoredByGORM(db any) string {
	config := shared.Field(reflect.ValueOf(db), "Dialector", "Config")
	zone := timeZoneInDSN.FindStringSubmatch(shared.TextOf(shared.Field(config, "DSN")))
	if !strings.HasPrefix(shared.TextOf(shared.Field(config, "DriverName")), "concordat-") {
		return ""
	} else if zone != nil && zone[1] != "UTC" {
		return "TimeZone"
	}
	for _, name := range []string{"PreferSimpleProtocol", "OptionOpenDB"} {
		if setting := shared.Field(config, name); setting.IsValid() && !setting.IsZero() {
			return name
		}
	}
	return ""
}

// WatchPool wraps the connector of a pool that nothing uses yet. GORM keeps its settings for pgx in that connector,
// and neither GORM nor database/sql exports it.
func WatchPool(pool *sql.DB) bool {
	field := shared.Field(reflect.ValueOf(pool), "connector")
	if _, isWatched := pool.Driver().(WatchedDriver); isWatched || !hasType(field, "driver.Connector") {
		return isWatched
	}
	(&MySQLPool{DB: pool}).CloseIdle(context.Background())
	connector := (*driver.Connector)(field.Addr().UnsafePointer())
	*connector = &WatchedConnector{*connector}
	return pool.Stats().OpenConnections == 0
}

// mysqlPoolOfGORM reads the settings with which GORM has opened the pool. GORM ignores them if it was given a Conn.
func mysqlPoolOfGORM(db any, pool *sql.DB) *MySQLPool {
	config := shared.Field(reflect.ValueOf(db), "Dialector", "Config")
	if conn := shared.Field(config, "Conn"); !conn.IsValid() || !conn.IsZero() {
		return &MySQLPool{DB: pool}
	}
	return &MySQLPool{
		pool, shared.TextOf(shared.Field(config, "DriverName")), shared.TextOf(shared.Field(config, "DSN")),
	}
}

// connPoolOf returns the field through which a *gorm.DB sends its statements.
func connPoolOf(db any) reflect.Value {
	return shared.Field(reflect.ValueOf(db), "Statement", "ConnPool")
}

// HasAutocommit is true for a *gorm.DB outside a transaction. The handles of other stores are always transactions.
func HasAutocommit(handle any) bool {
	pool := connPoolOf(handle)
	_, canCommit := shared.As[interface{ Commit() error }](pool)
	return pool.IsValid() && !canCommit
}

// gormTransaction implements gorm.Tx. It takes the place of GORM's cache of prepared statements.
type gormTransaction struct {
	tx        *sql.Tx
	guard     *guard
	edition   int32
	isMySQL   bool
	markHooks func() (drop func())
	dropHooks map[string]func() // by the name of the savepoint
}

func (t *gormTransaction) GetDBConn() (*sql.DB, error) { return nil, errOtherConnection }

func (t *gormTransaction) Commit() error { return t.guard.abandon(t.edition) }

func (t *gormTransaction) Rollback() error { return t.guard.abandon(t.edition) }

func (t *gormTransaction) ExecContext(ctx context.Context, statement string, values ...any) (sql.Result, error) {
	t.lockFor(statement)
	defer t.guard.unlock()
	result, err := t.tx.ExecContext(ctx, statement, values...)
	if err == nil {
		t.followSavepoints(statement)
	}
	return result, t.watch(err)
}

// lockFor takes the guard. It keeps a statement that ends the transaction from MySQL, which only XA would reject.
func (t *gormTransaction) lockFor(statement string) {
	if t.guard.lockFor(t.edition) && t.isMySQL && endingStatement.MatchString(statement) {
		t.guard.end()
	}
}

// watch makes all statements fail with the error that has made MySQL roll the transaction back, such as a deadlock.
func (t *gormTransaction) watch(err error) error {
	if t.isMySQL && t.guard.hasEnded {
		return t.guard.check()
	}
	return err
}

// followSavepoints reads the statements that GORM sends for Transaction, SavePoint and RollbackTo.
func (t *gormTransaction) followSavepoints(statement string) {
	if name, isSet := strings.CutPrefix(statement, "SAVEPOINT "); isSet {
		t.dropHooks[name] = t.markHooks()
	}
	if name, isUndone := strings.CutPrefix(statement, "ROLLBACK TO SAVEPOINT "); isUndone && t.dropHooks[name] != nil {
		t.dropHooks[name]()
	}
}

func (t *gormTransaction) QueryContext(ctx context.Context, statement string, values ...any) (*sql.Rows, error) {
	t.lockFor(statement)
	defer t.guard.unlock()
	rows, err := t.tx.QueryContext(ctx, statement, values...)
	return rows, t.watch(err)
}

func (t *gormTransaction) QueryRowContext(ctx context.Context, statement string, values ...any) *sql.Row {
	t.lockFor(statement)
	defer t.guard.unlock()
	return t.tx.QueryRowContext(ctx, statement, values...)
}

func (t *gormTransaction) PrepareContext(ctx context.Context, statement string) (*sql.Stmt, error) {
	t.lockFor(statement)
	defer t.guard.unlock()
	return t.tx.PrepareContext(ctx, statement)
}

func (t *gormTransaction) StmtContext(ctx context.Context, statement *sql.Stmt) *sql.Stmt {
	t.guard.lockFor(t.edition)
	defer t.guard.unlock()
	return t.tx.StmtContext(ctx, statement)
}

package adapters

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// database/sql hands out a *sql.Tx, which nothing can wrap. So these types wrap the driver beneath it.

var errOldDriver = errors.New("concordat: this driver lacks the methods with a context: use a newer one")

// BeginReadOnly is valid on PostgreSQL and MySQL.
const BeginReadOnly = "START TRANSACTION READ ONLY"

var (
	beginsTx = regexp.MustCompile(`(?i)^\s*(BEGIN|START|XA\s+START)\b`)
	endsTx   = regexp.MustCompile(`(?i)^\s*(COMMIT|END|ABORT|ROLLBACK)(\s+(WORK|TRANSACTION))?[\s;]*$`)
)

// WatchedDriver shows the statements of a joined transaction, and each use of the pool beside it.
type WatchedDriver struct{ driver.Driver }

func (d WatchedDriver) Open(name string) (driver.Conn, error) { return watched(d.Driver.Open(name)) }

func (d WatchedDriver) OpenConnector(name string) (driver.Connector, error) {
	withContext, hasConnector := d.Driver.(driver.DriverContext)
	if !hasConnector {
		return &WatchedConnector{namedConnector{d.Driver, name}}, nil
	}
	connector, err := withContext.OpenConnector(name)
	return &WatchedConnector{connector}, err
}

type namedConnector struct {
	driver driver.Driver
	name   string
}

func (c namedConnector) Connect(context.Context) (driver.Conn, error) { return c.driver.Open(c.name) }

func (c namedConnector) Driver() driver.Driver { return c.driver }

// WatchedConnector opens the connections of a WatchedDriver.
type WatchedConnector struct{ driver.Connector }

func (c *WatchedConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := watched(c.Connector.Connect(Unguarded(ctx))) // a watched pgxpool may be beneath
	if own, isOpen := conn.(*watchedConn); isOpen {
		own.borrowingHook = cmp.Or(own.borrowingHook, hookOfConnector(c.Connector))
	}
	return conn, err
}

func (c *WatchedConnector) Driver() driver.Driver { return WatchedDriver{c.Connector.Driver()} }

func (c *WatchedConnector) Close() error {
	if closer, canClose := c.Connector.(io.Closer); canClose {
		return closer.Close()
	}
	return nil
}

type contextConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
}

type watchedConn struct {
	contextConn
	borrowingHook string
	owner         atomic.Pointer[Watch]   // nil unless a store's transaction has the connection
	barrier       atomic.Pointer[barrier] // nil unless the *sql.Tx of that transaction is open

	keepsTx atomic.Bool // the library is closing a *sql.Tx whose transaction goes on
	kept    driver.Tx   // that transaction, until the next BeginTx

	// These fields describe the application's use of a connection without an owner.
	guard             *PoolGuard // of the open transaction, or of the last statement
	isInTx, isOutside bool
	isReadOnly        bool // the library has sent BeginReadOnly, and has not committed

	// Only the owner uses these fields.
	hasBatches bool
	detaches   bool // XA PREPARE has left the session free
}

// sendsBatches is canSendBatch for the *pgx.Conn beneath.
func (c *watchedConn) sendsBatches(pgx reflect.Value) bool {
	c.hasBatches = c.hasBatches || canSendBatch(pgx)
	return c.hasBatches
}

func watched(conn driver.Conn, err error) (driver.Conn, error) {
	if err != nil {
		return nil, err
	}
	modern, isModern := conn.(contextConn)
	if !isModern {
		return nil, errors.Join(errOldDriver, conn.Close())
	}
	return &watchedConn{contextConn: modern, borrowingHook: hookOfConn(conn)}, nil
}

// Unwrap returns the driver's own connection, for sql.Conn.Raw. Its statements fail only with the connection.
func (c *watchedConn) Unwrap() driver.Conn {
	if ctx := context.Background(); !c.isInTx && c.endReadOnly() == nil && PoolGuardOf(ctx).ForbidsWrites() {
		_ = c.beginReadOnly(ctx)
	}
	return c.contextConn
}

func unwrapped(driverConn any) any {
	if conn, isWatched := driverConn.(*watchedConn); isWatched {
		return conn.contextConn
	}
	return driverConn
}

// checkUse asks the guard about a statement of the pool. A transaction that has begun in Outside has no guard.
func (c *watchedConn) checkUse(ctx context.Context, statement string, begins bool) error {
	if c.isInTx {
		if c.isInTx = !endsTx.MatchString(statement); !c.isInTx || c.isOutside {
			return nil
		}
		return cmp.Or(PoolGuardOf(ctx), c.guard).Check(PoolUse{Statement: statement, IsOpaque: c.guard == nil})
	}
	c.guard, c.isOutside = PoolGuardOf(ctx), begins && shared.Lookup(ctx, PoolGuardKey{}) == true
	err := cmp.Or(c.endReadOnly(), c.guard.Check(PoolUse{Statement: statement}))
	c.isInTx = begins && err == nil
	return err
}

func (c *watchedConn) beginReadOnly(ctx context.Context) error {
	_, err := c.contextConn.ExecContext(ctx, BeginReadOnly, nil)
	c.isReadOnly = true
	return err
}

// endReadOnly precedes the next use of the connection, because only then the rows of the last one are closed.
func (c *watchedConn) endReadOnly() (err error) {
	if c.isReadOnly && !c.isInTx {
		ctx, cancel := WithSilenceLimit(context.Background())
		defer cancel()
		_, err = c.contextConn.ExecContext(ctx, "COMMIT", nil)
		c.isReadOnly = err != nil
	}
	return err
}

func (c *watchedConn) see(ctx context.Context, statement string, named []driver.NamedValue) error {
	owner := c.owner.Load()
	if owner == nil {
		wasInTx := c.isInTx
		err := c.checkUse(ctx, statement, beginsTx.MatchString(statement))
		if err == nil && !wasInTx && c.guard.ForbidsWrites() {
			return c.beginReadOnly(ctx)
		}
		return err
	}
	if err := c.barrier.Load().check(); err != nil {
		return err
	}
	if owner.isOn() {
		values := make([]any, len(named))
		for i, one := range named {
			values[i] = one.Value
		}
		owner.see(ctx, statement, values, c.peek)
	}
	return nil
}

func (c *watchedConn) peek(ctx context.Context, statement string) (string, error) {
	rows, err := c.contextConn.QueryContext(ctx, statement, nil)
	if err != nil {
		return "", err
	}
	defer rows.Close()
	var cells []string
	row := make([]driver.Value, len(rows.Columns()))
	for err = rows.Next(row); err == nil; err = rows.Next(row) {
		for _, cell := range row {
			if bytes, isBytes := cell.([]byte); isBytes {
				cell = string(bytes)
			}
			cells = append(cells, fmt.Sprint(cell))
		}
	}
	if err == io.EOF {
		err = nil
	}
	return strings.Join(cells, " "), err
}

func (c *watchedConn) ExecContext(ctx context.Context, text string, values []driver.NamedValue) (driver.Result, error) {
	if err := c.see(ctx, text, values); err != nil {
		return nil, err
	}
	return c.noteResult(c.contextConn.ExecContext(ctx, text, values))
}

func (c *watchedConn) QueryContext(ctx context.Context, text string, values []driver.NamedValue) (driver.Rows, error) {
	if err := c.see(ctx, text, values); err != nil {
		return nil, err
	}
	return c.noteRows(c.contextConn.QueryContext(ctx, text, values))
}

func (c *watchedConn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	if bare, isBare := ctx.Value(bareKey{}).(*bareDriverTx); isBare && bare.conn == c {
		return bare, nil
	}
	if kept := c.kept; kept != nil {
		c.kept = nil
		return kept, nil
	}
	if c.owner.Load() == nil {
		if err := c.checkUse(ctx, "", true); err != nil {
			return nil, err
		}
		options.ReadOnly = options.ReadOnly || c.guard.ForbidsWrites()
	}
	tx, err := c.contextConn.BeginTx(ctx, options)
	if err != nil {
		c.isInTx = false
		return nil, err
	}
	return keepableTx{tx, c}, nil
}

// keepableTx is a transaction of the driver that can outlive its *sql.Tx.
type keepableTx struct {
	driver.Tx
	conn *watchedConn
}

func (t keepableTx) Commit() error {
	t.conn.isInTx = false
	return t.conn.barrier.Load().commit(t.Tx.Commit, t.Tx.Rollback)
}

func (t keepableTx) Rollback() error {
	if t.conn.isInTx = false; t.conn.keepsTx.Load() {
		t.conn.kept = t
		return nil
	}
	return t.Tx.Rollback()
}

func (c *watchedConn) PrepareContext(ctx context.Context, text string) (driver.Stmt, error) {
	prepared, err := c.contextConn.PrepareContext(ctx, text)
	if modern, isModern := prepared.(contextStmt); isModern && err == nil {
		return &watchedStmt{modern, c, text}, nil
	} else if err == nil {
		err = c.see(ctx, text, nil) // lib/pq's COPY runs only on the connection that has prepared it
	}
	return prepared, c.note(err)
}

func (c *watchedConn) Ping(ctx context.Context) error {
	if pinger, canPing := c.contextConn.(driver.Pinger); canPing {
		return pinger.Ping(ctx)
	}
	return nil
}

func (c *watchedConn) ResetSession(ctx context.Context) error {
	if resetter, canReset := c.contextConn.(driver.SessionResetter); canReset {
		return resetter.ResetSession(ctx)
	}
	return nil
}

// IsValid is called when the connection returns to its pool.
func (c *watchedConn) IsValid() bool {
	c.guard, c.isInTx = nil, false
	validator, canTell := c.contextConn.(driver.Validator)
	return c.endReadOnly() == nil && c.kept == nil && (!canTell || validator.IsValid())
}

func (c *watchedConn) CheckNamedValue(value *driver.NamedValue) error {
	if checker, canCheck := c.contextConn.(driver.NamedValueChecker); canCheck {
		return checker.CheckNamedValue(value)
	}
	return driver.ErrSkip
}

type contextStmt interface {
	driver.Stmt
	driver.StmtExecContext
	driver.StmtQueryContext
}

type watchedStmt struct {
	contextStmt
	conn *watchedConn
	text string
}

func (s *watchedStmt) ExecContext(ctx context.Context, values []driver.NamedValue) (driver.Result, error) {
	if err := s.conn.see(ctx, s.text, values); err != nil {
		return nil, err
	}
	return s.conn.noteResult(s.contextStmt.ExecContext(ctx, values))
}

func (s *watchedStmt) QueryContext(ctx context.Context, values []driver.NamedValue) (driver.Rows, error) {
	if err := s.conn.see(ctx, s.text, values); err != nil {
		return nil, err
	}
	return s.conn.noteRows(s.contextStmt.QueryContext(ctx, values))
}

func (s *watchedStmt) CheckNamedValue(value *driver.NamedValue) error {
	if checker, canCheck := s.contextStmt.(driver.NamedValueChecker); canCheck {
		return checker.CheckNamedValue(value)
	}
	return s.conn.CheckNamedValue(value)
}

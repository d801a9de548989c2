package adapters

import (
	"cmp"
	"context"
	"database/sql/driver"
	"io"
	"sync/atomic"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// barrier notices that the server has ended the transaction of a *sql.Tx that is still open. Further statements would
// commit by themselves. A nil barrier lets everything pass.
type barrier struct {
	state     connectionState // nil unless the driver is pgx
	refuse    refuseFunc
	cause     atomic.Pointer[error] // the error with which MySQL has rolled the transaction back
	mayCommit atomic.Bool           // the library is committing
}

// loss returns the error with which MySQL has rolled the transaction back, or nil.
func (b *barrier) loss() error {
	if cause := b.cause.Load(); cause != nil {
		return *cause
	}
	return nil
}

// check returns why no statement may follow. The caller must hold the driver's connection.
func (b *barrier) check() error {
	switch {
	case b == nil:
		return nil
	case b.state != nil && b.state.TxStatus() == 'I':
		return b.refuse(EndedReason)
	}
	return b.loss()
}

// note judges the error of a statement, and returns it. After a lock time-out it asks the server for its setting.
func (b *barrier) note(err error, peek PeekFunc) error {
	if b == nil || err == nil || err == io.EOF || b.loss() != nil {
		return err
	}
	switch shared.MySQLErrorOf(err).Number {
	case shared.MySQLDeadlock, shared.MySQLRecordChanged, shared.MySQLLockTableFull:
	case shared.MySQLLockTimeout:
		ctx, cancel := context.WithTimeout(context.Background(), DecisionTimeout)
		defer cancel()
		if setting, _ := peek(ctx, "SELECT @@innodb_rollback_on_timeout"); setting == "0" {
			return err
		}
	default:
		return err
	}
	cause := err
	b.cause.Store(&cause)
	return err
}

// commit serves the Commit of a *sql.Tx. It rolls back if the work has called that, or if the transaction has ended.
func (b *barrier) commit(commit, rollback func() error) error {
	err := b.check()
	if b == nil || err == nil && b.mayCommit.Load() {
		return commit()
	}
	_ = rollback() // XA rejects it, and the library rolls back later
	return cmp.Or(err, b.refuse(EndedReason))
}

// mysqlRows has the methods of go-sql-driver's rows.
type mysqlRows interface {
	driver.RowsNextResultSet
	driver.RowsColumnTypeDatabaseTypeName
	driver.RowsColumnTypeNullable
	driver.RowsColumnTypePrecisionScale
	driver.RowsColumnTypeScanType
}

// watchedRows shows its errors to the barrier, because MySQL can report a deadlock among the rows of a query.
type watchedRows struct {
	mysqlRows
	conn *watchedConn
}

func (r watchedRows) Next(row []driver.Value) error { return r.conn.note(r.mysqlRows.Next(row)) }

func (r watchedRows) NextResultSet() error { return r.conn.note(r.mysqlRows.NextResultSet()) }

func (r watchedRows) Close() error { return r.conn.note(r.mysqlRows.Close()) }

func (r watchedRows) ColumnTypeLength(index int) (length int64, isKnown bool) {
	if rows, canTell := r.mysqlRows.(driver.RowsColumnTypeLength); canTell {
		return rows.ColumnTypeLength(index)
	}
	return 0, false
}

func (c *watchedConn) note(err error) error {
	return c.guard.Explain(c.barrier.Load().note(err, c.peek))
}

func (c *watchedConn) noteResult(result driver.Result, err error) (driver.Result, error) {
	return result, c.note(err)
}

func (c *watchedConn) noteRows(rows driver.Rows, err error) (driver.Rows, error) {
	if own, canWrap := rows.(mysqlRows); canWrap && err == nil && (c.barrier.Load() != nil || c.guard != nil) {
		return watchedRows{own, c}, nil
	}
	return rows, c.note(err)
}

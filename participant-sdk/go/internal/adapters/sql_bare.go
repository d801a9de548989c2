package adapters

import (
	"context"
	"database/sql"
	"errors"
	"sync/atomic"
)

// database/sql makes a *sql.Tx only of a transaction of the driver. So a bare one needs a WatchedDriver.

// bareKey is the key of the bareDriverTx that a watchedConn returns instead of beginning a transaction.
type bareKey struct{}

// bareDriverTx implements driver.Tx. The work's Rollback reaches the server, which rejects or notices it.
type bareDriverTx struct {
	conn     *watchedConn
	isSilent atomic.Bool // the library is closing the *sql.Tx
}

func (t *bareDriverTx) Commit() error {
	return t.conn.barrier.Load().commit(func() error { return t.send("COMMIT") }, t.Rollback)
}

func (t *bareDriverTx) Rollback() error {
	if t.isSilent.Load() {
		return nil
	}
	return t.send("ROLLBACK")
}

func (t *bareDriverTx) send(statement string) error {
	_, err := t.conn.contextConn.ExecContext(context.Background(), statement, nil)
	return err
}

// closeTx ends the *sql.Tx, which waits for the statements of other goroutines and closes open rows. It sends ROLLBACK
// unless the transaction is bare. It returns false if the *sql.Tx had ended before.
func (t *sqlTransaction) closeTx() bool {
	if t.querier = t.conn; t.bare != nil {
		t.bare.isSilent.Store(true)
	}
	defer t.setBarrier(nil)
	return !errors.Is(t.tx.Rollback(), sql.ErrTxDone)
}

// rollback leaves a bare transaction on MySQL to MySQLTransaction.reset.
func (t *sqlTransaction) rollback() {
	if t.closeTx(); t.bare == nil || t.isMySQL {
		return
	}
	t.withDriver(func(any) {
		if t.state.TxStatus() != 'I' {
			_ = t.bare.send("ROLLBACK") // fails only with its connection
		}
	})
}

// The remaining methods are for PostgreSQL.

func (t *sqlTransaction) canBeBare() bool {
	return t.watched != nil && t.state != nil && t.watched.sendsBatches(t.pgx)
}

// beginBare is a BeginFunc. It never waits, because no statement of a *sql.Tx could return the results of a batch.
func (t *sqlTransaction) beginBare(
	ctx context.Context, statements []Statement, _ bool,
) (func() (string, error), error) {
	text, err := "", sql.ErrConnDone
	t.withDriver(func(any) { text, err = selectLast(ctx, t.pgx, statements) })
	return func() (string, error) { return text, err }, err
}

// closeBareHandle leaves no *sql.Tx that could write with autocommit after the library has ended the transaction.
func (t *sqlTransaction) closeBareHandle() {
	if t.Guard.isClosed {
		return
	}
	t.Guard.closeHandle()
	if err := t.Guard.check(); err != nil {
		t.Guard.fail(err)
	} else if !t.closeTx() {
		t.Guard.end()
	}
}

func (t *sqlTransaction) checkEnded() error {
	if isIdle, _ := t.inspect(); !isIdle {
		return errNotEnded
	}
	return nil
}

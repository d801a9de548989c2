package adapters

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strconv"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var errReadOnly = errors.New("the server is read-only: connect to the primary")

// MySQLTransaction is a *sql.Tx on MySQL, which a branch may turn into an XA transaction. It holds the connection,
// so that the pool never gets one that is still inside XA. One goroutine uses it at a time.
type MySQLTransaction struct {
	*sqlTransaction
	xaID string // set when XA START has succeeded
	Part string // the random half of a joined branch's id

	isAutocommitOff bool
	isIdleLimited   bool
	isPreparing     bool
	IsEndSent       bool // the server may have prepared or committed the work
	isEndDone       bool
	IsLost          bool // set by release
}

// query runs a statement of the library.
func (t *MySQLTransaction) query(ctx context.Context, to any, statement string, values ...any) error {
	if err := t.Check(ctx); err != nil {
		return err
	}
	return t.judge(querySQL(t.querier)(ctx, to, statement, values...))
}

// judge marks an error of the *sql.Tx, which the work may have ended.
func (t *MySQLTransaction) judge(err error) error {
	if errors.Is(err, sql.ErrTxDone) {
		return t.Guard.Refuse(EndedReason)
	}
	return shared.JudgeMySQL(err)
}

// Check is the WorkEnding of work that is not prepared.
func (t *MySQLTransaction) Check(context.Context) error { return t.Guard.check() }

// Begin sends statements, and notes which XA transaction they start.
func (t *MySQLTransaction) Begin(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if err := t.query(ctx, nil, statement); err != nil {
			return err
		}
		if id, isStart := strings.CutPrefix(statement, "XA START "); isStart {
			t.xaID = id
		}
	}
	return nil
}

// StartXA puts an XA transaction in the place of the driver's.
func (t *MySQLTransaction) StartXA(ctx context.Context, id string) error {
	start := "XA START " + id
	if t.bare == nil {
		return t.Begin(ctx, "ROLLBACK", start)
	}
	err := t.Begin(ctx, start)
	if shared.MySQLErrorOf(err).Number == shared.MySQLOutsideXA { // a session without autocommit has a transaction
		return t.Begin(ctx, "START TRANSACTION", "ROLLBACK", start)
	}
	return err
}

// SendTogether lets no statement of the handle between these. After an error the handle takes none.
func (t *MySQLTransaction) SendTogether(ctx context.Context, statements []string) error {
	t.Guard.lock()
	defer t.Guard.unlock()
	err := t.Check(ctx)
	t.withDriver(func(driverConn any) {
		for i := 0; i < len(statements) && err == nil; i++ {
			_, err = driverConn.(driver.ExecerContext).ExecContext(ctx, statements[i], nil)
		}
	})
	if err = t.judge(err); err != nil {
		t.Guard.fail(err)
	}
	return err
}

// Peek is a PeekFunc for the time between the statements of the handle.
func (t *MySQLTransaction) Peek(ctx context.Context, statement string) (string, error) {
	lines, err := QueryLines(ctx, t.conn, statement)
	return strings.Join(lines, " "), t.judge(err)
}

// SuspendAutocommit guards work without XA. Statements after an ignored deadlock would commit by themselves.
func (t *MySQLTransaction) SuspendAutocommit(ctx context.Context) error {
	if t.bare != nil {
		if err := t.query(ctx, nil, "START TRANSACTION"); err != nil {
			return err
		}
	}
	t.isAutocommitOff = true
	return t.query(ctx, nil, "SET @concordat_autocommit = @@autocommit, autocommit = 0")
}

// LimitIdleTime makes the server end the session if that stays idle for so long. reset restores the former limit.
func (t *MySQLTransaction) LimitIdleTime(ctx context.Context, limit time.Duration) error {
	setting := "SESSION wait_timeout = " + strconv.Itoa(int(max(limit, 0)/time.Second)+1)
	if !t.isIdleLimited {
		t.isIdleLimited, setting = true, "@concordat_wait_timeout = @@SESSION.wait_timeout, "+setting
	}
	return t.query(ctx, nil, "SET "+setting)
}

// closeHandle follows the application's function. With XA it ends the *sql.Tx, which waits for the statements of other
// goroutines and closes open rows. The server rejects the driver's ROLLBACK, so the work stays.
func (t *MySQLTransaction) closeHandle() {
	if t.Guard.isClosed {
		return
	}
	t.Guard.closeHandle()
	if t.xaID != "" {
		if !t.closeTx() {
			t.Guard.end()
		}
	} else if !t.isUsable() { // the connection is lost, unless it only has unread rows
		if err := t.tx.Rollback(); err != nil {
			t.Guard.fail(t.judge(err))
		} else {
			t.Guard.fail(t.Guard.Refuse(RowsOpenReason))
		}
	}
}

func (t *MySQLTransaction) isUsable() (isUsable bool) {
	t.withDriver(func(driverConn any) {
		validator, canTell := driverConn.(driver.Validator)
		isUsable = !canTell || validator.IsValid()
	})
	return isUsable
}

// Prepare fails on a read-only server, which would run XA PREPARE although its successor may never get it. The second
// check covers a statement that has waited meanwhile.
func (t *MySQLTransaction) Prepare(ctx context.Context) error {
	t.isPreparing = true
	err := t.endXA(ctx, shared.FailIfReadOnly, "XA PREPARE "+t.xaID, shared.FailIfReadOnly)
	if t.IsEndSent && shared.MySQLErrorOf(err).Number == shared.MySQLOutOfRange {
		return shared.LostConnection{Cause: errReadOnly}
	}
	return err
}

func (t *MySQLTransaction) commit(ctx context.Context) error {
	if t.closeHandle(); t.xaID != "" {
		return t.endXA(ctx, "XA COMMIT "+t.xaID+" ONE PHASE")
	}
	return t.Guard.commit(func() error { return t.noteEnd(t.judge(t.commitTx())) })
}

func (t *MySQLTransaction) endXA(ctx context.Context, statements ...string) error {
	if err := t.query(ctx, nil, "XA END "+t.xaID); err != nil {
		return err
	}
	var err error
	for i := 0; i < len(statements) && err == nil; i++ {
		err = t.query(ctx, nil, statements[i])
	}
	return t.noteEnd(err)
}

func (t *MySQLTransaction) noteEnd(err error) error {
	t.IsEndSent, t.isEndDone = true, err == nil
	return err
}

// release rolls back what is neither prepared nor committed. It closes a connection whose state is not certain.
func (t *MySQLTransaction) release(ctx context.Context) {
	t.Guard.release()
	if t.IsEndSent && !t.isEndDone {
		Discard(t.conn)
	} else if err := t.reset(ctx); err != nil {
		t.IsLost = shared.IsConnectionLost(err) || Ping(ctx, QueryMySQL(t.conn)) != nil
		Discard(t.conn)
	}
}

// reset returns the session to the state in which the pool has given it.
func (t *MySQLTransaction) reset(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, DecisionTimeout)
	defer cancel()
	send := QueryMySQL(t.conn)
	switch {
	case t.xaID != "" && !t.IsEndSent:
		_ = send(ctx, nil, "XA END "+t.xaID) // fails after a deadlock
		err = send(ctx, nil, "XA ROLLBACK "+t.xaID)
	case !t.IsEndSent:
		err = send(ctx, nil, "ROLLBACK")
	case t.isPreparing && !t.watched.detaches:
		// This fails if the session has kept its prepared branch. A setting decides that, so one check is enough.
		err = send(ctx, nil, "ROLLBACK")
		t.watched.detaches = err == nil
	}
	if err == nil && t.isAutocommitOff {
		err = send(ctx, nil, "SET autocommit = @concordat_autocommit")
	}
	if err == nil && t.isIdleLimited {
		err = send(ctx, nil, "SET SESSION wait_timeout = @concordat_wait_timeout")
	}
	return err
}

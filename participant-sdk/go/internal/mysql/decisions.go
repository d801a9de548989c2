package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	maxProcedureCalls = 8
	secondPoolAdvice  = "XA needs a second pool for decisions: open another pool with the same DSN and pass it to " +
		"WithDecisionPool, or set NoPreparedTransactions if the service has only sagas and reservations"
)

// Decisions calls procedures outside the work's transaction. MySQL can crash if a connection both starts and ends
// XA branches. So only a service without XA may use the application's pool for this.
type Decisions struct {
	procedures  Procedures
	application *adapters.MySQLPool
	second      *adapters.MySQLPool // may be nil
	isOwn       bool                // the package has opened the second pool
	idle        atomic.Int32        // how many connections the own pool keeps
	takesOne    atomic.Bool         // the second pool has rejected several statements in one message
}

// NewDecisions opens a second pool if the settings of the first are known.
func NewDecisions(application *adapters.MySQLPool) *Decisions {
	d := &Decisions{application: application}
	if application.DSN == "" {
		return d
	}
	dsn := ownDSN(application.DSN)
	if db, err := sql.Open(application.DriverName, dsn); err == nil { // else readiness asks for a pool
		db.SetMaxOpenConns(adapters.DecisionConnections)
		db.SetConnMaxLifetime(adapters.ConnectionLifetime)
		db.SetConnMaxIdleTime(adapters.SpareTime) // the polls of recovery keep one open
		d.second, d.isOwn = &adapters.MySQLPool{DB: db}, true
		d.KeepIdle(0)
		runtime.AddCleanup(d.second, func(db *sql.DB) { _ = db.Close() }, db) // decisions may arrive after Stop
	}
	return d
}

// ownDSN reads a DSN as go-sql-driver does: the parameters follow the last slash, and the last of a name counts.
func ownDSN(dsn string) string {
	start := strings.LastIndex(dsn, "/") + 1
	name, parameters, _ := strings.Cut(dsn[start:], "?")
	parameters = strings.TrimSuffix("timeout="+adapters.SilenceLimit.String()+"&"+parameters, "&")
	return dsn[:start] + name + "?" + parameters + "&multiStatements=true"
}

// SetPool serves WithDecisionPool.
func (d *Decisions) SetPool(second *adapters.MySQLPool) {
	if second == nil || second.DB == d.application.DB {
		panic("concordat: on MySQL, WithDecisionPool needs another pool than New: open a second one with the same DSN")
	}
	d.second, d.isOwn = second, false
}

// KeepIdle sets how many connections the second pool keeps, because each new one parses the procedures again. The
// application closes the connections of a pool that it has opened. d may be nil.
func (d *Decisions) KeepIdle(connections int) {
	if d != nil && d.second != nil && (d.isOwn || connections > 0) {
		d.idle.Store(int32(connections))
		d.second.SetMaxIdleConns(connections)
	}
}

// shrink makes callers wait for the open connections for a while. It is false if there are none.
func (d *Decisions) shrink() bool {
	if !d.isOwn {
		return false
	}
	open := d.second.Stats().OpenConnections
	if open > 0 {
		d.second.SetMaxOpenConns(open)
		time.AfterFunc(adapters.RefusalPause, func() {
			d.second.SetMaxOpenConns(adapters.DecisionConnections)
			d.second.SetMaxIdleConns(int(d.idle.Load()))
		})
	}
	return open > 0
}

// withConn repeats the function if its connection is lost, because the server may have closed all idle ones.
func (d *Decisions) withConn(ctx context.Context, use func(context.Context, *sql.Conn) error) error {
	ctx, cancel := context.WithTimeout(adapters.Unguarded(ctx), adapters.DecisionTimeout)
	defer cancel()
	patient, stop := adapters.WithCancelDelay(ctx)
	defer stop()
	for attempt := 0; ; attempt++ {
		isLost, isOpen := false, false
		err := cmp.Or(d.second, d.application).WithConn(ctx, func(conn *sql.Conn) error {
			isOpen = true
			limited, cancel := adapters.WithSilenceLimit(patient)
			defer cancel()
			err := use(limited, conn)
			if isLost = shared.IsConnectionLost(err); err != nil {
				// an interrupted procedure may have left a transaction open
				adapters.Discard(conn)
			}
			return err
		})
		isRefused := !isOpen && shared.MySQLErrorOf(err).Number != 0 && d.shrink()
		if !isLost && !isRefused || attempt == adapters.DecisionConnections || ctx.Err() != nil {
			return err
		}
	}
}

func (d *Decisions) query(ctx context.Context, to any, statement string, values ...any) error {
	return d.withConn(ctx, func(ctx context.Context, conn *sql.Conn) error {
		return adapters.QueryMySQL(conn)(ctx, to, statement, values...)
	})
}

// commit tries to commit a branch with one message. After false the procedure must find out what has happened.
// MySQL ends XA transactions even on a read-only server, so a check precedes and follows.
func (d *Decisions) commit(ctx context.Context, xaID string) (isCommitted bool) {
	if d.takesOne.Load() {
		return false
	}
	_ = d.withConn(ctx, func(ctx context.Context, conn *sql.Conn) error {
		err := adapters.QueryMySQL(conn)(ctx, nil, shared.FailIfReadOnly+"; XA COMMIT "+xaID+"; "+shared.FailIfReadOnly)
		switch isCommitted = err == nil; shared.MySQLErrorOf(err).Number {
		case shared.MySQLSyntaxError:
			d.takesOne.Store(true)
		case shared.MySQLUnknownXID:
		default:
			return err
		}
		return nil // keeps the connection
	})
	return isCommitted
}

// call runs a procedure. If that has the parameter `heard`, the last value is nil.
func (d *Decisions) call(ctx context.Context, procedure string, values ...any) (result string, err error) {
	err = d.withConn(ctx, func(ctx context.Context, conn *sql.Conn) (err error) {
		result, err = d.converse(ctx, conn, procedure, values...)
		return err
	})
	return result, err
}

// callSlow runs a procedure that ends no XA branch. It does not take the only connection of the second pool.
func (d *Decisions) callSlow(ctx context.Context, procedure string, values ...any) (result string, err error) {
	pool := d.second
	if pool == nil || pool.Stats().MaxOpenConnections == 1 {
		pool = d.application
	}
	err = pool.WithConn(ctx, func(conn *sql.Conn) (err error) {
		if result, err = d.converse(ctx, conn, procedure, values...); err != nil {
			adapters.Discard(conn)
		}
		return err
	})
	return result, err
}

// converse calls a procedure, and sends the XA statements that it asks for.
func (d *Decisions) converse(ctx context.Context, conn *sql.Conn, procedure string, values ...any) (string, error) {
	last := len(values) - 1
	for range maxProcedureCalls {
		result, err := d.procedures.Call(ctx, adapters.QueryMySQL(conn), procedure, values...)
		if !strings.HasPrefix(result, `{"send"`) {
			return result, err
		}
		reply, err := sendRequested(ctx, conn, result)
		if err != nil {
			return "", err
		}
		values = append(values[:last:last], reply) // a copy, because another attempt starts with nil again
	}
	return "", errors.New("the branch keeps changing")
}

// sendRequested sends the statement of a procedure's result, and adds the server's reply to that result.
func sendRequested(ctx context.Context, conn *sql.Conn, result string) (string, error) {
	var reply map[string]any
	if err := json.Unmarshal([]byte(result), &reply); err != nil {
		return "", err
	}
	statement, _ := reply["send"].(string)
	lines, err := adapters.QueryLines(ctx, conn, statement)
	switch err = shared.JudgeMySQL(err); {
	case err == nil:
		reply["rows"] = lines
	case shared.IsConnectionLost(err):
		return "", err
	default:
		reply["error"] = shared.MySQLErrorOf(err).Number
	}
	return shared.MustJSON(reply), nil
}

// decoded parses the result of a procedure. NULL gives the zero value.
func decoded[Value any](result string, err error) (value Value, _ error) {
	if result != "" {
		err = json.Unmarshal([]byte(result), &value)
	}
	return value, err
}

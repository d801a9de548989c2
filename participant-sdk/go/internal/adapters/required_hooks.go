package adapters

import (
	"context"
	"errors"
	"reflect"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	testedPgx  = "github.com/jackc/pgx/v5 v5.14"
	testedGORM = "gorm.io/gorm v1.31"
)

// The hooks: all that the stores need of pgx and GORM, and that the compiler cannot check.
var (
	errPgxTx       = MissingHook{"pgx.Tx as an interface with the methods of version 5", testedPgx}
	errPgxRow      = MissingHook{"pgx.Row as an interface with only Scan", testedPgx}
	errPgxState    = MissingHook{"pgx.Tx.Conn().PgConn() with TxStatus and IsBusy", testedPgx}
	errPgxHijack   = MissingHook{"pgxpool.Conn.Hijack() with Exec, QueryRow and Close", testedPgx}
	errPgxNotices  = MissingHook{"the private OnNotice of pgconn.PgConn", testedPgx}
	errStdlibState = MissingHook{"stdlib.Conn.Conn().PgConn() with TxStatus and IsBusy", testedPgx}
	errGORMPool    = MissingHook{"gorm.DB.Statement.ConnPool as an interface with the methods of sql.Tx", testedGORM}
	errGORMCopy    = MissingHook{"gorm.DB.WithContext() with its own copy of Statement", testedGORM}
)

// MissingHook is the error of each transaction that a store cannot guard.
type MissingHook struct{ hook, tested string }

func (e MissingHook) Error() string {
	return "the store needs " + e.hook + ": use the tested " + e.tested + ", without a wrapper that hides this"
}

// CheckHooks returns a MissingHook or nil. Only a connection shows the state of pgx, so CheckHooks tries an empty
// transaction until one has worked. It skips a full pool, whose work may wait for the calls that readiness lets in.
func (s *Store[Tx]) CheckHooks(ctx context.Context, timeout time.Duration) error {
	if s.missingHook != nil || s.MySQL != nil || s.isChecked.Load() || s.isFull() {
		return s.missingHook
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := s.Transact(ctx, func(Transaction[Tx]) error { return nil })
	if errors.As(err, new(MissingHook)) {
		return err
	}
	s.isChecked.Store(err == nil)
	return nil
}

// unless makes the store refuse all transactions if a hook is missing. Decisions and recovery go on.
func (s *Store[Tx]) unless(missingHook error) *Store[Tx] {
	if missingHook != nil {
		s.missingHook, s.Lender = missingHook, nil
		s.Transact = func(context.Context, func(Transaction[Tx]) error) error { return missingHook }
	}
	return s
}

// checkPgx accepts a pool without Acquire, for which Start advises WithDecisionPool.
func checkPgx[Tx, Row, Tag any](pool reflect.Value, handle any) error {
	if _, isTx := handle.(Tx); !isTx {
		return errPgxTx
	}
	if _, isRow := any(scanFunc(nil)).(Row); !isRow {
		return errPgxRow
	}
	if acquire := pool.MethodByName("Acquire"); isPgxAcquire(acquire) {
		conn := reflect.TypeFor[interface {
			pgxQuerier[Row, Tag]
			Close(context.Context) error
		}]()
		hijack, exists := acquire.Type().Out(0).MethodByName("Hijack")
		if !exists || hijack.Type.NumIn() != 1 || hijack.Type.NumOut() != 1 || !hijack.Type.Out(0).Implements(conn) {
			return errPgxHijack
		}
	}
	return nil
}

// mustShowState is true for a connection of pgx's driver. Other drivers and pgx 3 have never shown their state.
func mustShowState(driverConn any) bool {
	conn := reflect.TypeOf(driverConn)
	return conn.String() == "*stdlib.Conn" && conn.Elem().PkgPath() != "github.com/jackc/pgx/stdlib"
}

func checkGORM[DB GORMDB[DB]](db DB) error {
	original, copied := connPoolOf(db), connPoolOf(db.WithContext(context.Background()))
	if !original.CanSet() || !copied.CanSet() || !reflect.TypeFor[*gormTransaction]().AssignableTo(copied.Type()) {
		return errGORMPool
	}
	if _, canQuery := shared.As[sqlQuerier](copied); !canQuery {
		return errGORMPool
	}
	if original.Addr().Equal(copied.Addr()) {
		return errGORMCopy
	}
	return nil
}

func hasType(value reflect.Value, name string) bool {
	return value.IsValid() && value.Type().String() == name
}

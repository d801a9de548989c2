// Package adapters opens and guards the transactions of database/sql, pgx and GORM.
package adapters

import (
	"context"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

func Ping(ctx context.Context, query QueryFunc) error { return query(ctx, new(int), "SELECT 1") }

// QueryFunc is Store.Query for one pool, connection or transaction.
type QueryFunc func(ctx context.Context, to any, statement string, values ...any) error

// savepointMarker follows a savepoint in the transaction that has begun with the context. The result drops the commit
// hooks that are registered from now on.
type savepointMarker func(ctx context.Context) (drop func())

// TxAccess is the library's access to an open transaction, before and after the participant's function.
type TxAccess struct {
	Query QueryFunc
	MySQL *MySQLTransaction // nil on PostgreSQL
	Watch *Watch
	// Between is Query for the time in which the handle is open. It waits for the handle's statements.
	Between QueryFunc
	Begin   BeginFunc // nil unless the transaction is a bare one on PostgreSQL
	// WasWaitCancelled tells, also after the end, whether the standby may lack the transaction. It may be nil.
	WasWaitCancelled func() bool
}

// Transaction is an open transaction of a store.
type Transaction[Tx any] struct {
	Handle Tx // for the participant's function
	TxAccess
	CloseHandle func() // waits for statements under way, and lets no further one through the handle
	// Revoke follows CloseHandle. All handles then fail, and the transaction is open again, for the library and for the
	// result of NewHandle. Revoke needs a watched pool. Both are nil for the application's own store.
	Revoke    func(ctx context.Context) error
	NewHandle func(ctx context.Context) Tx
}

// TransactFunc runs the work in a transaction. It commits if the work returns nil.
type TransactFunc[Tx any] func(ctx context.Context, work func(Transaction[Tx]) error) error

// Store is what SQL, Pgx and GORM have in common.
type Store[Tx any] struct {
	// Unwatched says how to open the pool, unless it is watched. Flaw is a reason not to use the pool at all.
	Unwatched, Flaw string

	Transact    TransactFunc[Tx]
	bare        atomic.Pointer[TransactFunc[Tx]]
	queryPool   QueryFunc
	queryIn     func(tx Tx) QueryFunc
	connections func() int
	Lender      *Lender     // nil if the pool gives no connections for decisions
	IsClosed    func() bool // nil if the pool does not tell without a connection
	MySQL       *MySQLPool  // nil on PostgreSQL

	isFull      func() bool
	missingHook error
	isChecked   atomic.Bool
}

func (s *Store[Tx]) Transaction(ctx context.Context, work func(Tx) error) error {
	return s.Transact(ctx, func(tx Transaction[Tx]) error { return work(tx.Handle) })
}

// Bare is Transact for a bare transaction. It is nil until a connection has shown that the driver allows those.
func (s *Store[Tx]) Bare() TransactFunc[Tx] {
	if bare := s.bare.Load(); bare != nil {
		return *bare
	}
	return nil
}

func (s *Store[Tx]) Query(ctx context.Context, tx *Tx, to any, statement string, values ...any) error {
	if tx == nil {
		return s.queryPool(ctx, to, statement, values...)
	}
	if s.missingHook != nil {
		return s.missingHook
	}
	return s.queryIn(*tx)(ctx, to, statement, values...)
}

func (s *Store[Tx]) Connections() int { return s.connections() }

// WithTimeout limits the time of each statement, including its wait for a connection.
func WithTimeout(query QueryFunc, timeout time.Duration) QueryFunc {
	return func(ctx context.Context, to any, statement string, values ...any) error {
		limited, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		err := query(limited, to, statement, values...)
		if err != nil && limited.Err() != nil && ctx.Err() == nil {
			return shared.ErrPoolTimeout
		}
		return err
	}
}

package concordat

import (
	"context"
	"fmt"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const lockLostState = "LK409"

// Fence keeps the writes of a former holder of the lock out of the database. Call it before the writes, with
// [Hold.Token]. The error matches [ErrLockLost] if the database has seen a newer token. Any error fails the work, even
// if it is ignored.
//
// The first call with a new token takes a second connection of the pool, and waits for the former holder's
// transactions. On MySQL every call takes one.
func (b *ActiveBranch) Fence(ctx context.Context, lock string, token int64) error {
	if database := b.running(); database != nil {
		return database.fence(ctx, lock, token)
	}
	return errNoBranch
}

func (w *localWork[Tx]) fence(ctx context.Context, lock string, token int64) error {
	handle := w.lend()
	db, query := w.protocol.db, queryOf(w.protocol.store, &handle)
	return w.nested.Run("the fence", func() error {
		isRaised, err := db.IsFenceRaised(ctx, query, lock, token)
		if err == nil && !isRaised {
			err = w.protocol.raiseFence(Outside(ctx), lock, token)
		}
		if err == nil {
			err = db.PassFence(ctx, query, lock, token)
		}
		if part := joining.PartOf(ctx); part != nil && err == nil {
			part.NoteFence(lock)
		}
		if shared.SQLState(err) == lockLostState || shared.MySQLErrorOf(err).State == lockLostState {
			return fmt.Errorf("%w: %w", ErrLockLost, err)
		}
		return err
	})
}

// raiseFence has a transaction of its own, because the token must outlive a rollback of the work. It may wait for a
// prepared branch, so it must not take a connection for decisions.
func (p *protocol[Tx]) raiseFence(ctx context.Context, lock string, token int64) error {
	err := transact(ctx, p.store, p.options.PoolTimeout, func(tx adapters.Transaction[Tx]) error {
		return p.db.RaiseFence(ctx, tx.Query, lock, token)
	})
	if shared.IsConnectionLost(err) && ctx.Err() == nil {
		return fmt.Errorf("the fence needs a second connection: %w: %w", err, TryLater(participant.UnavailableDelay))
	}
	return err
}

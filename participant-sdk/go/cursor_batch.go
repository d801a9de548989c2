package concordat

import (
	"context"
	"database/sql"
	"fmt"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/postgres"
)

// BatchRecord holds the arguments of [Cursor.Process] for one record.
type BatchRecord[Tx any] struct {
	Record     any
	Key, Value []byte
	Handle     func(context.Context, Tx) error
}

// ProcessBatch is [Cursor.Process] for the next records of the partition, in one transaction. It returns how many it
// has taken. A failed batch counts as no attempt, and later calls take its records one at a time.
func (c *Cursor[Tx]) ProcessBatch(ctx context.Context, batch []BatchRecord[Tx]) (taken int, err error) {
	attempts := make([]*delivery[Tx], len(batch))
	for i, one := range batch {
		parsed, err := parseRecord(one.Record)
		if err != nil {
			return 0, err
		}
		if i == 0 && (len(batch) == 1 || parsed.Offset < c.singleBelow) {
			if err := c.Process(ctx, one.Record, one.Key, one.Value, one.Handle); err != nil {
				return 0, err
			}
			return 1, nil
		}
		attempts[i] = c.newDelivery(parsed)
	}
	if len(batch) == 0 {
		return 0, nil
	}
	last := attempts[len(batch)-1].record.Offset
	next, err := c.transactBatch(ctx, batch, attempts)
	if err != nil {
		c.singleBelow, err = last+1, fmt.Errorf("in a batch: %w", err)
		c.StoreError(ctx, err)
		return 0, err
	}
	for i, attempt := range attempts {
		result := "duplicate"
		if attempt.isHandled {
			result = "handled"
		}
		c.protocol.metrics.Count(participant.RecordsMetric, c.consumer, result)
		c.compare(attempt, events.ContentOf(batch[i].Key, batch[i].Value))
	}
	c.Offset, c.Checkpoint, c.attempts = last+1, next, 0
	return len(batch), nil
}

// transactBatch returns the next checkpoint. PostgreSQL gives all verdicts at once, and MySQL one before each handler.
func (c *Cursor[Tx]) transactBatch(
	ctx context.Context, batch []BatchRecord[Tx], attempts []*delivery[Tx],
) (next string, err error) {
	records := make([]events.Record, len(batch))
	for i, attempt := range attempts {
		if err := c.identify(attempt, batch[i].Record); err != nil {
			return "", err
		}
		records[i] = attempt.record
	}
	var receive func(i int) (isNew bool, err error)
	around := func(tx adapters.Transaction[Tx], work func() error) (err error) {
		limited, last := adapters.Limited(tx.Query), records[len(records)-1].Offset
		if next, err = c.call(ctx, limited, "inbox_advance", records[0].Offset, last, c.Checkpoint); err != nil {
			return err
		}
		if db, isPostgres := c.protocol.db.(*postgres.Database); isPostgres {
			return db.ReceiveAll(ctx, limited, c.consumer, records, func(verdicts []string) error {
				receive = func(i int) (bool, error) { return attempts[i].isNew(verdicts[i], nil) }
				return work()
			})
		}
		receive = func(i int) (bool, error) { return attempts[i].receive(ctx, adapters.Limited(tx.Between)) }
		return attempts[0].runIntact(ctx, tx, work)
	}
	handle := func(ctx context.Context, tx Tx) (err error) {
		for i := 0; i < len(batch) && err == nil; i++ {
			if attempts[i].isHandled, err = receive(i); attempts[i].isHandled && err == nil {
				err = batch[i].Handle(ctx, tx)
			}
		}
		return err
	}
	if err = c.protocol.db.Refresh(ctx, c.protocol.pool); err == nil {
		err = c.protocol.transactLocally(ctx, sql.LevelDefault, around, handle)
	}
	return next, err
}

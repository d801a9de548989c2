package concordat

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	maxStatementBytes = 64 << 20 // the default limit of go-sql-driver/mysql
	maxReasonBytes    = 2000
	parkingBytes      = 16 << 10 // of the statement without id, key and payload
)

// Cursor is how far a consumer has come in one Kafka partition. Adapters for Kafka clients use it, such as the package
// franz. It is always strict, and one goroutine uses it at a time.
type Cursor[Tx any] struct {
	// Offset is the next offset to read. Before the first Resume, set it to the group's offset, or leave it at -1.
	Offset int64
	// Checkpoint is the metadata that Kafka stores with Offset. By it, the database notices that it has lost commits.
	Checkpoint string
	// MaxAttempts is how many failures of the handler park a record. The default is 10. A negative value never parks.
	MaxAttempts int

	protocol        *protocol[Tx]
	consumer, topic string
	partition       int32
	log             *slog.Logger
	failedOffset    int64
	attempts        int
}

// Cursor returns the cursor for a partition that has been assigned to the consumer. It does not use the database.
func (p *Participants[Tx]) Cursor(consumer, topic string, partition int32) *Cursor[Tx] {
	return &Cursor[Tx]{
		Offset: -1, protocol: p.protocol, consumer: consumer, topic: topic, partition: partition,
		log: p.options.Log.With("consumer", consumer, "topic", topic, "partition", partition),
	}
}

// Resume asks the database where to read. Call it first, after each error, and every few seconds. If it changes Offset,
// drop all fetched records and read from there. Offset stays negative if the database has no position either.
func (c *Cursor[Tx]) Resume(ctx context.Context) error {
	var offset, checkpoint any
	if c.Offset >= 0 {
		offset = c.Offset
	}
	// Other programs may have committed any metadata, also text that the database rejects.
	if !strings.ContainsFunc(c.Checkpoint, func(letter rune) bool { return letter <= ' ' || letter > '~' }) {
		checkpoint = c.Checkpoint
	}
	var answer, reason string
	err := c.transact(ctx, func(tx adapters.Transaction[Tx]) (err error) {
		answer, err = c.call(ctx, tx.Query, "inbox_resume", offset, checkpoint)
		return err
	})
	if err != nil || answer == "" {
		return err
	}
	_, err = fmt.Sscan(answer, &reason, &c.Offset, &c.Checkpoint)
	switch reason {
	case "lost":
		c.protocol.metrics.Count(participant.RewindsMetric, c.consumer)
		c.log.Warn("concordat: the database has lost commits, so the consumer reads again", "offset", c.Offset)
	case "skipped":
		c.log.Warn("concordat: the group's offset skips records", "offset", c.Offset)
	case "retry":
		c.log.Info("concordat: the consumer retries parked records", "offset", c.Offset)
	}
	return err
}

// Process is [Participants.Once] for the next record of the partition. It returns nil if the record is handled, skipped
// or parked, and the cursor has moved. After an error, wait, call Resume, and read from Offset.
func (c *Cursor[Tx]) Process(
	ctx context.Context, record any, key, value []byte, handle func(context.Context, Tx) error,
) error {
	parsed, err := parseRecord(record)
	if err != nil {
		return err
	}
	var next string
	advance := func(tx adapters.QueryFunc) (err error) {
		next, err = c.call(ctx, tx, "inbox_advance", parsed.Offset, parsed.Offset, c.Checkpoint)
		return err
	}
	attempt := delivery[Tx]{protocol: c.protocol, consumer: c.consumer, record: parsed, isStrict: true, before: advance}
	if cause := attempt.run(ctx, handle); cause != nil {
		if !attempt.isBlamed || !c.countAttempt(parsed.Offset) {
			return cause
		}
		err := c.transact(ctx, func(tx adapters.Transaction[Tx]) error {
			if err := advance(tx.Query); err != nil {
				return err
			}
			return c.park(ctx, tx.TxAccess, parsed, key, value, cause)
		})
		if err != nil {
			return err
		}
		c.protocol.metrics.Count(participant.RecordsMetric, c.consumer, "parked")
		c.log.Error("concordat: a record is parked: see concordat inbox parked --database URL",
			"offset", parsed.Offset, "error", cause)
	}
	c.Offset, c.Checkpoint, c.attempts = parsed.Offset+1, next, 0
	return nil
}

func (c *Cursor[Tx]) countAttempt(offset int64) (isLast bool) {
	if c.failedOffset != offset {
		c.failedOffset, c.attempts = offset, 0
	}
	c.attempts++
	return c.MaxAttempts >= 0 && c.attempts >= cmp.Or(c.MaxAttempts, 10)
}

// park leaves out what is too large for the database.
func (c *Cursor[Tx]) park(
	ctx context.Context, tx adapters.TxAccess, record events.Record, key, value []byte, cause error,
) error {
	limit := maxStatementBytes
	if tx.MySQL != nil {
		if err := tx.Query(ctx, &limit, "SELECT @@max_allowed_packet"); err != nil {
			return err
		}
	}
	room := (min(limit, maxStatementBytes) - parkingBytes) / 2 // a driver may escape each byte
	values := []any{record.Offset, record.TimeMS()}
	for _, part := range [][]byte{append([]byte(nil), record.ID()...), key, value} {
		if len(part) > room {
			part = nil
		}
		room, values = room-len(part), append(values, events.Nullable(part))
	}
	reason := []byte(shared.Shortened(cause.Error(), maxReasonBytes))
	_, err := c.call(ctx, tx.Query, "inbox_park", append(values, reason)...)
	return err
}

func (c *Cursor[Tx]) call(ctx context.Context, tx adapters.QueryFunc, function string, values ...any) (string, error) {
	return c.protocol.db.CallInbox(ctx, tx, function, append([]any{c.consumer, c.topic, c.partition}, values...)...)
}

func (c *Cursor[Tx]) transact(ctx context.Context, work func(adapters.Transaction[Tx]) error) error {
	if err := c.protocol.db.Refresh(ctx, c.protocol.pool); err != nil {
		return err
	}
	return transact(ctx, c.protocol.store, c.protocol.options.PoolTimeout, work)
}

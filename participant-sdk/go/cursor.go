package concordat

import (
	"context"
	"log/slog"
	"maps"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	maxStatementBytes = 64 << 20 // the default limit of go-sql-driver/mysql
	maxReasonBytes    = 2000
	parkingBytes      = 16 << 10 // of the statement without id, key, payload and headers

	storeErrorTimeout   = 5 * time.Second
	conflictLogInterval = time.Minute
)

// Cursor is how far a consumer has come in one Kafka partition. Adapters for Kafka clients use it, such as the package
// franz. One goroutine uses it at a time.
type Cursor[Tx any] struct {
	// Offset is the next offset to read. Before the first Locate, set it to the group's offset, or leave it at -1.
	Offset int64
	// Checkpoint is the metadata that Kafka stores with Offset. By it, the database notices that it has lost commits.
	Checkpoint string
	// MaxAttempts is how many failures of the handler park a record. Unless it is positive, the partition waits.
	MaxAttempts int
	// IDOf returns the id of a record, in place of its header. It gets the argument of Process, or a [ParkedRecord].
	// With an empty id, its position identifies the record.
	IDOf func(record any) string

	protocol        *protocol[Tx]
	consumer, topic string
	partition       int32
	log             *slog.Logger
	failedOffset    int64
	attempts        int
	singleBelow     int64 // a transaction has failed up to this offset, so no batch may begin below it
	storesState     bool  // the adapter calls Locate
	hasRetries      bool
}

// Cursor returns the cursor for a partition that has been assigned to the consumer. It does not use the database.
func (p *Participants[Tx]) Cursor(consumer, topic string, partition int32) *Cursor[Tx] {
	return &Cursor[Tx]{
		Offset: -1, protocol: p.protocol, consumer: consumer, topic: topic, partition: partition,
		log: p.options.Log.With("consumer", consumer, "topic", topic, "partition", partition),
	}
}

// Process is [Participants.Once] for the next record of the partition. It returns nil if the record is handled, skipped
// or parked, and the cursor has moved. After an error, wait, call Locate, and read from Offset.
func (c *Cursor[Tx]) Process(
	ctx context.Context, record any, key, value []byte, handle func(context.Context, Tx) error,
) error {
	parsed, err := parseRecord(record)
	if err != nil {
		return err
	}
	if err = c.process(ctx, c.newDelivery(parsed), record, key, value, handle); err != nil {
		c.singleBelow = max(c.singleBelow, parsed.Offset+1)
		c.storeError(ctx, parsed.Offset, parsed.TimeMS(), err)
	}
	return err
}

// StoreError shows an operator an error of the partition, such as a failed fetch, if the database can store it.
// Process and Retry store their own errors.
func (c *Cursor[Tx]) StoreError(ctx context.Context, cause error) { c.storeError(ctx, nil, nil, cause) }

func (c *Cursor[Tx]) storeError(ctx context.Context, offset, timeMS any, cause error) (isStored bool) {
	if !c.storesState {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, storeErrorTimeout)
	defer cancel()
	_, err := c.callAlone(ctx, "inbox_fail", offset, timeMS, []byte(shared.Shortened(cause.Error(), maxReasonBytes)))
	return err == nil
}

func (c *Cursor[Tx]) process(
	ctx context.Context, attempt *delivery[Tx], record any, key, value []byte, handle func(context.Context, Tx) error,
) error {
	offset, content := attempt.record.Offset, events.ContentOf(key, value)
	var next string
	advance := func(tx adapters.QueryFunc) (err error) {
		next, err = c.call(ctx, adapters.Limited(tx), "inbox_advance", offset, offset, c.Checkpoint)
		return err
	}
	attempt.before = func(tx adapters.QueryFunc) error {
		if err := advance(tx); err != nil {
			return err
		}
		return c.identify(attempt, record)
	}
	if cause := attempt.run(ctx, handle); cause == nil {
		c.compare(attempt, content)
	} else {
		if !attempt.isBlamed || !c.countAttempt(offset) {
			return cause
		}
		err := c.protocol.transactInbox(ctx, func(tx adapters.Transaction[Tx]) error {
			if err := advance(tx.Query); err != nil {
				return err
			}
			return c.park(ctx, tx.TxAccess, attempt.record, key, value, events.HeadersJSON(record), cause)
		})
		if err != nil {
			return err
		}
		c.protocol.metrics.Count(participant.RecordsMetric, c.consumer, "parked")
		c.log.Error("concordat: a record is parked: see concordat inbox parked --database URL",
			"offset", offset, "error", cause)
	}
	c.Offset, c.Checkpoint, c.attempts = offset+1, next, 0
	return nil
}

func (c *Cursor[Tx]) newDelivery(record events.Record) *delivery[Tx] {
	return &delivery[Tx]{protocol: c.protocol, consumer: c.consumer, record: record}
}

// identify applies IDOf, whose panic counts as a failure of the handler.
func (c *Cursor[Tx]) identify(attempt *delivery[Tx], record any) error {
	if c.IDOf == nil {
		return nil
	}
	headers := map[string]string{} // the map of a Record is the caller's
	maps.Copy(headers, attempt.record.Headers)
	err := shared.Recovering(func() error {
		headers["id"], headers["ce_id"] = c.IDOf(record), ""
		return nil
	})
	attempt.record.Headers, attempt.isBlamed = headers, err != nil
	return err
}

// compare reports a duplicate that differs from the handled record.
func (c *Cursor[Tx]) compare(attempt *delivery[Tx], content events.Content) {
	consumer := c.protocol.consumerNamed(c.consumer)
	if !consumer.Differs(attempt.record, content, attempt.isHandled) {
		return
	}
	c.protocol.metrics.Count(participant.IDConflictsMetric, c.consumer)
	if consumer.ConflictLog.Claim(conflictLogInterval) {
		c.log.Warn("concordat: a skipped record has the id of a record with another key or payload: "+
			"if these are different events, tell them apart with IDOf", "offset", attempt.record.Offset)
	}
}

func (c *Cursor[Tx]) countAttempt(offset int64) (isLast bool) {
	if c.failedOffset != offset {
		c.failedOffset, c.attempts = offset, 0
	}
	c.attempts++
	return c.MaxAttempts > 0 && c.attempts >= c.MaxAttempts
}

// park leaves out what is too large for the database. Such a row has no headers, so a retry reads it from Kafka.
func (c *Cursor[Tx]) park(
	ctx context.Context, tx adapters.TxAccess, record events.Record, key, value []byte, headers string, cause error,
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
			part, headers = nil, ""
		}
		room, values = room-len(part), append(values, events.Nullable(part))
	}
	if len(headers) > room {
		headers = ""
	}
	function, values := "inbox_park", append(values, []byte(shared.Shortened(cause.Error(), maxReasonBytes)))
	if c.storesState {
		isAppendTime := 0
		if record.IsLogAppendTime {
			isAppendTime = 1
		}
		function, values = "inbox_park_record", append(values, isAppendTime, shared.NilIfEmpty(headers))
	}
	_, err := c.call(ctx, tx.Query, function, values...)
	return err
}

func (c *Cursor[Tx]) call(ctx context.Context, tx adapters.QueryFunc, function string, values ...any) (string, error) {
	return c.protocol.db.CallInbox(ctx, tx, function, append([]any{c.consumer, c.topic, c.partition}, values...)...)
}

// callAlone is call in a transaction of its own.
func (c *Cursor[Tx]) callAlone(ctx context.Context, function string, values ...any) (string, error) {
	return c.protocol.callInbox(ctx, function, append([]any{c.consumer, c.topic, c.partition}, values...)...)
}

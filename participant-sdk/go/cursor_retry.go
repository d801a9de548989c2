package concordat

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
)

// ParkedRecord is a Kafka record as the database has kept it.
type ParkedRecord struct {
	Topic      string
	Partition  int32
	Offset     int64
	Time       time.Time
	Key, Value []byte
	Headers    []RecordHeader
	// IsLogAppendTime is true if the broker has set Time.
	IsLogAppendTime bool
}

// RecordHeader is a header of a [ParkedRecord].
type RecordHeader struct {
	Key   string
	Value []byte
}

// Retry applies one parked record that an operator has asked for, and reports whether there may be more. Call it in
// each turn of the loop: it uses the database only if [Cursor.Locate] has found such records. It does not move the
// cursor. A failure is logged, and the record stays parked.
func (c *Cursor[Tx]) Retry(ctx context.Context, handle func(context.Context, Tx, ParkedRecord) error) bool {
	if !c.hasRetries {
		return false
	}
	var parked ParkedRecord
	attempt := c.newDelivery(events.Record{})
	attempt.before = func(tx adapters.QueryFunc) error {
		row, err := c.call(ctx, adapters.Limited(tx), "inbox_next_retry")
		if attempt.hasNoRecord = row == ""; attempt.hasNoRecord || err != nil {
			return err
		}
		if parked, err = c.parseParked(row); err != nil {
			return err
		}
		attempt.record, err = events.RecordOf(parked)
		attempt.record.IsLogAppendTime = parked.IsLogAppendTime
		return cmp.Or(err, c.identify(attempt, parked))
	}
	if err := attempt.run(ctx, func(ctx context.Context, tx Tx) error { return handle(ctx, tx, parked) }); err == nil {
		c.compare(attempt, events.ContentOf(parked.Key, parked.Value))
		c.hasRetries = !attempt.hasNoRecord
	} else {
		c.log.Warn("concordat: the retry of a parked record has failed", "error", err)
		c.hasRetries = parked.Topic != "" && c.storeError(ctx, parked.Offset, attempt.record.TimeMS(), err)
	}
	return c.hasRetries
}

func (c *Cursor[Tx]) parseParked(text string) (ParkedRecord, error) {
	var row struct {
		Offset       int64
		TimeMS       int64 `json:"time_ms"`
		IsAppendTime int   `json:"is_append_time"`
		Key, Payload events.Hex
		Headers      [][2]events.Hex
	}
	if err := json.Unmarshal([]byte(text), &row); err != nil {
		return ParkedRecord{}, err
	}
	parked := ParkedRecord{
		Topic: c.topic, Partition: c.partition, Offset: row.Offset, Time: time.UnixMilli(row.TimeMS),
		Key: row.Key, Value: row.Payload, IsLogAppendTime: row.IsAppendTime == 1,
	}
	for _, pair := range row.Headers {
		parked.Headers = append(parked.Headers, RecordHeader{string(pair[0]), pair[1]})
	}
	return parked, nil
}

package concordat

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/participant"
)

// PartitionRange is what Kafka has of a partition, for [Cursor.Locate].
type PartitionRange struct {
	// First is the earliest offset, and End is the offset of the next record that will be produced.
	First, End int64
	// LatestPartitions is the number of the topic's partitions if a new consumer starts at their ends, and otherwise 0.
	LatestPartitions int
}

// Locate asks the database where to read. Call it first, after each error, and every few seconds. If it changes Offset,
// drop all fetched records and read from there. Pass the range whenever the client is not reading, and otherwise nil.
// An adapter that calls Locate must also call [Cursor.Retry].
func (c *Cursor[Tx]) Locate(ctx context.Context, kafka *PartitionRange) error {
	c.storesState = true
	var first, end, partitions any
	if kafka != nil {
		first, end = kafka.First, kafka.End
		if kafka.LatestPartitions > 0 {
			partitions = kafka.LatestPartitions
		}
	}
	text, err := c.callAlone(ctx, "inbox_locate", append(c.position(), first, end, partitions)...)
	if err != nil {
		return err
	}
	var answer struct {
		Offset                      int64
		Checkpoint, Message, Reason string
		HasRetries                  bool `json:"has_retries"`
	}
	if err := json.Unmarshal([]byte(text), &answer); err != nil {
		return err
	}
	c.Offset, c.Checkpoint, c.hasRetries = answer.Offset, answer.Checkpoint, answer.HasRetries
	c.report(ctx, answer.Reason, answer.Message)
	return nil
}

func (c *Cursor[Tx]) report(ctx context.Context, reason, message string) {
	level := slog.LevelWarn
	switch reason {
	case "lost":
		c.protocol.metrics.Count(participant.RewindsMetric, c.consumer)
	case "deleted":
		level = slog.LevelError
	case "retry":
		level = slog.LevelInfo
	}
	if message != "" {
		c.log.Log(ctx, level, fmt.Sprintf("concordat: consumer %s on %s[%d] %s",
			c.consumer, c.topic, c.partition, message))
	}
}

// SkipTo passes offsets that have no record for a consumer, such as the markers of Kafka's transactions, so that the
// group's lag reaches 0. All records below the offset must have been processed.
func (c *Cursor[Tx]) SkipTo(ctx context.Context, offset int64) error {
	if offset <= c.Offset {
		return nil
	}
	next, err := c.callAlone(ctx, "inbox_advance", c.Offset, offset-1, c.Checkpoint)
	if err == nil {
		c.Offset, c.Checkpoint = offset, next
	}
	return err
}

// Resume is [Cursor.Locate] for an adapter that chooses its own start. The database then stores no errors or lost
// offsets, and a retry reads parked records from Kafka again. Offset stays negative if the database has no position.
func (c *Cursor[Tx]) Resume(ctx context.Context) error {
	answer, err := c.callAlone(ctx, "inbox_resume", c.position()...)
	if err != nil || answer == "" {
		return err
	}
	var reason string
	_, err = fmt.Sscan(answer, &reason, &c.Offset, &c.Checkpoint)
	causes := map[string]string{
		"lost":    "the database has lost commits",
		"skipped": "the group's offset skips records",
		"retry":   "an operator retries parked records",
	}
	if cause, hasMoved := causes[reason]; hasMoved {
		c.report(ctx, reason, fmt.Sprintf("reads from offset %d, because %s", c.Offset, cause))
	}
	return err
}

// position returns Offset and Checkpoint as parameters.
func (c *Cursor[Tx]) position() []any {
	if c.Offset < 0 {
		return []any{nil, nil}
	}
	// Other programs may have committed any metadata, also text that the database rejects.
	if strings.ContainsFunc(c.Checkpoint, func(letter rune) bool { return letter <= ' ' || letter > '~' }) {
		return []any{c.Offset, nil}
	}
	return []any{c.Offset, c.Checkpoint}
}

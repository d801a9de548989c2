package concordat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/events"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Event is a message for the outbox. The relay sends it to Kafka after its transaction has committed.
type Event struct {
	// Topic is required.
	Topic string
	// Payload is encoded by encoding/json. A json.RawMessage passes as it is.
	Payload any
	// Key keeps the events of one entity in order.
	Key string
	// Type names the kind of event, such as "order.placed".
	Type string
	// Headers become headers of the Kafka record. The trace context is added unless they have a traceparent.
	Headers map[string]string
}

// Publish writes an event to the outbox, in an open transaction of the application. It fails if the event is invalid,
// or if the database reports an error. A participant's function can use [ActiveBranch.Publish] instead.
func (p *Participants[Tx]) Publish(ctx context.Context, tx Tx, event Event) error {
	return p.protocol.publish(ctx, tx, event)
}

func (p *protocol[Tx]) publish(ctx context.Context, tx Tx, event Event) error {
	if event.Topic == "" {
		return errors.New("concordat: the event has no topic")
	}
	payload, err := json.Marshal(event.Payload)
	if err != nil {
		return fmt.Errorf("concordat: the payload of the event cannot be encoded: %w", err)
	}
	if trace := p.options.Propagator.trace(ctx); trace != nil && event.Headers["traceparent"] == "" {
		headers := maps.Clone(trace)
		maps.Copy(headers, event.Headers)
		event.Headers = headers
	}
	return p.db.Publish(ctx, queryOf(p.store, &tx), events.Event(event), string(payload))
}

// Once runs the function in a new transaction, unless the consumer has handled this Kafka record before.
// The record is a [Record], or a record of franz-go, kafka-go, Sarama or confluent-kafka-go.
//
// Once returns nil if the effect is committed, by this call or an earlier one. Commit the offset only then.
// Otherwise it returns the error of the function or of the database.
func (p *Participants[Tx]) Once(
	ctx context.Context, consumer string, record any, handle func(context.Context, Tx) error,
) error {
	parsed, err := parseRecord(record)
	if err != nil {
		return err
	}
	result := "duplicate"
	handleUnseen := func(ctx context.Context, tx Tx) error {
		if seen, err := p.protocol.db.Seen(ctx, queryOf(p.protocol.store, &tx), consumer, parsed); seen || err != nil {
			return err
		}
		result = "handled"
		return handle(ctx, tx)
	}
	if err = p.protocol.db.Refresh(ctx, p.protocol.pool); err == nil {
		err = p.protocol.runLocally(ctx, handleUnseen)
	}
	if err != nil {
		result = "failed"
	}
	p.protocol.metrics.Count(participant.RecordsMetric, consumer, result)
	return err
}

// Record identifies a Kafka record for [Participants.Once].
type Record struct {
	Topic     string
	Partition int32
	Offset    int64
	Time      time.Time
	// Headers may have the event's id as "id" or "ce_id". Without an id the position identifies the record.
	Headers map[string]string
	// IsLogAppendTime is true if the broker has set Time.
	IsLogAppendTime bool
}

func parseRecord(record any) (events.Record, error) {
	if own, isOwn := shared.As[Record](shared.Indirect(reflect.ValueOf(record))); isOwn {
		return events.Record(own), nil
	}
	return events.RecordOf(record)
}

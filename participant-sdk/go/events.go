package concordat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var autocommit = &shared.Doubt{
	Kind: "autocommit", Text: "an event needs a transaction, but its handle has autocommit: use WithTx",
}

// Event is a message for the outbox. The relay sends it to Kafka after its transaction has committed.
type Event struct {
	// Topic is required.
	Topic string
	// Payload is a [Payload], or a value for encoding/json. So a bare string gets quotes, and nil is the text null.
	Payload any
	// Key keeps the events of one entity in order. It may hold any bytes.
	Key string
	// Type names the kind of event, such as "order.placed".
	Type string
	// Headers become headers of the Kafka record. The trace context is added unless they have a traceparent.
	Headers map[string]string
	// ID is a UUID, by default a random one. Consumers skip a second event with the same ID.
	ID string
}

// Payload says which bytes Kafka gets. [Bytes], [Text], [JSON] and [Tombstone] return one.
type Payload struct {
	value []byte
	err   error
}

// Bytes sends the bytes as they are. A nil slice is an empty value.
func Bytes(value []byte) Payload { return Payload{value: append([]byte{}, value...)} }

// Text sends the text without quotes.
func Text(value string) Payload { return Bytes([]byte(value)) }

// JSON sends the value as encoding/json writes it. Publish reports an error of the encoding.
func JSON(value any) Payload {
	text, err := json.Marshal(value)
	return Payload{text, err}
}

// Tombstone sends no value, which deletes the key from a compacted topic.
func Tombstone() Payload { return Payload{} }

// Publish writes an event to the outbox, in an open transaction of the application. It fails if the event is invalid,
// or if the database reports an error. A participant's function can use [ActiveBranch.Publish] instead.
func (p *Participants[Tx]) Publish(ctx context.Context, tx Tx, event Event) error {
	return p.protocol.publish(ctx, tx, []Event{event})
}

func (p *protocol[Tx]) publish(ctx context.Context, tx Tx, all []Event) (err error) {
	rows := make([]events.Event, len(all))
	for i, event := range all {
		if rows[i], err = p.rowOf(ctx, event); err != nil {
			return err
		}
	}
	if adapters.HasAutocommit(tx) {
		return fmt.Errorf("concordat: %w", p.doubts.Raise(autocommit))
	}
	for len(rows) > 0 && err == nil {
		count := events.InOneInsert(rows)
		err, rows = p.db.Publish(ctx, queryOf(p.store, &tx), rows[:count]), rows[count:]
	}
	return err
}

func (p *protocol[Tx]) rowOf(ctx context.Context, event Event) (row events.Event, _ error) {
	payload, isExplicit := shared.As[Payload](shared.Indirect(reflect.ValueOf(event.Payload)))
	if _, isBytes := event.Payload.([]byte); isBytes {
		return row, errors.New("concordat: bare bytes would become base64 in JSON: use concordat.Bytes or concordat.JSON")
	} else if !isExplicit {
		payload = JSON(event.Payload)
	}
	if payload.err != nil {
		return row, fmt.Errorf("concordat: the payload of the event cannot be encoded: %w", payload.err)
	}
	if trace := p.options.Propagator.trace(ctx); trace != nil && event.Headers["traceparent"] == "" {
		headers := maps.Clone(trace)
		maps.Copy(headers, event.Headers)
		event.Headers = headers
	}
	row = events.Event{
		ID: event.ID, Topic: event.Topic, Key: event.Key, Type: event.Type, Headers: event.Headers,
		Payload: payload.value,
	}
	return row, row.Check(p.options.MaxPayloadBytes)
}

func (p *protocol[Tx]) warnOnce(subject any, text string) {
	if _, hasWarned := p.warnings.LoadOrStore(subject, true); !hasWarned {
		p.options.Log.Warn(text)
	}
}

package concordat

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// ErrUnknownRecord matches the error for a record that may have been processed or not.
var ErrUnknownRecord = errors.New("concordat: the inbox cannot know whether the record was processed")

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
	attempt := delivery[Tx]{protocol: p.protocol, consumer: consumer, record: parsed}
	err = attempt.run(ctx, handle)
	shared.ResumePanic(ctx, p.options.Log, err)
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

// delivery is one attempt at a record.
type delivery[Tx any] struct {
	*protocol[Tx]
	consumer string
	record   events.Record
	before   func(tx adapters.QueryFunc) error // nil unless a Cursor delivers

	hasNoRecord bool // before has found nothing to deliver, but its transaction must commit
	isHandled   bool
	isUnknown   bool
	isBlamed    bool // the error is the handler's, and not the database's

	// outage is the error of joined work whose callee was unavailable. It has no mark, because programs compare it.
	outage atomic.Pointer[error]
}

// outageContextKey leads from a handler's context to delivery.outage.
type outageContextKey struct{}

// run returns a panic of the handler as an error.
func (d *delivery[Tx]) run(ctx context.Context, handle func(context.Context, Tx) error) error {
	ctx = context.WithValue(ctx, outageContextKey{}, &d.outage)
	result := "duplicate"
	around := func(tx adapters.Transaction[Tx], work func() error) error {
		if isNew, err := d.receive(ctx, tx.Query); !isNew || err != nil {
			return err
		}
		err := d.runIntact(ctx, tx, work)
		if err == nil {
			result = "handled"
		}
		return err
	}
	err := d.db.Refresh(ctx, d.pool)
	if err == nil {
		err = d.transactLocally(ctx, sql.LevelDefault, around, handle)
	}
	if d.hasNoRecord {
		return err
	}
	if err != nil {
		if result == "handled" { // the commit has failed
			d.isBlamed = !events.IsOutage(err) && !shared.IsConnectionLost(err)
		}
		result = "failed"
	}
	if d.isUnknown {
		result = "unknown"
	}
	d.metrics.Count(participant.RecordsMetric, d.consumer, result)
	d.isHandled = result == "handled"
	if err == nil {
		d.trimInbox(ctx)
	}
	return err
}

func (d *delivery[Tx]) receive(ctx context.Context, tx adapters.QueryFunc) (isNew bool, err error) {
	if d.before != nil {
		if err := d.before(tx); err != nil || d.hasNoRecord {
			return false, err
		}
		tx = adapters.Limited(tx) // in Once, the application's context is the only limit
	}
	return d.isNew(d.db.CallInbox(ctx, tx, "receive", d.record.ReceiveArguments(d.consumer)...))
}

func (d *delivery[Tx]) isNew(verdict string, err error) (bool, error) {
	if err == nil && verdict == events.Unknown {
		return false, d.reportUnknown()
	}
	return verdict == events.New, err
}

func (d *delivery[Tx]) reportUnknown() error {
	d.isUnknown = true
	d.metrics.Count(participant.DoubtsMetric, "unknown-record")
	return fmt.Errorf("%w (offset %d of %s[%d] for %s): run concordat inbox settle "+
		"--database URL --consumer NAME --topic TOPIC --processed-from OFFSET",
		ErrUnknownRecord, d.record.Offset, d.record.Topic, d.record.Partition, d.consumer)
}

// runIntact runs the handler. MySQL goes on after a ROLLBACK on a *sql.Tx, so there a savepoint shows that the
// transaction has survived.
func (d *delivery[Tx]) runIntact(ctx context.Context, tx adapters.Transaction[Tx], work func() error) error {
	_, isSQL := any(tx.Handle).(*sql.Tx)
	needsSavepoint := tx.MySQL != nil && isSQL
	if needsSavepoint {
		if err := cmp.Or(tx.MySQL.SuspendAutocommit(ctx), tx.Query(ctx, nil, "SAVEPOINT concordat_once")); err != nil {
			return err
		}
	}
	err := work()
	if err == nil && needsSavepoint {
		err = tx.Query(ctx, nil, "RELEASE SAVEPOINT concordat_once")
		if shared.MySQLErrorOf(err).Number == shared.MySQLNoSavepoint {
			err = errors.New("concordat: the handler has ended its transaction")
		}
	}
	outage := d.outage.Load()
	waits := asksToWait(err) || outage != nil && errors.Is(err, *outage)
	// HTTP clients and decoders return the same errors as a broken connection, so the connection itself is asked.
	d.isBlamed = err != nil && !events.IsOutage(err) && !waits &&
		!shared.IsConnectionLost(adapters.Ping(ctx, tx.Query))
	return err
}

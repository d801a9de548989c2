package tests

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"gorm.io/gorm"
)

// carrier and tracer have the methods of OpenTelemetry's TextMapCarrier and TextMapPropagator.
type carrier interface {
	Get(key string) string
	Set(key, value string)
	Keys() []string
}

type tracer struct{}

func (tracer) Inject(ctx context.Context, carrier carrier) {
	if span, isActive := ctx.Value(tracer{}).(string); isActive {
		carrier.Set("traceparent", span)
	}
}

func (tracer) Extract(ctx context.Context, carrier carrier) context.Context {
	return context.WithValue(ctx, tracer{}, "child of "+carrier.Get("traceparent"))
}

func takeEvents(t *testing.T, db *sql.DB) []string {
	return column(t, db, `DELETE FROM concordat_outbox
		RETURNING concat_ws(' ', convert_from(key, 'UTF8'), type, convert_from(payload, 'UTF8'), headers)`)
}

func TestAnEventHasTheTraceOfTheActiveSpan(t *testing.T) {
	db := database(t)
	var kept *concordat.ActiveBranch
	event := concordat.Event{Topic: "order", Payload: 7, Headers: map[string]string{"a": "b"}}
	service := newService(concordat.SQL(db), concordat.Options{Propagator: concordat.OpenTelemetry(tracer{})}).
		On("orders", concordat.Work(func(ctx context.Context, _ *sql.Tx, _ any) error {
			kept = concordat.CurrentBranch(ctx)
			return kept.Publish(ctx, event)
		}))
	coordinator := concordattest.New(t, service)
	coordinator.Header.Set("traceparent", "call")
	coordinator.Header.Set("Authorization", "Bearer secret")
	must(t, errorOf(coordinator.Do("orders", nil)))
	equal(t, takeEvents(t, db), []string{` 7 {"a": "b", "traceparent": "child of call"}`})
	equal(t, []any{kept.IsStep, kept.Header("authorization")}, []any{true, ""})
	contains(t, kept.Publish(t.Context(), event), "no function")
	contains(t, concordat.CurrentBranch(t.Context()).Publish(t.Context(), event), "no function")
}

func TestAnEventGoesOutWithAnOrdinaryTransaction(t *testing.T) {
	pool, ctx := database(t), t.Context()
	db := openGORM(t, pool)
	service := concordat.New(concordat.GORM(db), concordat.Options{})
	err := db.Transaction(func(tx *gorm.DB) error {
		if err := tx.Create(&order).Error; err != nil {
			return err
		}
		return service.Publish(ctx, tx, concordat.Event{Topic: "order", Key: order.ID, Type: "placed", Payload: order})
	})
	must(t, err)
	_ = db.Transaction(func(tx *gorm.DB) error {
		must(t, service.Publish(ctx, tx, concordat.Event{Topic: "order"}))
		return errors.New("roll back")
	})
	equal(t, takeEvents(t, pool), []string{`A-1 placed {"order":"A-1","quantity":1}`})
}

// These types have the fields that Once reads in the records of Kafka clients.
type (
	header[Key any] struct {
		Key   Key
		Value []byte
	}
	saramaMessage struct {
		Topic     string
		Partition int32
		Offset    int64
		Timestamp time.Time
		Headers   []*header[[]byte]
	}
	kafkaGoMessage struct {
		Topic     string
		Partition int
		Offset    int64
		Time      time.Time
		Headers   []header[string]
	}
	position struct {
		Topic     *string
		Partition int32
		Offset    int64
	}
	confluentMessage struct {
		TopicPartition position
		Timestamp      time.Time
		Headers        []header[string]
	}
)

func TestOnceRecognisesAnEventInTheRecordsOfEachClient(t *testing.T) {
	db, ctx := database(t), t.Context()
	service := newService(concordat.GORM(openGORM(t, db)), concordat.Options{})
	topic, now, id := "order", time.Now(), []byte(rand.Text())
	first := &saramaMessage{topic, 0, 1, now, []*header[[]byte]{{[]byte("id"), id}}}
	fail := func(context.Context, *gorm.DB) error { return errors.New("no carrier") }
	contains(t, service.Once(ctx, "shipping", first, fail), "no carrier")
	for _, record := range []any{
		first,
		kafkaGoMessage{topic, 0, 2, now, []header[string]{{"id", id}}},
		&confluentMessage{position{&topic, 0, 3}, now, []header[string]{{"ce_id", id}}},
	} {
		err := service.Once(ctx, "shipping", record, func(ctx context.Context, tx *gorm.DB) error {
			return tx.Create(&order).Error
		})
		must(t, err)
	}
	equal(t, placed(t, db), []string{"A-1 1"})
	for result, count := range map[string]float64{"failed": 1, "handled": 1, "duplicate": 2} {
		labels := map[string]string{"consumer": "shipping", "result": result}
		equal(t, metric(service, "concordat_inbox_records_total", labels), count)
	}
	for _, record := range []any{nil, "text", order, (*saramaMessage)(nil)} {
		contains(t, service.Once(ctx, "shipping", record, nil), "is no Kafka record")
	}
}

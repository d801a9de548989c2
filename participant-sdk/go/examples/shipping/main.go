// Shipping is a consumer that ships each order once.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/examples/database"
	"example.org/concordat.git/participant-sdk/go/franz"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"
)

func ship(ctx context.Context, tx pgx.Tx, record *kgo.Record) error {
	var event struct{ Order *string }
	if err := json.Unmarshal(record.Value, &event); err != nil || event.Order == nil {
		return cmp.Or(err, concordat.Refuse("the event names no order"))
	}
	_, err := tx.Exec(ctx, "INSERT INTO shipment (order_id) VALUES ($1)", event.Order)
	return err
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	pool, err := pgxpool.NewWithConfig(ctx, database.Config()) // DATABASE_URL, with limits for a silent server
	if err != nil {
		log.Fatal(err)
	}
	service := concordat.New(concordat.Pgx(pool), concordat.Options{})
	brokers := kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BROKERS"), ",")...)
	attempts, _ := strconv.Atoi(os.Getenv("MAX_ATTEMPTS")) // without it, no record is parked
	batch, _ := strconv.Atoi(os.Getenv("BATCH_RECORDS"))   // without it, each record has its own transaction
	options := franz.Options{
		Group:        cmp.Or(os.Getenv("CONSUMER"), "shipping"),
		Topics:       []string{"outbox.event.order"},
		Kafka:        []kgo.Opt{brokers, kgo.SessionTimeout(10 * time.Second)},
		StartAtEnd:   os.Getenv("START") == "latest",
		MaxAttempts:  attempts,
		BatchRecords: batch,
	}
	if err := franz.Consume(ctx, service, options, ship); err != nil {
		log.Fatal(err)
	}
}

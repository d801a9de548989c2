package concordat_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"

	concordat "example.org/concordat.git/participant-sdk/go"
)

// The application opens these at its start.
var (
	db      *sql.DB
	client  *concordat.Client
	service *concordat.Participants[*sql.Tx]
)

func ExampleNew() {
	place := func(ctx context.Context, tx *sql.Tx, quantity int) error {
		if quantity < 1 {
			return concordat.Refuse("quantity must be positive")
		}
		_, err := tx.ExecContext(ctx, "INSERT INTO orders (quantity) VALUES ($1)", quantity)
		return err
	}
	options := concordat.Options{
		Coordinators: os.Getenv("CONCORDAT_COORDINATORS"), URL: "http://127.0.0.1:8085", Batches: true,
	}
	service := concordat.New(concordat.SQL(db), options).On("orders", concordat.Work(place)).Start()
	defer service.Stop()

	http.Handle("/v1/branches/", service)
	http.HandleFunc("/readyz", service.Ready)
	log.Print(http.ListenAndServe("127.0.0.1:8085", nil))
}

func ExampleClient_Submit() {
	_, err := client.Submit(context.Background(), "order-17", concordat.Submission{Branches: []concordat.Branch{
		{Participant: "orders", Payload: 2},
		{Participant: "inventory", Payload: map[string]any{"sku": "lamp", "quantity": 2}},
	}})
	switch {
	case err == nil:
		fmt.Println("committed")
	case errors.Is(err, concordat.ErrOutcomeUnknown):
		fmt.Println("submit again with the same xid")
	default:
		fmt.Println("this call had no effect:", err)
	}
}

// If the hotel refuses, the coordinators undo the flight.
func ExampleClient_Saga() {
	book := func(ctx context.Context, saga *concordat.Saga) error {
		var flight struct{ Arrival string }
		if err := saga.Step(ctx, "flights", "Lisbon", concordat.Compensation{}, &flight); err != nil {
			return err
		}
		return saga.Step(ctx, "hotels", flight.Arrival, concordat.Compensation{}, nil)
	}
	if err := client.Saga(context.Background(), "trip-17", concordat.TransactionOptions{}, book); err != nil {
		log.Print(err)
	}
}

// The fence rejects the writes of a process that has lost the lock.
func ExampleLocks_Do() {
	locks := client.Locks(concordat.LocksOptions{Owner: "billing-2"})
	defer locks.Close()

	bill := func(ctx context.Context, hold *concordat.Hold) error {
		return service.WithTx(ctx, func(ctx context.Context, tx *sql.Tx) error {
			if err := concordat.CurrentBranch(ctx).Fence(ctx, "invoices", hold.Token()); err != nil {
				return err
			}
			_, err := tx.ExecContext(ctx, "UPDATE invoices SET is_due = true")
			return err
		})
	}
	if err := locks.Do(context.Background(), concordat.Exclusive("invoices"), bill); err != nil {
		log.Print(err)
	}
}

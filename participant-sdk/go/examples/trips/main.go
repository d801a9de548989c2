// Trips books a trip with a saga that is a function. The coordinators run the function again until the saga has ended,
// so it survives the death of this process. docs/guides/sagas.md explains that.
//
//	trips              serves the program below /trips, and its steps "rooms" and "flights"
//	trips XID ORDER    books a trip, such as {"cities": ["Rome", "Oslo"]}, and prints it
//
// Register the program once: concordat participant set trips --url http://127.0.0.1:$PORT/trips
// CONCORDAT_SECRET_FILE names a file with the output of `concordat participant secret` for trips, rooms and flights.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	_ "github.com/jackc/pgx/v5/stdlib"
)

// Order is the input of the program.
type Order struct {
	Cities []string `json:"cities"`
	// CoolOff is the number of seconds in which the customer can still cancel, by aborting the transaction.
	CoolOff int `json:"cool_off"`
}

// Trip is the result of the program. It has the numbers of the bookings.
type Trip struct {
	Rooms  []int `json:"rooms"`
	Flight int   `json:"flight"`
}

func bookTrip(ctx context.Context, saga *concordat.Saga, order Order) (Trip, error) {
	trip, undo := Trip{Rooms: make([]int, len(order.Cities))}, concordat.Compensation{}
	for i, city := range order.Cities {
		if err := saga.Step(ctx, "rooms", city, undo, &trip.Rooms[i]); err != nil {
			return trip, err
		}
	}
	err := saga.Step(ctx, "flights", "day", undo, &trip.Flight)
	if errors.Is(err, concordat.ErrRefused) {
		err = saga.Step(ctx, "flights", "night", undo, &trip.Flight)
	}
	if err != nil {
		return trip, err
	}
	return trip, WaitUntil(saga.Started.Add(time.Duration(order.CoolOff) * time.Second))
}

const tables = `CREATE TABLE IF NOT EXISTS booking (id serial PRIMARY KEY, item text NOT NULL);
	CREATE TABLE IF NOT EXISTS sold_out (item text PRIMARY KEY)`

// book is a local step: a participant in the same process, whose work and record are one transaction.
func book(ctx context.Context, tx *sql.Tx, item string) (id int, err error) {
	const statement = "INSERT INTO booking (item) SELECT $1::text EXCEPT TABLE sold_out RETURNING id"
	if err = tx.QueryRowContext(ctx, statement, item).Scan(&id); errors.Is(err, sql.ErrNoRows) {
		return 0, concordat.Refuse(item + " is sold out")
	}
	return id, err
}

func cancel(ctx context.Context, tx *sql.Tx, _ string, id int) error {
	_, err := tx.ExecContext(ctx, "DELETE FROM booking WHERE id = $1", id)
	return err
}

func serve(program Program[Order, Trip], address string) error {
	if program.SecretFile == "" {
		return errors.New("set CONCORDAT_SECRET_FILE to the file of `concordat participant secret NAME --group-secret-file FILE`")
	}
	db, err := sql.Open(concordat.Driver("pgx"), os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	steps := concordat.New(concordat.SQL(db), concordat.Options{
		Batches:      true,
		Coordinators: os.Getenv("CONCORDAT_COORDINATORS"), URL: "http://" + address, SecretFile: program.SecretFile,
	}).On("rooms", concordat.Step(book, cancel)).On("flights", concordat.Step(book, cancel)).Start()
	if _, err := db.Exec(tables); err != nil {
		return err
	}
	http.Handle("POST /trips/v1/branches/{xid}/{branch}/{operation}", program)
	http.Handle("/v1/branches/", steps)
	http.HandleFunc("/readyz", steps.Ready)
	return http.ListenAndServe(address, nil)
}

func submit(program Program[Order, Trip], xid, text string) error {
	var order Order
	if err := json.Unmarshal([]byte(text), &order); err != nil {
		return fmt.Errorf("the order is invalid: %w", err)
	}
	trip, err := program.Run(context.Background(), xid, order, concordat.TransactionOptions{Timeout: time.Hour})
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(trip)
}

func main() {
	program := Program[Order, Trip]{
		Name:       "trips",
		Function:   bookTrip,
		Client:     concordat.NewClient(os.Getenv("CONCORDAT_COORDINATORS"), concordat.ClientOptions{}),
		SecretFile: os.Getenv("CONCORDAT_SECRET_FILE"),
	}
	err := errors.New("usage: trips [XID ORDER]")
	switch len(os.Args) {
	case 1:
		err = serve(program, "127.0.0.1:"+os.Getenv("PORT"))
	case 3:
		err = submit(program, os.Args[1], os.Args[2])
	}
	if err != nil {
		log.Fatal(err)
	}
}

// Orders is a participant with net/http and database/sql.
package main

import (
	"context"
	"database/sql"
	"log"
	"net/http"
	"os"

	concordat "example.org/concordat.git/participant-sdk/go"
	_ "github.com/jackc/pgx/v5/stdlib"
)

type Order struct {
	ID       string `json:"order"`
	Quantity int    `json:"quantity,omitempty"`
}

func place(ctx context.Context, tx *sql.Tx, order Order) (Order, error) {
	if order.Quantity < 1 {
		return order, concordat.Refuse("quantity must be positive")
	}
	_, err := tx.ExecContext(ctx, "INSERT INTO orders VALUES ($1, $2)", order.ID, order.Quantity)
	return Order{ID: order.ID}, err
}

func cancel(ctx context.Context, tx *sql.Tx, _, placed Order) error {
	_, err := tx.ExecContext(ctx, "DELETE FROM orders WHERE id = $1", placed.ID)
	return err
}

func main() {
	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err == nil {
		_, err = db.Exec("CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, quantity integer NOT NULL)")
	}
	if err != nil {
		log.Fatal(err)
	}
	service := concordat.New(concordat.SQL(db), concordat.Options{SecretFile: os.Getenv("CONCORDAT_SECRET_FILE"),
		Coordinators: os.Getenv("CONCORDAT_COORDINATORS"), URL: "http://127.0.0.1:" + os.Getenv("PORT"), Strict: true,
		Batches: true}).On("orders", concordat.Step(place, cancel)).Start()
	http.Handle("/v1/branches/", service)
	http.HandleFunc("/readyz", service.Ready)
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}

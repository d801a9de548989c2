// Orders is a participant with net/http and database/sql.
package main

import (
	"cmp"
	"context"
	"database/sql"
	"log"
	"net/http"
	"os"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/examples/database"
	"github.com/jackc/pgx/v5/stdlib"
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
	// database.Config reads DATABASE_URL, and adds limits for a silent server.
	db, address := sql.OpenDB(concordat.Connector(stdlib.GetConnector(*database.Config().ConnConfig))), "127.0.0.1:"+os.Getenv("PORT")
	if _, err := db.Exec("CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY, quantity int NOT NULL)"); err != nil {
		log.Fatal(err)
	}
	service := concordat.New(concordat.SQL(db), concordat.Options{Batches: true,
		Coordinators: os.Getenv("CONCORDAT_COORDINATORS"), URL: cmp.Or(os.Getenv("CONCORDAT_URL"), "http://"+address),
		SecretFile: os.Getenv("CONCORDAT_SECRET_FILE"), TokenFile: os.Getenv("CONCORDAT_TOKEN_FILE"),
	}).On("orders", concordat.Step(place, cancel)).Start()
	http.Handle("/v1/branches/", service)
	http.HandleFunc("/readyz", service.Ready)
	log.Fatal(http.ListenAndServe(address, nil))
}

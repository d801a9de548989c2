// Inventory keeps stock with pgx, as the inventory-service in C++ does.
package main

import (
	"cmp"
	"context"
	"log"
	"net/http"
	"os"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/examples/database"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

type Goods struct {
	SKU      string `json:"sku"`
	Quantity int64  `json:"quantity"`
}

func take(ctx context.Context, tx pgx.Tx, goods Goods) (any, error) {
	const statement = "UPDATE stock SET quantity = quantity - $2 WHERE sku = $1 AND quantity >= $2"
	taken, err := tx.Exec(ctx, statement, goods.SKU, goods.Quantity)
	if err == nil && taken.RowsAffected() == 0 {
		return nil, concordat.Refuse("out of stock")
	}
	return nil, err
}

func putBack(ctx context.Context, tx pgx.Tx, goods Goods, _ any) error {
	_, err := tx.Exec(ctx, "UPDATE stock SET quantity = quantity + $2 WHERE sku = $1", goods.SKU, goods.Quantity)
	return err
}

const table = "CREATE TABLE IF NOT EXISTS stock (sku text PRIMARY KEY, quantity bigint NOT NULL CHECK (quantity >= 0))"

func main() {
	ctx, address := context.Background(), "127.0.0.1:"+os.Getenv("PORT")
	config := database.Config() // DATABASE_URL, with limits for a silent server
	config.MaxConns = 16
	pool, err := pgxpool.NewWithConfig(ctx, concordat.WatchPgx(config))
	if err != nil {
		log.Fatal(err)
	}
	service := concordat.New(concordat.Pgx(pool), concordat.Options{
		Coordinators: os.Getenv("CONCORDAT_COORDINATORS"),
		URL:          cmp.Or(os.Getenv("CONCORDAT_URL"), "http://"+address),
		TokenFile:    os.Getenv("CONCORDAT_TOKEN_FILE"),
		SecretFile:   os.Getenv("CONCORDAT_SECRET_FILE"),
		Batches:      true,
	}).On("inventory", concordat.Step(take, putBack)).Start()
	if _, err := pool.Exec(ctx, table); err != nil {
		log.Fatal(err)
	}
	http.Handle("/v1/branches/", service)
	log.Fatal(http.ListenAndServe(address, nil))
}

// Stock is a service of the sample in docs/guides/migrating.md. Its endpoint joins the caller's transaction.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	table    = "CREATE TABLE IF NOT EXISTS stock (sku text PRIMARY KEY, quantity bigint NOT NULL, price bigint NOT NULL)"
	subtract = "UPDATE stock SET quantity = quantity - $2 WHERE sku = $1 AND quantity >= $2 RETURNING price * $2"
	endpoint = "POST /stock/{sku}/take/{quantity}"
)

// take removes goods from the stock, and answers with their total price.
func take(service *concordat.Participants[pgx.Tx]) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		quantity, err := strconv.Atoi(request.PathValue("quantity"))
		if err != nil || quantity < 1 {
			http.Error(response, "the quantity must be positive", http.StatusBadRequest)
			return
		}
		var price int64
		err = service.WithTx(request.Context(), func(ctx context.Context, tx pgx.Tx) error {
			return tx.QueryRow(ctx, subtract, request.PathValue("sku"), quantity).Scan(&price)
		})
		switch {
		case errors.Is(err, pgx.ErrNoRows):
			http.Error(response, "not enough stock", http.StatusConflict)
		case err != nil:
			log.Print(err)
			http.Error(response, "the database has failed", http.StatusInternalServerError)
		default:
			response.Header().Set("Content-Type", "application/json")
			fmt.Fprintln(response, price)
		}
	}
}

func serve(ctx context.Context, address string) error {
	config, err := pgxpool.ParseConfig("pool_max_conns=10") // also reads PGHOST, PGPORT, PGUSER and PGDATABASE
	if err != nil {
		return err
	}
	pool, err := pgxpool.NewWithConfig(ctx, concordat.WatchPgx(config))
	if err != nil {
		return err
	}
	options := concordat.Options{
		Batches:      true,
		Name:         "stock",
		URL:          "http://" + address,
		Coordinators: os.Getenv("CONCORDAT_COORDINATORS"),
		Token:        os.Getenv("CONCORDAT_TOKEN"),
		SecretFile:   os.Getenv("CONCORDAT_SECRET_FILE"),
	}
	if options.SecretFile != "" {
		options.InstanceURL = options.URL // a transaction may then take several goods
	}
	service := concordat.New(concordat.Pgx(pool), options).Start()
	defer service.Stop() // the server still receives the decisions
	if err := service.Install(ctx); err != nil {
		return err
	}
	if _, err := pool.Exec(ctx, table); err != nil {
		return err
	}

	router := http.NewServeMux()
	router.Handle(endpoint, take(service))
	router.Handle("/v1/branches/", service)
	router.HandleFunc("/readyz", service.Ready)
	join := service.Join(concordat.Endpoints{Required: []string{endpoint}})
	failed := make(chan error, 1)
	go func() { failed <- http.ListenAndServe(address, join(router)) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return nil
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := serve(ctx, "127.0.0.1:"+cmp.Or(os.Getenv("PORT"), "8082")); err != nil {
		log.Fatal(err)
	}
}

// Warehouse keeps stock on MySQL, with database/sql.
package main

import (
	"context"
	"database/sql"
	"log"
	"net/http"
	"os"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/go-sql-driver/mysql"
)

type Goods struct {
	SKU      string `json:"sku"`
	Quantity uint32 `json:"quantity"`
}

func take(ctx context.Context, tx *sql.Tx, goods Goods) error {
	const statement = "UPDATE stock SET quantity = quantity - ? WHERE sku = ? AND quantity >= ?"
	result, err := tx.ExecContext(ctx, statement, goods.Quantity, goods.SKU, goods.Quantity)
	if err != nil {
		return err
	}
	if changed, err := result.RowsAffected(); changed > 0 || err != nil {
		return err
	}
	return concordat.Refuse("out of stock")
}

func open(connections int, hasMultiStatements bool) *sql.DB {
	config, err := mysql.ParseDSN(os.Getenv("DSN"))
	if err != nil {
		log.Fatal(err)
	}
	config.MultiStatements = hasMultiStatements
	db, err := sql.Open(concordat.Driver("mysql"), config.FormatDSN())
	if err != nil {
		log.Fatal(err)
	}
	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)
	return db
}

func main() {
	db, address := open(10, false), "127.0.0.1:"+os.Getenv("PORT")
	decisions := open(4, true) // with multi-statements a commit needs one round trip
	service := concordat.New(concordat.SQL(db), concordat.Options{
		Batches:      true,
		Coordinators: os.Getenv("CONCORDAT_COORDINATORS"),
		URL:          "http://" + address,
		SecretFile:   os.Getenv("CONCORDAT_SECRET_FILE"),
	}).WithDecisionPool(concordat.SQL(decisions)).On("warehouse", concordat.Work(take)).Start()
	if err := service.Install(context.Background()); err != nil {
		log.Fatal(err)
	}
	http.Handle("/v1/branches/", service)
	http.HandleFunc("/readyz", service.Ready)
	log.Fatal(http.ListenAndServe(address, nil))
}

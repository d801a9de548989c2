// Bank is a complete service with GORM: it installs and migrates its tables, publishes events, and stops in order.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
)

type Account struct {
	ID      string
	Balance int64
}

type Posting struct {
	Account string `json:"account"`
	Amount  int64  `json:"amount"`
}

func book(ctx context.Context, tx *gorm.DB, posting Posting) error {
	updated := tx.Model(&Account{}).
		Where("id = ? AND balance + ? >= 0", posting.Account, posting.Amount).
		Update("balance", gorm.Expr("balance + ?", posting.Amount))
	if updated.Error != nil {
		return updated.Error
	}
	if updated.RowsAffected == 0 {
		return concordat.Refuse("no such account, or not enough money")
	}
	event := concordat.Event{Topic: "postings", Key: posting.Account, Payload: posting}
	return concordat.CurrentBranch(ctx).Publish(ctx, event)
}

func run(ctx context.Context, address string) error {
	db, err := gorm.Open(postgres.Open(os.Getenv("DATABASE_URL")))
	if err != nil {
		return err
	}
	pool, err := concordat.WatchGORM(db).DB()
	if err != nil {
		return err
	}
	pool.SetMaxOpenConns(10)
	pool.SetMaxIdleConns(10)

	service := concordat.New(concordat.GORM(db), concordat.Options{
		Batches:      true,
		Coordinators: os.Getenv("CONCORDAT_COORDINATORS"),
		URL:          "http://" + address,
		SecretFile:   os.Getenv("CONCORDAT_SECRET_FILE"),
	}).On("bank", concordat.Work(book)).Start()
	if err := service.Install(ctx); err != nil {
		return err
	}
	if err := db.WithContext(ctx).AutoMigrate(&Account{}); err != nil {
		return err
	}

	router := http.NewServeMux()
	router.Handle("/v1/branches/", service)
	router.HandleFunc("/readyz", service.Ready)
	router.HandleFunc("/metrics", service.ServeMetrics)
	server := &http.Server{Addr: address, Handler: router}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		service.Stop() // the server still receives the decisions
		limited, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		_ = server.Shutdown(limited) // a request in Submit may wait for this very service
		return server.Close()
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, "127.0.0.1:"+os.Getenv("PORT")); err != nil {
		log.Fatal(err)
	}
}

package tests

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// This file uses only what version 0.4.0 has. It must compile and pass without changes.

var _ = concordat.Pgx[*pgxpool.Pool, pgx.Tx, pgx.Row, pgconn.CommandTag, *pgxpool.Stat]

// ownStore is a store as an application writes it.
type ownStore struct{ db *sql.DB }

func (s ownStore) Transaction(ctx context.Context, work func(*sql.Tx) error) error {
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

func (s ownStore) Query(ctx context.Context, tx **sql.Tx, to any, statement string, values ...any) error {
	exec, queryRow := s.db.ExecContext, s.db.QueryRowContext
	if tx != nil {
		exec, queryRow = (*tx).ExecContext, (*tx).QueryRowContext
	}
	if to == nil {
		return errorOf(exec(ctx, statement))
	}
	return queryRow(ctx, statement, values...).Scan(to)
}

// wrappedStore is a store of the library with a wrapper, as for tracing.
type wrappedStore struct{ concordat.Store[*sql.Tx] }

func TestProgramsOfTheLastReleaseRun(t *testing.T) {
	for name, storeOf := range map[string]func(*sql.DB) concordat.Store[*sql.Tx]{
		"library": concordat.SQL,
		"own":     func(db *sql.DB) concordat.Store[*sql.Tx] { return ownStore{db} },
		"wrapped": func(db *sql.DB) concordat.Store[*sql.Tx] { return wrappedStore{concordat.SQL(db)} },
	} {
		t.Run(name, func(t *testing.T) {
			db := database(t)
			db.SetMaxOpenConns(1)
			runReleasedProgram(t, db, storeOf(db))
		})
	}
}

func runReleasedProgram(t *testing.T, db *sql.DB, store concordat.Store[*sql.Tx]) {
	ctx := t.Context()
	statement, err := db.Prepare(insertOrder)
	must(t, err)
	place := func(ctx context.Context, tx *sql.Tx, order Order) (Order, error) {
		if order.Quantity < 1 {
			return order, concordat.Refuse("quantity must be positive")
		}
		return Order{ID: order.ID}, errorOf(tx.Stmt(statement).ExecContext(ctx, order.ID, order.Quantity))
	}
	cancel := func(ctx context.Context, tx *sql.Tx, _, placed Order) error {
		return errorOf(tx.ExecContext(ctx, "DELETE FROM orders WHERE id = $1", placed.ID))
	}
	service := concordat.New(store, concordat.Options{}).On("orders", concordat.Step(place, cancel)).Start()
	defer service.Stop()
	must(t, service.Problem(ctx))

	taken, err := concordattest.Prepare(ctx, service, "orders", order)
	must(t, err)
	equal(t, placed(t, db), nil)
	must(t, taken.Commit(ctx))
	step, err := concordattest.Do(ctx, service, "orders", Order{"A-2", 2})
	must(t, err)
	equal(t, append(placed(t, db), string(step.Result)), []string{"A-1 1", "A-2 2", `{"order":"A-2","quantity":0}`})
	must(t, step.Undo(ctx))
	equal(t, placed(t, db), []string{"A-1 1"})
	_, err = concordattest.Prepare(ctx, service, "orders", Order{"A-3", 0})
	if refusal := concordat.Refuse("quantity must be positive"); err != refusal || !errors.Is(err, refusal) {
		t.Error(err)
	}
}

package tests

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"gorm.io/gorm"
)

type autocommitStore struct{ ownStore }

func (s autocommitStore) Query(ctx context.Context, _ **sql.Tx, to any, statement string, values ...any) error {
	return s.ownStore.Query(ctx, nil, to, statement, values...)
}

// preparingStore sends every text through GORM's prepared statements.
type preparingStore struct{ db *gorm.DB }

func (s preparingStore) Transaction(_ context.Context, work func(*gorm.DB) error) error {
	return s.db.Transaction(work)
}

func (s preparingStore) Query(_ context.Context, tx **gorm.DB, to any, statement string, values ...any) error {
	if tx == nil {
		tx = &s.db
	}
	if to == nil {
		return (*tx).Exec(statement).Error
	}
	return (*tx).Raw(statement, values...).Row().Scan(to)
}

// otherDatabase answers as a driver for MySQL or SQLite does: its errors have no SQLSTATE.
type otherDatabase struct{ ownStore }

func (s otherDatabase) Query(ctx context.Context, tx **sql.Tx, to any, statement string, values ...any) error {
	if strings.Contains(statement, "(") {
		return errors.New("no such function")
	}
	return s.ownStore.Query(ctx, tx, to, statement, values...)
}

func problemOf[Tx any](t *testing.T, store concordat.Store[Tx], options concordat.Options) error {
	return newService(store, options).Problem(t.Context())
}

func TestReadinessNamesBadInput(t *testing.T) {
	db, none := database(t), concordat.Options{}
	contains(t, problemOf(t, autocommitStore{ownStore{db}}, none), "autocommit")
	contains(t, problemOf(t, preparingStore{openGORM(t, db)}, none), "use concordat.GORM")
	contains(t, problemOf(t, otherDatabase{ownStore{db}}, none), "not PostgreSQL")
	absent := open(t, "postgres"+strings.TrimPrefix(nobody(), "http"))
	contains(t, problemOf(t, concordat.SQL(absent), none), "does not answer")
	secret := filepath.Join(t.TempDir(), "secret")
	must(t, os.WriteFile(secret, []byte("\n"), 0o600))
	contains(t, problemOf(t, concordat.SQL(db), concordat.Options{SecretFile: secret}), "the secret file is empty")
}

// The connections for decisions outlive the application's pool.
func TestAServiceWithAClosedPoolIsNotReady(t *testing.T) {
	db := open(t, databaseURL(t))
	service := newService(concordat.GORM(openGORM(t, db)), concordat.Options{}).Start()
	defer service.Stop()
	must(t, service.Problem(t.Context()))
	must(t, db.Close())
	contains(t, service.Problem(t.Context()), "pool is closed")
}

func TestStartWarnsOnce(t *testing.T) {
	db := database(t)
	db.SetMaxOpenConns(2)
	warnings := func(store concordat.Store[*sql.Tx]) []int {
		options, log := logged()
		newService(store, options).Start().Start().Stop()
		return []int{log.count("pool is so small"), log.count("WithDecisionPool")}
	}
	equal(t, warnings(concordat.SQL(db)), []int{1, 1})
	equal(t, warnings(ownStore{db}), []int{0, 1})
	db.SetMaxOpenConns(4)
	equal(t, warnings(concordat.SQL(db)), []int{0, 0})
}

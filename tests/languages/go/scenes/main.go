// Scenes is the scene service of the library for Go. tests/scenes/README.md specifies it.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/url"
	"os"
	"strings"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	gormmysql "gorm.io/driver/mysql"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

const (
	poolSize        = 6
	duplicateColumn = 1060
)

type settings struct {
	Port                  int
	Database, Participant string
	Coordinators          []string
	Groups                groupList
}

func (s settings) isPostgres() bool { return strings.HasPrefix(s.Database, "postgres") }

// dsn returns the database in the form of go-sql-driver.
func (s settings) dsn() string {
	parts := must(url.Parse(s.Database))
	return fmt.Sprintf("%s@tcp(%s)%s", parts.User, parts.Host, parts.Path)
}

// bind writes the parameter of a statement as the database needs it.
func (s settings) bind(statement string) string {
	if s.isPostgres() {
		return statement
	}
	return strings.ReplaceAll(statement, "$1", "?")
}

// library says how an application uses one store.
type library[Tx any] struct {
	store            concordat.Store[Tx]
	decisions        concordat.Store[Tx] // may be nil
	migrate          func() error
	execPool         func(ctx context.Context, statement string, values ...any) error
	exec             func(ctx context.Context, tx Tx, statement string, values ...any) error
	insert           func(ctx context.Context, tx Tx, id string) error
	commit, rollback func(ctx context.Context, tx Tx) error
}

const (
	insertItem = "INSERT INTO item (id) VALUES ($1)"
	addLabel   = "ALTER TABLE item ADD COLUMN IF NOT EXISTS label text"
)

func must[Value any](value Value, err error) Value {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func errorOf[Value any](_ Value, err error) error { return err }

func openMySQL(store settings) library[*sql.Tx] {
	db := must(sql.Open("mysql", store.dsn()))
	opened := openSQL(db, store)
	if strings.HasPrefix(store.Database, "mysql") {
		opened.decisions = concordat.SQL(must(sql.Open("mysql", store.dsn())))
	}
	opened.migrate = func() error {
		_, err := db.Exec("ALTER TABLE item ADD COLUMN label text")
		if errors.Is(err, &mysql.MySQLError{Number: duplicateColumn}) {
			return nil
		}
		return err
	}
	return opened
}

func openSQL(db *sql.DB, store settings) library[*sql.Tx] {
	db.SetMaxOpenConns(poolSize)
	return library[*sql.Tx]{
		store:   concordat.SQL(db),
		migrate: func() error { return errorOf(db.Exec(addLabel)) },
		execPool: func(ctx context.Context, statement string, values ...any) error {
			return errorOf(db.ExecContext(ctx, statement, values...))
		},
		exec: func(ctx context.Context, tx *sql.Tx, statement string, values ...any) error {
			return errorOf(tx.ExecContext(ctx, statement, values...))
		},
		insert: func(ctx context.Context, tx *sql.Tx, id string) error {
			return errorOf(tx.ExecContext(ctx, store.bind(insertItem), id))
		},
		commit:   func(_ context.Context, tx *sql.Tx) error { return tx.Commit() },
		rollback: func(_ context.Context, tx *sql.Tx) error { return tx.Rollback() },
	}
}

func openPgx(url string) library[pgx.Tx] {
	config := must(pgxpool.ParseConfig(url))
	config.MaxConns = poolSize
	pool := must(pgxpool.NewWithConfig(context.Background(), config))
	return library[pgx.Tx]{
		store:   concordat.Pgx(pool),
		migrate: func() error { return errorOf(pool.Exec(context.Background(), addLabel)) },
		execPool: func(ctx context.Context, statement string, values ...any) error {
			return errorOf(pool.Exec(ctx, statement, values...))
		},
		exec: func(ctx context.Context, tx pgx.Tx, statement string, values ...any) error {
			return errorOf(tx.Exec(ctx, statement, values...))
		},
		insert: func(ctx context.Context, tx pgx.Tx, id string) error {
			return errorOf(tx.Exec(ctx, insertItem, id))
		},
		commit:   func(ctx context.Context, tx pgx.Tx) error { return tx.Commit(ctx) },
		rollback: func(ctx context.Context, tx pgx.Tx) error { return tx.Rollback(ctx) },
	}
}

// Item has the column that AutoMigrate adds.
type Item struct {
	ID    string
	Label *string
}

func (Item) TableName() string { return "item" }

func openGORM(dialect gorm.Dialector, prepareStmt bool) library[*gorm.DB] {
	db := must(gorm.Open(dialect, &gorm.Config{PrepareStmt: prepareStmt, Logger: logger.Discard}))
	must(db.DB()).SetMaxOpenConns(poolSize)
	exec := func(_ context.Context, tx *gorm.DB, statement string, values ...any) error {
		return tx.Exec(statement, values...).Error
	}
	return library[*gorm.DB]{
		store:   concordat.GORM(db),
		migrate: func() error { return db.AutoMigrate(&Item{}) },
		execPool: func(ctx context.Context, statement string, values ...any) error {
			return exec(ctx, db, statement, values...)
		},
		exec:     exec,
		insert:   func(_ context.Context, tx *gorm.DB, id string) error { return tx.Create(&Item{ID: id}).Error },
		commit:   func(_ context.Context, tx *gorm.DB) error { return tx.Commit().Error },
		rollback: func(_ context.Context, tx *gorm.DB) error { return tx.Rollback().Error },
	}
}

func serveStore(name string, store settings) error {
	switch name {
	case "sql":
		return serve(openSQL(must(sql.Open("pgx", store.Database)), store), store, withServeMux)
	case "pgx":
		return serve(openPgx(store.Database), store, withChi)
	case "gorm", "gorm-prepared":
		return serve(openGORM(postgres.Open(store.Database), name == "gorm-prepared"), store, withEcho)
	case "sql-mysql", "sql-mariadb":
		return serve(openMySQL(store), store, withServeMux)
	case "gorm-mysql", "gorm-mariadb":
		return serve(openGORM(gormmysql.Open(store.dsn()+"?interpolateParams=true"), true), store, withChi)
	}
	return fmt.Errorf("there is no store %s", name)
}

func main() {
	var stores map[string]settings
	if err := json.Unmarshal([]byte(os.Getenv("STORES")), &stores); err != nil {
		log.Fatal(err)
	}
	failed := make(chan error)
	for name, store := range stores {
		go func() { failed <- serveStore(name, store) }()
	}
	log.Fatal(<-failed)
}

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
	places          = 4
	poolSize        = 6
	duplicateColumn = 1060
)

type settings struct {
	Port                  int
	Database, Participant string
	Coordinators          []string
	Groups                groupList
	SecretFile            string `json:"secret_file"`
	InstanceURL           string `json:"instance_url"`
	TokenFile             string `json:"token_file"`
	Metadata              []string
	Settings              map[string]string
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
	store     concordat.Store[Tx]
	decisions concordat.Store[Tx] // may be nil
	migrate   func() error
	execPool  func(ctx context.Context, statement string, values ...any) error
	exec      func(ctx context.Context, tx Tx, statement string, values ...any) error
	read      func(ctx context.Context, tx Tx, query string) (string, error)
	// savepoint runs the work in a nested transaction.
	savepoint        func(ctx context.Context, tx Tx, work func(Tx) error) error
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
	db := must(sql.Open(concordat.Driver("mysql"), store.dsn()))
	opened := openSQL(db, store)
	if strings.HasPrefix(store.Database, "mysql") {
		opened.decisions = concordat.SQL(must(sql.Open("mysql", store.dsn()+"?multiStatements=true")))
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
	db.SetMaxIdleConns(poolSize)
	return library[*sql.Tx]{
		store:   concordat.SQL(db),
		migrate: func() error { return errorOf(db.Exec(addLabel)) },
		execPool: func(ctx context.Context, statement string, values ...any) error {
			return errorOf(db.ExecContext(ctx, statement, values...))
		},
		exec: func(ctx context.Context, tx *sql.Tx, statement string, values ...any) error {
			return errorOf(tx.ExecContext(ctx, statement, values...))
		},
		read: func(ctx context.Context, tx *sql.Tx, query string) (text string, err error) {
			err = tx.QueryRowContext(ctx, query).Scan(&text)
			return text, err
		},
		savepoint: func(ctx context.Context, tx *sql.Tx, work func(*sql.Tx) error) error {
			if _, err := tx.ExecContext(ctx, "SAVEPOINT own"); err != nil {
				return err
			} else if err = work(tx); err != nil {
				return errors.Join(err, errorOf(tx.ExecContext(ctx, "ROLLBACK TO SAVEPOINT own")))
			}
			return nil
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
	pool := must(pgxpool.NewWithConfig(context.Background(), concordat.WatchPgx(config)))
	return library[pgx.Tx]{
		store:   concordat.Pgx(pool),
		migrate: func() error { return errorOf(pool.Exec(context.Background(), addLabel)) },
		execPool: func(ctx context.Context, statement string, values ...any) error {
			return errorOf(pool.Exec(ctx, statement, values...))
		},
		exec: func(ctx context.Context, tx pgx.Tx, statement string, values ...any) error {
			return errorOf(tx.Exec(ctx, statement, values...))
		},
		read: func(ctx context.Context, tx pgx.Tx, query string) (text string, err error) {
			err = tx.QueryRow(ctx, query).Scan(&text)
			return text, err
		},
		savepoint: func(ctx context.Context, tx pgx.Tx, work func(pgx.Tx) error) error {
			return pgx.BeginFunc(ctx, tx, work)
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

// AfterCreate is a hook of GORM, which runs after the INSERT.
func (i *Item) AfterCreate(*gorm.DB) error {
	if strings.HasSuffix(i.ID, "-bad") {
		return errors.New("as the scene says")
	}
	return nil
}

func openGORM(dialect gorm.Dialector, prepareStmt bool) library[*gorm.DB] {
	db := concordat.WatchGORM(must(gorm.Open(dialect, &gorm.Config{PrepareStmt: prepareStmt, Logger: logger.Discard})))
	must(db.DB()).SetMaxOpenConns(poolSize)
	exec := func(_ context.Context, tx *gorm.DB, statement string, values ...any) error {
		return tx.Exec(statement, values...).Error
	}
	return library[*gorm.DB]{
		store:   concordat.GORM(db),
		migrate: func() error { return db.AutoMigrate(&Item{}) },
		execPool: func(ctx context.Context, statement string, values ...any) error {
			return exec(ctx, db.WithContext(ctx), statement, values...)
		},
		read: func(_ context.Context, tx *gorm.DB, query string) (text string, err error) {
			err = tx.Raw(query).Scan(&text).Error
			return text, err
		},
		savepoint: func(_ context.Context, tx *gorm.DB, work func(*gorm.DB) error) error { return tx.Transaction(work) },
		exec:      exec,
		insert:    func(_ context.Context, tx *gorm.DB, id string) error { return tx.Create(&Item{ID: id}).Error },
		commit:    func(_ context.Context, tx *gorm.DB) error { return tx.Commit().Error },
		rollback:  func(_ context.Context, tx *gorm.DB) error { return tx.Rollback().Error },
	}
}

func serveStore(name string, store settings) error {
	switch name {
	case "sql":
		return serve(openSQL(must(sql.Open(concordat.Driver("pgx"), store.Database)), store), store, withServeMux)
	case "pgx":
		return serve(openPgx(store.Database), store, withChi)
	case "gorm", "gorm-prepared":
		dialect := postgres.Open(store.Database)
		return serve(openGORM(dialect, name == "gorm-prepared"), store, withEcho)
	case "sql-mysql", "sql-mariadb":
		return serve(openMySQL(store), store, withServeMux)
	case "gorm-mysql", "gorm-mariadb":
		config := gormmysql.Config{DriverName: concordat.Driver("mysql"), DSN: store.dsn() + "?interpolateParams=true"}
		return serve(openGORM(gormmysql.New(config), true), store, withChi)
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

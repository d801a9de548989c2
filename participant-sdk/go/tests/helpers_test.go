// Package tests has what the scenes do not cover of the library for Go. DATABASE_URL names a database with Concordat's
// functions and nothing else. EXAMPLES names the folder of the compiled examples.
package tests

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"log/slog"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	_ "github.com/jackc/pgx/v5/stdlib"
)

type Order struct {
	ID       string `json:"order"`
	Quantity int    `json:"quantity"`
}

const (
	insertOrder  = "INSERT INTO orders VALUES ($1, $2)"
	createOrders = "CREATE TABLE orders (id text PRIMARY KEY, quantity integer NOT NULL)"
	preparedGIDs = "SELECT gid FROM pg_prepared_xacts WHERE database = current_database()"
)

var order = Order{"A-1", 1}

// newService waits for connections and for its stop so long that a machine that stands still changes no result.
func newService[Tx any](store concordat.Store[Tx], options concordat.Options) *concordat.Participants[Tx] {
	options.PoolTimeout = cmp.Or(options.PoolTimeout, time.Minute)
	options.StopTimeout = cmp.Or(options.StopTimeout, time.Minute)
	return concordat.New(store, options)
}

func insert(ctx context.Context, tx *sql.Tx, order Order) error {
	return errorOf(tx.ExecContext(ctx, insertOrder, order.ID, order.Quantity))
}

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

func errorOf[Value any](_ Value, err error) error { return err }

func open(t *testing.T, url string) *sql.DB {
	db, err := sql.Open(concordat.Driver("pgx"), url)
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

// database has an empty table of orders. The test fails if it leaves a prepared transaction.
func database(t *testing.T) *sql.DB {
	db := open(t, databaseURL(t))
	must(t, errorOf(db.Exec(createOrders)))
	t.Cleanup(func() {
		left := column(t, db, preparedGIDs)
		for _, gid := range left {
			must(t, errorOf(db.Exec("ROLLBACK PREPARED '"+gid+"'")))
		}
		must(t, errorOf(db.Exec("DROP TABLE orders")))
		equal(t, left, nil)
	})
	return db
}

// bareDatabase returns the URL of a new database without Concordat's functions.
func bareDatabase(t *testing.T, options ...string) string {
	name := "go_" + strings.ToLower(rand.Text())
	must(t, errorOf(open(t, databaseURL(t)).Exec("CREATE DATABASE "+name+" "+strings.Join(options, " "))))
	parts, err := url.Parse(databaseURL(t))
	must(t, err)
	parts.Path = name
	return parts.String()
}

func column(t *testing.T, db *sql.DB, query string) (values []string) {
	t.Helper()
	rows, err := db.Query(query)
	must(t, err)
	defer rows.Close()
	for rows.Next() {
		var value string
		must(t, rows.Scan(&value))
		values = append(values, value)
	}
	must(t, rows.Err())
	return values
}

func placed(t *testing.T, db *sql.DB) []string {
	t.Helper()
	return column(t, db, "SELECT id || ' ' || quantity FROM orders ORDER BY id")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[Value any](t *testing.T, got, want Value) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

func contains(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting until " + what)
		}
	}
}

// logBuffer collects the log of a service.
type logBuffer struct {
	mutex sync.Mutex
	text  strings.Builder
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.text.Write(line)
}

func (b *logBuffer) count(text string) int {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return strings.Count(b.text.String(), text)
}

func logged() (concordat.Options, *logBuffer) {
	buffer := &logBuffer{}
	return concordat.Options{Log: slog.New(slog.NewTextHandler(buffer, nil))}, buffer
}

func metric[Tx any](service *concordat.Participants[Tx], name string, labels map[string]string) float64 {
	for _, one := range service.Metrics() {
		if one.Name == name && reflect.DeepEqual(one.Labels, labels) {
			return one.Value
		}
	}
	return -1
}

func member(t *testing.T, text []byte, name string) any {
	t.Helper()
	var members map[string]any
	must(t, json.Unmarshal(text, &members))
	return members[name]
}

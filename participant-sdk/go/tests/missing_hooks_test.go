package tests

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"regexp"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	unhookedpool "example.org/concordat.git/participant-sdk/go/tests/unhooked/pgxpool"
	unhookeddriver "example.org/concordat.git/participant-sdk/go/tests/unhooked/stdlib"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"gorm.io/gorm"
)

// changedPool is a real pool whose transactions differ from those of pgx.
type changedPool[Tx any] struct {
	*pgxpool.Pool
	change func(pgx.Tx) Tx
}

func (p changedPool[Tx]) Begin(ctx context.Context) (Tx, error) {
	tx, err := p.Pool.Begin(ctx)
	return p.change(tx), err
}

type txAsStruct struct{ pgx.Tx }

func (tx txAsStruct) Begin(context.Context) (txAsStruct, error) { return tx, errors.ErrUnsupported }

type txWithoutConn struct{ pgx.Tx }

func (txWithoutConn) Conn() *pgx.Conn { return nil }

// changedGORM is a real *gorm.DB with another field Statement, which WithContext does not copy.
type changedGORM[Statement any] struct {
	gorm.Dialector
	orm       *gorm.DB
	Statement *Statement
}

func (g changedGORM[_]) DB() (*sql.DB, error) { return g.orm.DB() }

func (g changedGORM[Statement]) WithContext(ctx context.Context) changedGORM[Statement] {
	g.orm = g.orm.WithContext(ctx)
	return g
}

func gormWith[Statement any](orm *gorm.DB, statement *Statement) concordat.Store[changedGORM[Statement]] {
	return concordat.GORM(changedGORM[Statement]{orm.Dialector, orm, statement})
}

// checkMissingHook also holds the tested version in the message to that of go.mod.
func checkMissingHook[Tx any](t *testing.T, store concordat.Store[Tx], module, hook string) {
	t.Run(hook, func(t *testing.T) {
		modules, err := os.ReadFile("go.mod")
		must(t, err)
		work := func(context.Context, Tx) error { t.Error("the work has got a transaction"); return nil }
		service := newService(store, concordat.Options{}).
			On("p", concordat.Work(func(ctx context.Context, tx Tx, _ any) error { return work(ctx, tx) }))
		contains(t, service.Problem(t.Context()), hook)
		defer service.Start().Stop()
		contains(t, service.Problem(t.Context()), string(regexp.MustCompile(module+` v\d+\.\d+`).Find(modules)))
		contains(t, service.WithTx(t.Context(), work), hook)
		contains(t, errorOf(concordattest.Prepare(t.Context(), service, "p", nil)), hook)
		contains(t, problemOf(t, struct{ concordat.Store[Tx] }{store}, concordat.Options{}), hook)
	})
}

func TestAMissingHookOfPgxStopsTheWork(t *testing.T) {
	const module = "github.com/jackc/pgx/v5"
	pool := openPgx(t, "")
	asStruct := changedPool[txAsStruct]{pool, func(tx pgx.Tx) txAsStruct { return txAsStruct{tx} }}
	checkMissingHook(t, concordat.Pgx(asStruct), module, "pgx.Tx as an interface")
	withoutConn := changedPool[pgx.Tx]{pool, func(tx pgx.Tx) pgx.Tx { return txWithoutConn{tx} }}
	checkMissingHook(t, concordat.Pgx(withoutConn), module, "pgx.Tx.Conn().PgConn()")
	checkMissingHook(t, concordat.Pgx(unhookedpool.Pool{Pool: pool}), module, "Hijack")

	db := sql.OpenDB(concordat.Connector(unhookeddriver.Connector{Connector: stdlib.GetConnector(*pool.Config().ConnConfig)}))
	defer db.Close()
	checkMissingHook(t, concordat.SQL(db), module, "stdlib.Conn.Conn().PgConn()")
}

func TestAMissingHookOfGORMStopsTheWork(t *testing.T) {
	const module = "gorm.io/gorm"
	orm := openGORM(t, database(t))
	checkMissingHook(t, gormWith(orm, orm.Statement), module, "WithContext")
	checkMissingHook(t, gormWith(orm, &struct{ ConnPool *sql.DB }{}), module, "Statement.ConnPool as an interface")
	renamed := gormWith(orm, &struct{ Pool gorm.ConnPool }{})
	checkMissingHook(t, renamed, module, "Statement.ConnPool")
	tx := changedGORM[struct{ Pool gorm.ConnPool }]{orm: orm}
	contains(t, renamed.Query(t.Context(), &tx, nil, "SELECT 1"), "Statement.ConnPool")
}

func TestTheCheckOfHooksDoesNotWaitForAFullPool(t *testing.T) {
	db := open(t, databaseURL(t))
	db.SetMaxOpenConns(1)
	conn, err := db.Conn(t.Context())
	must(t, err)
	defer conn.Close()
	service := concordat.New(concordat.SQL(db), concordat.Options{}).WithDecisionPool(concordat.SQL(database(t)))
	must(t, service.Problem(t.Context()))
	equal(t, db.Stats().WaitCount, 0)
}

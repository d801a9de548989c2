package tests

import (
	"context"
	"database/sql"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
)

const (
	named         = "?application_name=decisions"
	namedSessions = "SELECT pid FROM pg_stat_activity WHERE application_name = 'decisions' ORDER BY pid"
)

// started returns a running service with a prepared branch.
func started[Tx any](t *testing.T, service *concordat.Participants[Tx]) *concordattest.Branch {
	service.On("p", concordat.Work(func(context.Context, Tx, any) error { return nil })).Start()
	t.Cleanup(service.Stop)
	branch, err := concordattest.New(t, service).Prepare("p", nil)
	must(t, err)
	return branch
}

// hold takes connections of the pool until the test ends.
func hold(t *testing.T, pool *sql.DB, count int) {
	for range count {
		held, err := pool.Conn(t.Context())
		must(t, err)
		t.Cleanup(func() { must(t, held.Close()) })
	}
}

func TestOnePinnedConnectionServesAllDecisionsAtAFullPool(t *testing.T) {
	db, pool := database(t), open(t, databaseURL(t)+named)
	pool.SetMaxOpenConns(3)
	service := newService(concordat.SQL(pool), concordat.Options{SecretFile: secretFile(t)})
	branch := started(t, service)
	ended := column(t, db, "SELECT pid FROM ("+namedSessions+") named, pg_terminate_backend(pid)")
	eventually(t, "these sessions have ended", func() bool { // Recovery may open new ones at any time.
		return !slices.ContainsFunc(column(t, db, namedSessions), func(pid string) bool { return slices.Contains(ended, pid) })
	})
	eventually(t, "the service has pinned a new connection", func() bool {
		return service.Problem(t.Context()) == nil && pool.Stats().InUse == 1
	})
	hold(t, pool, 2)
	sessions := column(t, db, namedSessions)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	_ = service.Problem(cancelled)

	var probes sync.WaitGroup
	for range 20 {
		probes.Go(func() {
			if err := service.Problem(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	probes.Wait()
	must(t, branch.Commit(t.Context()))
	equal(t, column(t, db, namedSessions), sessions)
}

func TestStopReturnsThePinnedConnection(t *testing.T) {
	db := database(t)
	service := newService(concordat.SQL(db), concordat.Options{})
	must(t, started(t, service).Commit(t.Context()))
	service.Stop()
	eventually(t, "the pool has all its connections", func() bool { return db.Stats().InUse == 0 })
}

// A pgxpool.Pool cannot be closed while one of its connections is in use.
func TestNoConnectionIsPinnedThatThePoolCannotSpare(t *testing.T) {
	database(t)
	small := open(t, databaseURL(t))
	small.SetMaxOpenConns(2)
	onPgxpool := sql.OpenDB(concordat.Connector(stdlib.GetPoolConnector(openPgx(t, "?pool_max_conns=1"))))
	onPgxpool.SetMaxIdleConns(0)
	for _, pool := range []*sql.DB{small, onPgxpool} {
		must(t, started(t, newService(concordat.SQL(pool), concordat.Options{})).Commit(t.Context()))
		eventually(t, "the pool has all its connections", func() bool { return pool.Stats().InUse == 0 })
	}
}

func TestDecisionsOfPgxPassThePoolsHooksAndLeaveItsSize(t *testing.T) {
	db := database(t)
	config, err := pgxpool.ParseConfig(databaseURL(t) + "?pool_max_conns=1")
	must(t, err)
	var connections atomic.Int32
	config.AfterConnect = func(context.Context, *pgx.Conn) error { connections.Add(1); return nil }
	config.BeforeClose = func(*pgx.Conn) { connections.Add(-1) }
	config.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
		return true, errorOf(conn.Exec(ctx, "SET application_name = decisions"))
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), concordat.WatchPgx(config))
	must(t, err)
	t.Cleanup(pool.Close)
	service := newService(concordat.Pgx(pool), concordat.Options{})
	branch := started(t, service)
	held, err := pool.Acquire(t.Context())
	must(t, err)
	defer held.Release()
	must(t, branch.Commit(t.Context()))
	equal(t, len(column(t, db, namedSessions)) > 1, true)
	service.Stop()
	eventually(t, "only the application's connection is left", func() bool {
		return len(column(t, db, namedSessions)) == 1 && connections.Load() == 1
	})
}

func TestASecondPoolServesTheDecisionsOfAnOwnStore(t *testing.T) {
	second, pool := database(t), open(t, databaseURL(t))
	pool.SetMaxOpenConns(1)
	branch := started(t, newService(ownStore{pool}, concordat.Options{}).WithDecisionPool(ownStore{second}))
	hold(t, pool, 1)
	must(t, branch.Commit(t.Context()))
}

package tests

import (
	"bytes"
	"context"
	"database/sql"
	"io"
	"net"
	"net/url"
	"sync/atomic"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/lib/pq"
)

// proxy stands before PostgreSQL. tests/languages/test_standby_waits.py cancels real waits, with one adapter.
type proxy struct {
	url      string
	routine  atomic.Value // if not "", each transaction ends with a warning from this routine
	accepted atomic.Int32
	silenced atomic.Int32 // the connections up to this number get no more answers
}

func newProxy(t *testing.T) *proxy {
	parts, err := url.Parse(databaseURL(t) + "?sslmode=disable")
	must(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { must(t, listener.Close()) })
	server := parts.Host
	parts.Host = listener.Addr().String()
	p := &proxy{url: parts.String()}
	p.routine.Store("")
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go p.forward(client, server, p.accepted.Add(1))
		}
	}()
	return p
}

func (p *proxy) forward(client net.Conn, address string, number int32) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	messages := pgproto3.NewFrontend(server, nil)
	var answer bytes.Buffer
	hasStarted := false
	send := func(message pgproto3.BackendMessage) {
		encoded, _ := message.Encode(nil)
		answer.Write(encoded)
	}
	for message, err := messages.Receive(); err == nil; message, err = messages.Receive() {
		_, isReady := message.(*pgproto3.ReadyForQuery)
		if routine := p.routine.Load().(string); isReady && routine != "" {
			send(&pgproto3.NoticeResponse{Severity: "WARNUNG", Code: "01000", Message: "übersetzt", Routine: routine})
		}
		if send(message); isReady && (!hasStarted || number > p.silenced.Load()) {
			hasStarted = true
			_, _ = answer.WriteTo(client)
		}
	}
}

func checkCancelledWaits[Tx any](t *testing.T, proxy *proxy, store, second concordat.Store[Tx]) {
	const cancelled = "the wait for the synchronous standby was cancelled"
	ctx, committed := t.Context(), make(chan struct{}, 1)
	// The warnings begin in the work, and readiness has seen no standby.
	work := func(_ context.Context, _ Tx, routine string) error { proxy.routine.Store(routine); return nil }
	hooked := func(ctx context.Context, tx Tx, routine string) error {
		concordat.CurrentBranch(ctx).AfterCommit(func(context.Context) error { committed <- struct{}{}; return nil })
		return work(ctx, tx, routine)
	}
	service := newService(store, concordat.Options{SecretFile: secretFile(t)}).
		On("p", concordat.Work(work)).On("hooked", concordat.Work(hooked))
	if second != nil {
		service.WithDecisionPool(second)
	}
	defer service.Start().Stop()
	must(t, service.Problem(ctx))

	branch, err := concordattest.Prepare(ctx, service, "p", "SyncRepWaitForLSN")
	contains(t, err, cancelled)
	again := map[string]any{"operation": "prepare", "epoch": 1, "participant": "p", "payload": "SyncRepWaitForLSN"}
	contains(t, errorOf(service.CarryOut(ctx, "prepare", branch.XID, 0, again)), cancelled)
	contains(t, branch.Commit(ctx), cancelled)
	proxy.routine.Store("exec_stmt_raise")
	must(t, branch.Commit(ctx))

	contains(t, errorOf(concordattest.Do(ctx, service, "hooked", "SyncRepWaitForLSN")), cancelled)
	proxy.routine.Store("")
	eventually(t, "the hook of the step has run", func() bool { return len(committed) == 1 })
}

func TestNoAnswerFollowsACancelledWaitForTheStandby(t *testing.T) {
	database(t)
	openWith := func(t *testing.T, proxy *proxy, driver string) *sql.DB {
		db, err := sql.Open(concordat.Driver(driver), proxy.url)
		must(t, err)
		t.Cleanup(func() { must(t, db.Close()) })
		return db
	}
	for _, driver := range []string{"pgx", "postgres"} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			proxy := newProxy(t)
			checkCancelledWaits(t, proxy, concordat.SQL(openWith(t, proxy, driver)), nil)
		})
	}
	t.Run("GORM with a second pool", func(t *testing.T) {
		t.Parallel()
		proxy := newProxy(t)
		first, second := openGORM(t, openWith(t, proxy, "pgx")), openGORM(t, openWith(t, proxy, "pgx"))
		checkCancelledWaits(t, proxy, concordat.GORM(first), concordat.GORM(second))
	})
	t.Run("pgxpool with a handler of notices", func(t *testing.T) {
		t.Parallel()
		proxy := newProxy(t)
		config, err := pgxpool.ParseConfig(proxy.url)
		must(t, err)
		var hasNotice atomic.Bool
		config.ConnConfig.OnNotice = func(*pgconn.PgConn, *pgconn.Notice) { hasNotice.Store(true) }
		pool, err := pgxpool.NewWithConfig(t.Context(), concordat.WatchPgx(config))
		must(t, err)
		defer pool.Close()
		checkCancelledWaits(t, proxy, concordat.Pgx(pool), nil)
		equal(t, hasNotice.Load(), true)
	})
}

func TestADecisionLeavesASilentConnection(t *testing.T) {
	database(t)
	proxy := newProxy(t)
	config, err := pgxpool.ParseConfig(proxy.url)
	must(t, err)
	pool, err := pgxpool.NewWithConfig(t.Context(), concordat.WatchPgx(config))
	must(t, err)
	t.Cleanup(pool.Close)
	branch := started(t, newService(concordat.Pgx(pool), concordat.Options{}))
	eventually(t, "the pool is idle", func() bool { return pool.Stat().AcquiredConns() == 0 })
	pool.Reset() // the library sets no limit on the application's connections
	proxy.silenced.Store(proxy.accepted.Load())
	must(t, branch.Commit(t.Context()))
}

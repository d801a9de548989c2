package tests

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

func openWatched(t *testing.T) *sql.DB {
	db, err := sql.Open(concordat.Driver("pgx"), databaseURL(t))
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

// tappedConn shows each message to the server.
type tappedConn struct {
	net.Conn
	tap func(message string)
}

func (c tappedConn) Write(message []byte) (int, error) {
	c.tap(string(message))
	return c.Conn.Write(message)
}

func openTapped(t *testing.T, tracer pgx.QueryTracer, tap func(message string)) *pgxpool.Pool {
	config, err := pgxpool.ParseConfig(databaseURL(t) + "?pool_max_conns=1&sslmode=disable")
	must(t, err)
	dial := config.ConnConfig.DialFunc
	config.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		return tappedConn{conn, tap}, err
	}
	config.ConnConfig.Tracer = tracer
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
	pool, err := pgxpool.NewWithConfig(t.Context(), concordat.WatchPgx(config))
	must(t, err)
	t.Cleanup(pool.Close)
	return pool
}

// firstCalls sends calls with the attempt 1, for which the claim travels with the work.
type firstCalls struct {
	*testing.T
	*concordat.Participants[pgx.Tx]
	log *logBuffer
}

func onPgx(t *testing.T, pool *pgxpool.Pool, work func(context.Context, pgx.Tx, string) error) firstCalls {
	options, log := logged()
	service := newService(concordat.Pgx(pool), options).On("p", concordat.Work(work))
	must(t, service.Problem(t.Context()))
	return firstCalls{t, service, log}
}

// send returns the vote, or else the outcome, or else the status. The payload is the xid.
func (f firstCalls) send(operation, xid string, epoch int) any {
	body := map[string]any{"operation": operation, "epoch": epoch, "attempt": 1, "payload": xid}
	answer, err := f.CarryOut(f.Context(), operation, xid, 0, body)
	must(f.T, err)
	return cmp.Or(member(f.T, answer, "vote"), member(f.T, answer, "outcome"), member(f.T, answer, "status"))
}

// repeat sends the call until the branch is not busy, as a coordinator does.
func (f firstCalls) repeat(operation, xid string) (answer any) {
	eventually(f.T, "the branch is free", func() bool {
		answer = f.send(operation, xid, 1)
		return answer != 503.0
	})
	return answer
}

func insertPgx(ctx context.Context, tx pgx.Tx, id string) error {
	return errorOf(tx.Exec(ctx, insertOrder, id, 1))
}

func TestTheClaimTravelsWithTheFirstStatement(t *testing.T) {
	database(t)
	returning := func(ctx context.Context, tx pgx.Tx, id string) error {
		return tx.QueryRow(ctx, insertOrder+" RETURNING id", id, 1).Scan(&id)
	}
	for _, work := range []func(context.Context, pgx.Tx, string) error{insertPgx, returning} {
		var messages atomic.Int32
		calls := onPgx(t, openTapped(t, nil, func(string) { messages.Add(1) }), work)
		for range 2 { // the first round prepares the statements
			xid := rand.Text()
			messages.Store(0)
			equal(t, []any{calls.send("prepare", xid, 1), calls.send("commit", xid, 1)}, []any{"yes", "committed"})
		}
		equal(t, messages.Load(), 3)
	}
}

func TestAFunctionWithoutItsClaimHasNoEffect(t *testing.T) {
	db := database(t)
	escapes := map[string]func(context.Context, pgx.Tx, string) error{
		"statement": insertPgx,
		"refusal":   func(context.Context, pgx.Tx, string) error { return errors.New("no") },
		"connection": func(ctx context.Context, tx pgx.Tx, id string) error {
			return errorOf(tx.Conn().Exec(ctx, insertOrder, id, 1))
		},
		"rollback": func(ctx context.Context, tx pgx.Tx, id string) error {
			return errors.Join(tx.Rollback(ctx), insertPgx(ctx, tx, id))
		},
		"invalid statement": func(ctx context.Context, tx pgx.Tx, id string) error {
			_, _ = tx.Exec(ctx, "no SQL $1", id)
			return errorOf(tx.Conn().Exec(ctx, insertOrder, id, 1))
		},
	}
	for name, escape := range escapes {
		var uncleaned atomic.Int32
		calls := onPgx(t, openPgx(t, ""), func(ctx context.Context, tx pgx.Tx, id string) error {
			uncleaned.Add(1)
			concordat.CurrentBranch(ctx).AfterAbort(func(context.Context) error { uncleaned.Add(-1); return nil })
			return escape(ctx, tx, id)
		})
		aborted, outdated := rand.Text(), rand.Text()
		calls.send("abort", aborted, 1)
		equal(t, calls.send("prepare", aborted, 1), "no")
		must(t, errorOf(db.Exec("INSERT INTO concordat_branch (xid, branch, epoch) VALUES ($1, 0, 2)", outdated)))
		equal(t, calls.send("prepare", outdated, 1), any(409.0))
		equal(t, placed(t, db), nil)
		equal(t, calls.log.count("concordat"), 0)
		eventually(t, name+": each run has had its abort hook", func() bool { return uncleaned.Load() == 0 })
	}
}

func TestAnInvalidFirstStatementFailsAsItDoesAlone(t *testing.T) {
	database(t)
	for _, mode := range []string{"cache_statement", "cache_describe", "describe_exec", "exec", "simple_protocol"} {
		pool, runs := openPgx(t, "?default_query_exec_mode="+mode), 0
		calls, xid := onPgx(t, pool, func(ctx context.Context, tx pgx.Tx, id string) error {
			_, _ = tx.Exec(ctx, insertOrder, make(chan int), 1)
			return insertPgx(ctx, tx, id)
		}), rand.Text()
		// pgx closes a connection whose batch it cannot encode. That session may hold the branch until it has ended.
		equal(t, []any{calls.repeat("prepare", xid), calls.repeat("abort", xid)}, []any{"yes", "aborted"})
		calls = onPgx(t, pool, func(ctx context.Context, tx pgx.Tx, id string) error {
			runs++
			return errorOf(tx.Exec(ctx, "no SQL $1", id))
		})
		equal(t, []any{calls.send("prepare", rand.Text(), 1), calls.log.count("42601")}, []any{"no", 1})
		equal(t, runs <= 1 || mode == "simple_protocol", true) // there the server parses all statements first
	}
}

func TestAFunctionGoesOnAfterItsFirstScanHasFailed(t *testing.T) {
	database(t)
	calls, xid := onPgx(t, openPgx(t, ""), func(ctx context.Context, tx pgx.Tx, id string) error {
		contains(t, tx.QueryRow(ctx, "SELECT nullif($1::int, 1)", 1).Scan(new(int)), "NULL")
		return insertPgx(ctx, tx, id)
	}), rand.Text()
	equal(t, []any{calls.send("prepare", xid, 1), calls.send("abort", xid, 1)}, []any{"yes", "aborted"})
}

func TestSavepointsAndLargeObjectsEndWithTheFunction(t *testing.T) {
	db, xid := database(t), rand.Text()
	var objects pgx.LargeObjects
	var savepoint pgx.Tx
	calls := onPgx(t, openPgx(t, ""), func(ctx context.Context, tx pgx.Tx, id string) (err error) {
		objects = tx.LargeObjects()
		must(t, errorOf(objects.Create(ctx, 0)))
		savepoint, err = tx.Begin(ctx)
		return errors.Join(err, insertPgx(ctx, savepoint, id))
	})
	equal(t, []any{calls.send("prepare", xid, 1), calls.send("abort", xid, 1)}, []any{"yes", "aborted"})
	equal(t, errorOf(objects.Create(t.Context(), 0)), pgx.ErrTxClosed)
	equal(t, insertPgx(t.Context(), savepoint, xid), pgx.ErrTxClosed)
	equal(t, column(t, db, "SELECT oid::text FROM pg_largeobject_metadata UNION SELECT id FROM orders"), nil)
}

type statementTracer struct{ logBuffer }

func (s *statementTracer) TraceQueryStart(
	ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryStartData,
) context.Context {
	_, _ = s.Write([]byte(data.SQL))
	return ctx
}

func (*statementTracer) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestATracerSeesTheFirstStatement(t *testing.T) {
	database(t)
	tracer, xid := &statementTracer{}, rand.Text()
	calls := onPgx(t, openTapped(t, tracer, func(string) {}), insertPgx)
	equal(t, []any{calls.send("prepare", xid, 1), calls.send("abort", xid, 1)}, []any{"yes", "aborted"})
	equal(t, tracer.count(insertOrder), 1)
}

func TestAWrappedPoolBeginsEachTransaction(t *testing.T) {
	database(t)
	var last pgx.Tx
	pool := changedPool[pgx.Tx]{openPgx(t, ""), func(tx pgx.Tx) pgx.Tx { last = tx; return tx }}
	must(t, errorOf(prepare(t, concordat.Pgx(pool), func(ctx context.Context, _ pgx.Tx) error {
		return errorOf(last.Exec(ctx, "SELECT 1"))
	})))
}

func TestOpenRowsRefuseABareTransaction(t *testing.T) {
	database(t)
	_, err := prepare(t, concordat.SQL(openWatched(t)), func(_ context.Context, tx *sql.Tx) error {
		return errorOf(tx.Query("SELECT generate_series(1, 10)"))
	})
	contains(t, err, "rows of a query open")
}

func TestABatchSharesItsRecord(t *testing.T) {
	db, xid, pool := database(t), rand.Text(), openTapped(t, nil, func(string) {})
	work := concordat.Work(func(ctx context.Context, tx pgx.Tx, _ any) error { return insertPgx(ctx, tx, rand.Text()) })
	options := concordat.Options{Batches: true, SecretFile: secretFile(t)}
	service := newService(concordat.Pgx(pool), options).On("p", work).Start()
	defer service.Stop()
	post := func(operation, expected string) {
		var requests []string
		for branch := range 6 {
			requests = append(requests, fmt.Sprintf(`{"path": "/%s/%d/%s", "headers": {}, `+
				`"body": "{\"operation\": \"%[3]s\", \"epoch\": 1}"}`, xid, branch, operation))
		}
		eventually(t, "all calls are answered", func() bool {
			response, body := httptest.NewRecorder(), `{"requests": [`+strings.Join(requests, ",")+`]}`
			service.ServeHTTP(response, asCoordinator(httptest.NewRequest(http.MethodPost, "/batch", strings.NewReader(body))))
			return strings.Count(response.Body.String(), expected) == 6
		})
	}
	post("prepare", `"yes"`)
	equal(t, len(column(t, db, "SELECT DISTINCT xmin::text FROM concordat_branch WHERE xid = '"+xid+"'")), 1)
	post("commit", `"committed"`)
	equal(t, len(placed(t, db)), 6)
}

package tests

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"example.org/concordat.git/participant-sdk/go/internal/inner"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
)

func TestStatementsAreReadAsTheVectorsSay(t *testing.T) {
	var vectors struct {
		Statements []struct {
			SQL, Effect    string
			Dialect        string
			Parameters     []any
			Local, Session []string
			Unlocks        bool
		}
	}
	text, err := os.ReadFile("../../contract/statement-vectors.json")
	must(t, err)
	must(t, json.Unmarshal(text, &vectors))
	equal(t, len(vectors.Statements) > 0, true)
	sorted := func(names []string) []string { return slices.Sorted(slices.Values(names)) }
	for _, one := range vectors.Statements {
		read := inner.Read(one.SQL, one.Parameters, one.Dialect == "mysql")
		effect := []string{"none", "unknown", "locks", "writes"}[read.Effect]
		equal(t, []any{one.SQL, effect, sorted(read.Local), sorted(read.Session), read.Unlocks},
			[]any{one.SQL, one.Effect, sorted(one.Local), sorted(one.Session), one.Unlocks})
		for end := range one.SQL { // no text that is cut short may panic
			inner.Read(one.SQL[:end], nil, end%2 == 0)
		}
	}
}

// joinerOn returns a service, and a function that runs its handler in a transaction. That returns the response.
func joinerOn[Tx any](
	t *testing.T, store concordat.Store[Tx],
) (*concordat.Participants[Tx], func(handler func(*http.Request) error) error) {
	group := concordattest.NewGroup(t)
	options, _ := logged()
	options.Name, options.Coordinators = "orders", group.URL
	service := newService(store, options)
	group.Register("orders", service)
	return service, func(handler func(*http.Request) error) error {
		return concordat.NewClient(group.URL, concordat.ClientOptions{}).Transaction(t.Context(), defaults,
			func(ctx context.Context) error {
				response := post(service.Join(everything)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if err := handler(r); err != nil {
						http.Error(w, err.Error(), http.StatusInternalServerError)
					}
				})), "Concordat-Transaction", concordat.CurrentXID(ctx))
				return errors.New(response.Header().Get("Concordat-Steps") + " " + response.Body.String())
			})
	}
}

func watchedDatabase(t *testing.T) *sql.DB {
	config, err := pgx.ParseConfig(databaseURL(t))
	must(t, err)
	db := sql.OpenDB(concordat.Connector(stdlib.GetConnector(*config)))
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

// ginContext has what matters of Gin's: it hides the values of its request.
type ginContext struct {
	context.Context
	Request *http.Request
	isOld   bool // before Gin 1.8
}

func (c *ginContext) Value(key any) any {
	if key == "_gin-gonic/gin/contextkey" && !c.isOld {
		return c
	} else if key == 0 && c.isOld {
		return c.Request
	}
	return nil
}

func TestGinsContextLeadsToTheTransaction(t *testing.T) {
	plain, db := database(t), watchedDatabase(t)
	service, join := joinerOn(t, concordat.SQL(db))
	aborted := join(func(request *http.Request) error {
		return service.WithTx(&ginContext{context.Background(), request, true}, place)
	})
	equal(t, len(strings.TrimSpace(aborted.Error())), 32) // a receipt
	contains(t, join(func(request *http.Request) error {
		return errorOf(db.ExecContext(&ginContext{context.Background(), request, false}, insertOrder, "B-2", 1))
	}), "bypass: a statement on the pool")
	equal(t, placed(t, plain), nil)
}

func TestAPreparedStatementOfThePoolIsWatched(t *testing.T) {
	plain, db := database(t), watchedDatabase(t)
	service, join := joinerOn(t, concordat.SQL(db))
	set, err := db.Prepare("SELECT set_config($1, 'a', true)")
	must(t, err)
	contains(t, join(func(request *http.Request) error {
		must(t, service.WithTx(request.Context(), func(ctx context.Context, tx *sql.Tx) error {
			return errors.Join(errorOf(tx.Stmt(set).Exec("app.tenant")), place(ctx, tx))
		}))
		return service.WithTx(request.Context(), func(_ context.Context, tx *sql.Tx) error {
			var tenant string
			must(t, tx.QueryRow("SELECT current_setting('app.tenant')").Scan(&tenant))
			return errors.New("the tenant is <" + tenant + ">")
		})
	}), "the tenant is <>")
	contains(t, join(func(request *http.Request) error {
		return cmp.Or(service.WithTx(request.Context(), place), errorOf(set.ExecContext(request.Context(), "app.tenant")))
	}), "bypass:")
	equal(t, placed(t, plain), nil)
}

func TestPgxKeepsItsOwnHookAndShowsItsBatches(t *testing.T) {
	database(t)
	config, err := pgxpool.ParseConfig(databaseURL(t))
	must(t, err)
	config.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
		return true, errorOf(conn.Exec(ctx, "SET app.tenant = 'session'"))
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), concordat.WatchPgx(config))
	must(t, err)
	t.Cleanup(pool.Close)
	service, join := joinerOn(t, concordat.Pgx(pool))
	contains(t, join(func(request *http.Request) error {
		must(t, service.WithTx(request.Context(), func(ctx context.Context, tx pgx.Tx) error {
			batch := &pgx.Batch{}
			batch.Queue("SET LOCAL app.tenant = 'local'")
			batch.Queue(insertOrder, "A-1", 1)
			return tx.SendBatch(ctx, batch).Close()
		}))
		return service.WithTx(request.Context(), func(ctx context.Context, tx pgx.Tx) error {
			var tenant string
			must(t, tx.QueryRow(ctx, "SELECT current_setting('app.tenant')").Scan(&tenant))
			return errors.New("the tenant is " + tenant)
		})
	}), "the tenant is session")
	contains(t, panicOf(func() { concordat.WatchPgx(pool) }), "needs a *pgxpool.Config")
}

func watchedPool(t *testing.T) *pgxpool.Pool {
	database(t)
	config, err := pgxpool.ParseConfig(databaseURL(t))
	must(t, err)
	config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		return errorOf(conn.Prepare(ctx, "choose", "SELECT set_config('app.tenant', $1, true)"))
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), concordat.WatchPgx(config))
	must(t, err)
	t.Cleanup(pool.Close)
	return pool
}

func TestALocalSettingEndsOrIsADoubt(t *testing.T) {
	service, join := joinerOn(t, concordat.Pgx(watchedPool(t)))
	const ended, unclear = "the tenant is <>", "unclear-setting:"
	for _, one := range []struct {
		outcome, statement string
		values             []any
		isDirect           bool
	}{
		{ended, "choose", []any{"a"}, false},
		{ended, "SELECT set_config($1, $2, true)", []any{pgx.QueryExecModeExec, "app.tenant", "a"}, false},
		{ended, "DO $$ BEGIN EXECUTE format('SET LOCAL app.tenant = %L', 'a'); END $$", nil, false},
		{unclear, "SELECT set_config('app.' || $1, 'a', true)", []any{"tenant"}, false},
		{unclear, "SELECT set_config(key, value, true) FROM json_each_text($1)", []any{`{"app.tenant": "a"}`}, false},
		{unclear, "SELECT set_config(@name, 'a', true)", []any{pgx.NamedArgs{"name": "app.tenant"}}, false},
		{unclear, "SET LOCAL app.tenant = 'a'", nil, true},
	} {
		t.Run(one.statement, func(t *testing.T) {
			contains(t, join(func(request *http.Request) error {
				must(t, service.WithTx(request.Context(), func(ctx context.Context, tx pgx.Tx) error {
					execute := tx.Exec
					if one.isDirect {
						execute = tx.Conn().Exec
					}
					return errors.Join(errorOf(execute(ctx, one.statement, one.values...)),
						errorOf(tx.Exec(ctx, insertOrder, "A-1", 1)))
				}))
				return service.WithTx(request.Context(), func(ctx context.Context, tx pgx.Tx) error {
					var tenant string
					must(t, tx.QueryRow(ctx, "SELECT current_setting('app.tenant')").Scan(&tenant))
					return errors.New("the tenant is <" + tenant + ">")
				})
			}), one.outcome)
		})
	}
}

func TestJoinedWorkLosesNoNotification(t *testing.T) {
	service, join := joinerOn(t, concordat.Pgx(watchedPool(t)))
	for _, statement := range []string{"NOTIFY news", "SELECT pg_notify('news', 'a')"} {
		contains(t, join(func(request *http.Request) error {
			return service.WithTx(request.Context(), func(ctx context.Context, tx pgx.Tx) error {
				return errorOf(tx.Exec(ctx, statement))
			})
		}), "cannot prepare a notification")
	}
}

// Alone, LOCK TABLE precedes the snapshot. The join has already taken one, which lacks the last lock holder's writes.
func TestATableLockAfterTheSnapshotOfTheJoinIsADoubt(t *testing.T) {
	service, join := joinerOn(t, concordat.Pgx(watchedPool(t)))
	run := func(level sql.IsolationLevel, statements ...string) error {
		return join(func(request *http.Request) error {
			err := service.WithIsolatedTx(request.Context(), level, func(ctx context.Context, tx pgx.Tx) error {
				for _, statement := range statements {
					must(t, errorOf(tx.Exec(ctx, statement)))
				}
				return nil
			})
			return cmp.Or(err, errOwn)
		})
	}
	const lock, read = "LOCK TABLE orders", "SELECT count(*) FROM orders"
	contains(t, run(sql.LevelReadCommitted, lock, read), errOwn.Error())
	contains(t, run(sql.LevelRepeatableRead, read, lock), errOwn.Error())
	contains(t, run(sql.LevelRepeatableRead, lock, read), "old-snapshot:")
	contains(t, run(sql.LevelSerializable, lock, read), "old-snapshot:")
}

func TestALevelAppliesAloneAndToACaller(t *testing.T) {
	j := newJoiner(t)
	var levels []string
	note := func(_ context.Context, tx *sql.Tx) error {
		levels = append(levels, "")
		return tx.QueryRow("SHOW transaction_isolation").Scan(&levels[len(levels)-1])
	}
	must(t, j.WithIsolatedTx(t.Context(), sql.LevelRepeatableRead, note))
	must(t, j.Transaction(t.Context(), concordat.TransactionOptions{Isolation: sql.LevelSerializable}, note))
	equal(t, levels, []string{"repeatable read", "serializable"})
	contains(t, j.WithIsolatedTx(t.Context(), sql.LevelSnapshot, note), "no isolation level Snapshot")
	contains(t, panicOf(func() {
		j.Join(concordat.Endpoints{Isolation: map[string]sql.IsolationLevel{"/a": sql.LevelSerializable}})
	}), "listed neither")
}

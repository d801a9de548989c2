package tests

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
)

const (
	placeInFunction = "SELECT place()"
	countOrders     = "SELECT count(*) FROM orders"
)

// withPlace has a stored function that writes.
func withPlace(t *testing.T) *sql.DB {
	db := database(t)
	must(t, errorOf(db.Exec(`CREATE FUNCTION place() RETURNS int LANGUAGE sql
		AS $$ INSERT INTO orders VALUES ('F-1', 1) RETURNING 1 $$`)))
	t.Cleanup(func() { must(t, errorOf(db.Exec("DROP FUNCTION place"))) })
	return db
}

// prepareAndAbort returns how many violations the function has logged, and the error of its prepare.
func prepareAndAbort[Tx any](t *testing.T, store concordat.Store[Tx], function concordat.Func[Tx]) (int, error) {
	options, log := logged()
	service := newService(store, options).On("orders", function)
	branch, err := concordattest.New(t, service).Prepare("orders", order)
	if err == nil {
		must(t, branch.Abort(t.Context()))
	}
	service.Stop()
	return log.count(`msg="concordat: bypass:`), err
}

func working[Tx any](do func(context.Context) error) concordat.Func[Tx] {
	return concordat.Work(func(ctx context.Context, _ Tx, _ Order) error { return do(ctx) })
}

func insertOnPool(ctx context.Context, db *sql.DB) error {
	return errorOf(db.ExecContext(ctx, insertOrder, order.ID, order.Quantity))
}

func placeOnce(ctx context.Context, service *concordat.Participants[*sql.Tx]) error {
	return service.Once(ctx, strings.ToLower(rand.Text()), concordat.Record{Topic: "orders", Time: time.Now()}, place)
}

// onOneConnection runs the statements until one fails.
func onOneConnection(ctx context.Context, db *sql.DB, statements ...string) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	for i := 0; i < len(statements) && err == nil; i++ {
		_, err = conn.ExecContext(ctx, statements[i])
	}
	return err
}

func inTransaction(ctx context.Context, db *sql.DB, statement string) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	return cmp.Or(errorOf(tx.Exec(statement)), tx.Commit())
}

func TestNewRejectsAPoolThatItCannotWatch(t *testing.T) {
	db, err := sql.Open("pgx", databaseURL(t))
	must(t, err)
	defer db.Close()
	pool, err := pgxpool.New(t.Context(), databaseURL(t))
	must(t, err)
	defer pool.Close()
	checkUnwatched(t, concordat.SQL(db), `sql.Open(concordat.Driver("pgx"), url)`)
	checkUnwatched(t, concordat.Pgx(pool), "concordat.WatchPgx(config)")
	checkUnwatched(t, concordat.GORM(gormOf(t, postgres.Config{DSN: databaseURL(t)})), "concordat.WatchGORM(db)")
}

func checkUnwatched[Tx any](t *testing.T, store concordat.Store[Tx], remedy string) {
	for _, options := range []concordat.Options{{Name: "orders"}, {URL: nobody()}, {SecretFile: "secret"}} {
		failure := panicOf(func() { concordat.New(store, options) })
		contains(t, failure, "the pool is not watched")
		contains(t, failure, remedy)
	}
	consumer := newService(store, concordat.Options{})
	must(t, consumer.WithTx(t.Context(), func(context.Context, Tx) error { return nil }))
	contains(t, panicOf(func() { consumer.On("orders", working[Tx](nil)) }), remedy)
}

func TestAWriteThroughAPoolFailsTheHandler(t *testing.T) {
	db, other, pool := watchedDatabase(t), watchedDatabase(t), openPgx(t, "?pool_max_conns=1")
	pq, err := sql.Open(concordat.Driver("postgres"), databaseURL(t)+"?sslmode=disable")
	must(t, err)
	defer pq.Close()
	other.SetMaxOpenConns(1)
	second := newService(concordat.SQL(other), concordat.Options{})
	none := context.Background()
	for name, write := range map[string]func(context.Context) error{
		"its own pool":      func(ctx context.Context) error { return insertOnPool(ctx, db) },
		"another pool":      func(ctx context.Context) error { return insertOnPool(ctx, other) },
		"without a context": func(context.Context) error { return insertOnPool(none, db) },
		"on a goroutine": func(ctx context.Context) error {
			result := make(chan error)
			go func() { result <- insertOnPool(ctx, db) }()
			return <-result
		},
		"a stored function": func(ctx context.Context) error {
			return other.QueryRowContext(ctx, placeInFunction).Scan(new(int))
		},
		"lib/pq":        func(ctx context.Context) error { return errorOf(pq.ExecContext(ctx, placeInFunction)) },
		"a transaction": func(ctx context.Context) error { return inTransaction(ctx, other, placeInFunction) },
		"BEGIN as SQL": func(ctx context.Context) error {
			return onOneConnection(ctx, other, "BEGIN", placeInFunction, "COMMIT")
		},
		"Once":                      func(ctx context.Context) error { return placeOnce(ctx, second) },
		"another service":           func(ctx context.Context) error { return second.WithTx(ctx, place) },
		"WithTx without a context":  func(context.Context) error { return second.WithTx(none, place) },
		"pgxpool":                   func(ctx context.Context) error { return errorOf(pool.Exec(ctx, placeInFunction)) },
		"pgxpool without a context": func(context.Context) error { return errorOf(pool.Exec(none, placeInFunction)) },
	} {
		t.Run(name, func(t *testing.T) {
			plain := withPlace(t)
			for _, ignoresTheError := range []bool{false, true} {
				logged, err := prepareAndAbort(t, concordat.SQL(db), working[*sql.Tx](func(ctx context.Context) error {
					if err := write(ctx); !ignoresTheError {
						return err
					}
					return nil
				}))
				equal(t, placed(t, plain), nil)
				contains(t, err, "bypass:")
				equal(t, []any{logged, errors.Is(err, concordat.ErrTryLater)}, []any{1, false})
			}
			must(t, write(t.Context())) // the connection is no longer read-only
			equal(t, len(placed(t, plain)), 1)
		})
	}
}

func TestOtherUsesOfAPoolDoNotStopAHandler(t *testing.T) {
	db, pool := watchedDatabase(t), openPgx(t, "")
	second, work := newService(concordat.SQL(db), concordat.Options{}), working[*sql.Tx]
	write := func(ctx context.Context, _ *sql.Tx, _ Order) error { return insertOnPool(ctx, db) }
	for name, c := range map[string]struct {
		rows     int
		function concordat.Func[*sql.Tx]
	}{
		"a reservation with outside effects": {1, concordat.Reserve(
			concordat.Reservation[*sql.Tx, Order]{Reserve: write, ReleaseWhenBegun: true})},
		"Outside": {1, work(func(ctx context.Context) error { return insertOnPool(concordat.Outside(ctx), db) })},
		"a transaction that begins in Outside": {1, work(func(ctx context.Context) error {
			return inTransaction(concordat.Outside(ctx), db, placeInFunction)
		})},
		"Outside after a read of pgxpool": {1, work(func(ctx context.Context) error {
			return cmp.Or(pool.Ping(ctx), pool.QueryRow(ctx, countOrders).Scan(new(int)),
				errorOf(pool.Exec(concordat.Outside(ctx), placeInFunction)))
		})},
		"reads": {0, work(func(ctx context.Context) error {
			return cmp.Or(db.Ping(), db.QueryRow(countOrders).Scan(new(int)), inTransaction(ctx, db, countOrders))
		})},
		"a local setting after BEGIN as SQL": {0, work(func(ctx context.Context) error {
			return onOneConnection(ctx, db, "BEGIN", "SET LOCAL app.one = 1", "SELECT current_setting('app.one')::int", "END")
		})},
		"a read of another service": {0, work(func(ctx context.Context) error {
			return second.WithTx(ctx, func(_ context.Context, tx *sql.Tx) error { return errorOf(tx.Exec(countOrders)) })
		})},
		"the library's own statements": {0, work(func(ctx context.Context) error {
			branch := concordat.CurrentBranch(ctx)
			return errors.Join(branch.Publish(ctx, concordat.Event{Topic: "orders"}), branch.Fence(ctx, t.Name(), 1))
		})},
		"a hook with the function's context": {1, work(func(ctx context.Context) error {
			ctx = context.WithoutCancel(ctx)
			concordat.CurrentBranch(ctx).AfterAbort(func(context.Context) error { return insertOnPool(ctx, db) })
			return nil
		})},
	} {
		t.Run(name, func(t *testing.T) {
			plain := withPlace(t)
			logged, err := prepareAndAbort(t, concordat.SQL(db), c.function)
			must(t, err)
			equal(t, []int{logged, len(placed(t, plain))}, []int{0, c.rows})
		})
	}
}

// pooledConn hides the process of the server, as a pooler does.
type pooledConn struct{ net.Conn }

func (c pooledConn) Read(data []byte) (int, error) {
	count, err := c.Conn.Read(data)
	if at := strings.Index(string(data[:count]), "K\x00\x00\x00\x0c"); at >= 0 && at+5 < count {
		data[at+5] = 0xff
	}
	return count, err
}

func TestBehindAPoolerNoSessionBecomesReadOnly(t *testing.T) {
	plain := withPlace(t)
	config, err := pgxpool.ParseConfig(databaseURL(t) + "?sslmode=disable")
	must(t, err)
	dial := config.ConnConfig.DialFunc
	config.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		return pooledConn{conn}, err
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), concordat.WatchPgx(config))
	must(t, err)
	t.Cleanup(pool.Close)
	var ofSession string
	_, err = prepareAndAbort(t, concordat.Pgx(pool), working[pgx.Tx](func(ctx context.Context) error {
		return cmp.Or(pool.QueryRow(ctx, "SHOW default_transaction_read_only").Scan(&ofSession),
			errorOf(pool.Exec(ctx, placeInFunction)))
	}))
	contains(t, err, "bypass:")
	equal(t, []any{ofSession, placed(t, plain)}, []any{"off", []string(nil)})
}

func TestJoinedWorkReadsThroughAPoolUntilItWrites(t *testing.T) {
	plain, db, pool := withPlace(t), watchedDatabase(t), openPgx(t, "")
	service, join := joinerOn(t, concordat.SQL(db))
	write := func(ctx context.Context) error { return service.WithTx(ctx, place) }
	for _, run := range []func(context.Context, string) error{
		func(ctx context.Context, statement string) error { return errorOf(db.ExecContext(ctx, statement)) },
		func(_ context.Context, statement string) error { return errorOf(db.Exec(statement)) },
		func(ctx context.Context, statement string) error { return errorOf(pool.Exec(ctx, statement)) },
		func(ctx context.Context, statement string) error { return pool.QueryRow(ctx, statement).Scan(new(int)) },
		func(ctx context.Context, statement string) error {
			rows, _ := pool.Query(ctx, statement)
			return errorOf(pgx.CollectRows(rows, pgx.RowTo[int]))
		},
	} {
		contains(t, join(func(r *http.Request) error {
			return cmp.Or(run(r.Context(), countOrders), write(r.Context()), pool.Ping(r.Context()), errOwn)
		}), errOwn.Error())
		contains(t, join(func(r *http.Request) error { return cmp.Or(write(r.Context()), run(r.Context(), countOrders)) }),
			"bypass:")
		contains(t, join(func(r *http.Request) error { _ = run(r.Context(), placeInFunction); return nil }), "bypass:")
	}
	contains(t, join(func(r *http.Request) error { return errorOf(pool.Acquire(r.Context())) }), "bypass:")
	contains(t, join(func(*http.Request) error { return write(context.Background()) }), "bypass:")
	contains(t, join(func(r *http.Request) error { return placeOnce(r.Context(), service) }), "bypass:")
	equal(t, placed(t, plain), nil)
}

func TestJoinedWorkReadsThroughThePoolWhileItsRowsAreOpen(t *testing.T) {
	db := database(t)
	service, join := joinerOn(t, concordat.SQL(db))
	readAfter := func(statement string) error {
		return join(func(r *http.Request) error {
			tx, _ := service.Tx(r.Context())
			rows, err := tx.Query(statement)
			must(t, err)
			defer rows.Close()
			return errorOf(db.Exec(countOrders))
		})
	}
	equal(t, readAfter("SELECT generate_series(1, 3)").Error(), "- ")
	contains(t, readAfter("INSERT INTO orders VALUES ('A', 1) RETURNING 1"), "bypass:")
}

func TestTheDriversOwnConnectionIsReadOnlyInAHandler(t *testing.T) {
	plain, db := database(t), watchedDatabase(t)
	bulkInsert := func(ctx context.Context, conn *sql.Conn) error {
		return conn.Raw(func(watched any) error {
			own := watched.(interface{ Unwrap() driver.Conn }).Unwrap().(*stdlib.Conn).Conn()
			rows := pgx.CopyFromRows([][]any{{order.ID, order.Quantity}})
			return errorOf(own.CopyFrom(ctx, pgx.Identifier{"orders"}, []string{"id", "quantity"}, rows))
		})
	}
	must(t, errorOf(prepareAndAbort(t, concordat.SQL(db), working[*sql.Tx](func(ctx context.Context) error {
		conn, err := db.Conn(ctx)
		must(t, err)
		defer conn.Close()
		contains(t, bulkInsert(ctx, conn), "read-only transaction")
		tx, err := conn.BeginTx(concordat.Outside(ctx), nil)
		must(t, err)
		return cmp.Or(bulkInsert(ctx, conn), tx.Commit())
	}))))
	equal(t, len(placed(t, plain)), 1)
}

func TestOfTheWorkOfAClientOnlyACallerMayWriteThroughAPool(t *testing.T) {
	j := newJoiner(t)
	endpoint := j.client.Join(everything)(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		must(t, errorOf(j.db.Exec(countOrders)))
		_ = insertOnPool(r.Context(), j.db)
	}))
	contains(t, errors.New(post(endpoint, "Concordat-Transaction", "x").Body.String()), "bypass:")
	equal(t, placed(t, j.db), nil)
	write := func(ctx context.Context) error { return insertOnPool(ctx, j.db) }
	must(t, j.client.Transaction(t.Context(), defaults, write))
	equal(t, len(placed(t, j.db)), 1)
}

func TestAJoinedRequestMayOnlyReadThroughThePool(t *testing.T) {
	db := database(t)
	_, join := joinerOn(t, concordat.SQL(db))
	equal(t, join(func(*http.Request) error { return errorOf(db.Exec(countOrders)) }).Error(), "- ")
}

func TestTheContextOfGORMsHooksIsNotOutside(t *testing.T) {
	db := database(t)
	service, join := joinerOn(t, concordat.GORM(openGORM(t, db)))
	contains(t, join(func(request *http.Request) error {
		return service.WithTx(request.Context(), func(_ context.Context, tx *gorm.DB) error {
			return insertOnPool(tx.Statement.Context, db)
		})
	}), "bypass:")
	equal(t, placed(t, db), nil)
}

func TestAnOwnStoreOnAWatchedPoolWritesOnlyThroughItsTransaction(t *testing.T) {
	db := database(t)
	must(t, errorOf(prepareAndAbort(t, ownStore{db}, concordat.Work(insert))))
	contains(t, errorOf(prepareAndAbort(t, ownStore{db}, working[*sql.Tx](func(ctx context.Context) error {
		return insertOnPool(ctx, db)
	}))), "bypass:")
}

func TestASessionLockOnThePoolIsReleasedAndFailsTheWriter(t *testing.T) {
	plain, db := database(t), watchedDatabase(t)
	service, join := joinerOn(t, concordat.SQL(db))
	contains(t, join(func(request *http.Request) error {
		ctx := request.Context()
		conn, err := db.Conn(ctx)
		must(t, err)
		defer conn.Close()
		return cmp.Or(errorOf(conn.ExecContext(ctx, "SELECT pg_advisory_lock(7)")), service.WithTx(ctx, place),
			errorOf(conn.ExecContext(ctx, "SELECT pg_advisory_unlock(7)")))
	}), "pg_advisory_xact_lock")
	equal(t, column(t, plain, "SELECT pg_try_advisory_xact_lock(7)"), []string{"true"})
}

func TestAHandlerMayGetButNeedsOutsideToSubmit(t *testing.T) {
	url, sent := coordinator(t, done)
	client, catalogue := concordat.NewClient(url, concordat.ClientOptions{}), httptest.NewServer(http.NotFoundHandler())
	defer catalogue.Close()
	contains(t, errorOf(services.Get(catalogue.URL)), "concordat.Outside(ctx)")
	must(t, errorOf(prepare(t, concordat.SQL(database(t)), func(ctx context.Context, _ *sql.Tx) error {
		contains(t, send(ctx, http.MethodGet, catalogue.URL), "404")
		for _, err := range []error{
			errorOf(client.Submit(ctx, "a", branches)), errorOf(client.Start(context.Background(), "b", branches)),
			client.Saga(ctx, "c", defaults, nil), client.Transaction(ctx, defaults, nil),
		} {
			contains(t, err, "not begun: this transaction would stay")
		}
		return errorOf(client.Submit(concordat.Outside(ctx), "intended", branches))
	})))
	equal(t, len(*sent), 1)
}

func TestServersAStoredFunctionCannotWriteThroughThePool(t *testing.T) {
	observer := emptySeats(t)
	must(t, errorOf(observer.Exec(`CREATE FUNCTION take(seat int) RETURNS int READS SQL DATA
		BEGIN INSERT INTO seats VALUES (seat); RETURN 1; END`)))
	defer func() { must(t, errorOf(observer.Exec("DROP FUNCTION take"))) }()
	pool := openMySQL(t, mysqlDSN(t))
	service := onMySQL(t, openMySQL(t, mysqlDSN(t)), concordat.Options{}).
		On("seats", concordat.Work(func(context.Context, *sql.Tx, any) error {
			must(t, pool.QueryRow("SELECT count(*) FROM seats WHERE id > ?", 0).Scan(new(int)))
			_ = pool.QueryRow("SELECT take(?)", 1).Scan(new(int))
			return nil
		}))
	contains(t, errorOf(concordattest.New(t, service).Prepare("seats", nil)), "bypass:")
	must(t, pool.QueryRow("SELECT take(2)").Scan(new(int)))
	equal(t, column(t, observer, takenSeats), []string{"2"})
}

func TestServersAProcedureCannotWriteThroughThePool(t *testing.T) {
	observer := emptySeats(t)
	must(t, errorOf(observer.Exec(`CREATE PROCEDURE take_seat()
		BEGIN START TRANSACTION READ WRITE; INSERT INTO seats VALUES (1); COMMIT; END`)))
	defer func() { must(t, errorOf(observer.Exec("DROP PROCEDURE take_seat"))) }()
	pool := openMySQL(t, mysqlDSN(t))
	service := onMySQL(t, openMySQL(t, mysqlDSN(t)), concordat.Options{}).
		On("seats", working[*sql.Tx](func(context.Context) error { return errorOf(pool.Exec("CALL take_seat()")) }))
	contains(t, errorOf(concordattest.New(t, service).Prepare("seats", order)), "bypass:")
	equal(t, column(t, observer, takenSeats), nil)
}

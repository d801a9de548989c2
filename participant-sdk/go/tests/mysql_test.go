package tests

// The tests whose names begin with TestServers need the servers of tests/languages/test_go_servers.py.

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	mysqldriver "github.com/go-sql-driver/mysql"
	"gorm.io/driver/mysql"
	"gorm.io/gorm"
)

const takenSeats = "SELECT id FROM seats ORDER BY id"

// openMySQL has one connection, so each statement meets what the one before has left in the session.
func openMySQL(t *testing.T, dsn string) *sql.DB {
	return openMySQLWith(t, concordat.Driver("mysql"), dsn)
}

func openMySQLWith(t *testing.T, driver, dsn string) *sql.DB {
	db, err := sql.Open(driver, dsn)
	must(t, err)
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

// emptySeats returns a pool that no service uses.
func emptySeats(t *testing.T) *sql.DB {
	db := openMySQL(t, mysqlDSN(t))
	must(t, errorOf(db.Exec("DELETE FROM seats")))
	return db
}

func onMySQL(t *testing.T, db *sql.DB, options concordat.Options) *concordat.Participants[*sql.Tx] {
	return newService(concordat.SQL(db), options).WithDecisionPool(concordat.SQL(openMySQL(t, mysqlDSN(t))))
}

func takeSeat(ctx context.Context, tx *sql.Tx, seat int) error {
	return errorOf(tx.ExecContext(ctx, "INSERT INTO seats VALUES (?)", seat))
}

func freeSeat(ctx context.Context, tx *sql.Tx, seat int) error {
	return errorOf(tx.ExecContext(ctx, "DELETE FROM seats WHERE id = ?", seat))
}

// loseDeadlock makes the work, which has taken seat 1, the victim of a real deadlock. InnoDB keeps the larger rival.
func loseDeadlock(t *testing.T, take func(seat int) error) error {
	rival, err := openMySQLWith(t, "mysql", mysqlDSN(t)).Begin()
	must(t, err)
	for seat := 100; seat < 150; seat++ {
		must(t, takeSeat(t.Context(), rival, seat))
	}
	ended := make(chan error)
	go func() { ended <- errors.Join(takeSeat(t.Context(), rival, 1), rival.Rollback()) }()
	err = take(100)
	must(t, <-ended)
	contains(t, err, "1213")
	return err
}

func TestServersFailedWorkLeavesNoWriteAndACleanConnection(t *testing.T) {
	failures := map[string]func(ctx context.Context, tx *sql.Tx, cancel func()) error{
		"panic":        func(context.Context, *sql.Tx, func()) error { panic("a bug") },
		"rollback":     func(_ context.Context, tx *sql.Tx, _ func()) error { _ = tx.Rollback(); return nil },
		"cancellation": func(_ context.Context, _ *sql.Tx, cancel func()) error { cancel(); return nil },
		"time-out": func(ctx context.Context, tx *sql.Tx, _ func()) error {
			ctx, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
			defer cancel()
			_, _ = tx.ExecContext(ctx, "DO SLEEP(0.1)")
			<-ctx.Done()
			return ctx.Err()
		},
		"ignored deadlock": func(ctx context.Context, tx *sql.Tx, _ func()) error {
			_ = loseDeadlock(t, func(seat int) error { return takeSeat(ctx, tx, seat) })
			_ = takeSeat(ctx, tx, 2)
			return nil
		},
	}
	for _, style := range []string{"prepare", "step", "step without XA", "bare prepare", "bare step"} {
		for name, fail := range failures {
			t.Log(name, "in a", style)
			observer, db := emptySeats(t), openMySQL(t, mysqlDSN(t))
			if strings.HasPrefix(style, "bare") {
				db = openMySQLWith(t, concordat.Driver("mysql"), mysqlDSN(t))
			}
			ctx, cancel := context.WithCancel(t.Context())
			service := onMySQL(t, db, concordat.Options{NoPreparedTransactions: style == "step without XA"})
			service.On("seats", concordat.Work(func(ctx context.Context, tx *sql.Tx, seat int) error {
				must(t, takeSeat(ctx, tx, seat))
				return fail(ctx, tx, cancel)
			}))
			if strings.HasSuffix(style, "prepare") {
				equal(t, errorOf(concordattest.Prepare(ctx, service, "seats", 1)) != nil, true)
			} else {
				equal(t, errorOf(concordattest.Do(ctx, service, "seats", 1)) != nil, true)
			}
			must(t, errorOf(db.Exec("INSERT INTO seats VALUES (3)")))
			equal(t, column(t, observer, takenSeats), []string{"3"})
		}
	}
}

func TestServersABareTransactionCopesWithTheSettingsOfItsSession(t *testing.T) {
	for _, setting := range []string{"autocommit=0", "xa_detach_on_prepare=OFF", "sql_mode=NO_BACKSLASH_ESCAPES"} {
		observer, db := emptySeats(t), openMySQLWith(t, concordat.Driver("mysql"), mysqlDSN(t)+"?"+setting)
		service := onMySQL(t, db, concordat.Options{}).On(`a'\?%ü`, concordat.Work(takeSeat))
		for seat := range 2 {
			column(t, db, takenSeats)
			branch, err := concordattest.New(t, service).Prepare(`a'\?%ü`, seat)
			must(t, err)
			eventually(t, "the branch is committed", func() bool { return branch.Commit(t.Context()) == nil })
		}
		equal(t, column(t, observer, takenSeats), []string{"0", "1"})
	}
}

func TestServersAReadOnlyServerCommitsNoBranch(t *testing.T) {
	observer := emptySeats(t)
	service := newService(concordat.SQL(openMySQL(t, mysqlDSN(t))), concordat.Options{}).
		On("seats", concordat.Work(takeSeat)).
		WithDecisionPool(concordat.SQL(openMySQL(t, mysqlDSN(t)+"?multiStatements=true")))
	branch, err := concordattest.New(t, service).Prepare("seats", 1)
	must(t, err)
	must(t, errorOf(observer.Exec("SET GLOBAL read_only = ON")))
	err, seats := branch.Commit(t.Context()), column(t, observer, takenSeats)
	must(t, errorOf(observer.Exec("SET GLOBAL read_only = OFF")))
	contains(t, err, "read-only")
	equal(t, seats, nil)
	must(t, branch.Commit(t.Context()))
	equal(t, column(t, observer, takenSeats), []string{"1"})
}

func TestServersGORMOpensItsSecondPoolAndRepeatsADeadlock(t *testing.T) {
	observer, dsn := emptySeats(t), mysqlDSN(t)
	db, err := gorm.Open(mysql.Open(dsn), &gorm.Config{PrepareStmt: true})
	must(t, err)
	service := concordat.New(concordat.GORM(concordat.WatchGORM(db)), concordat.Options{})
	service.On("seats", concordat.Work(func(_ context.Context, tx *gorm.DB, seat int) error {
		take := func(seat int) error { return tx.Exec("INSERT INTO seats VALUES (?)", seat).Error }
		if must(t, take(seat)); seat == 1 {
			_ = loseDeadlock(t, take)
			return fmt.Errorf("wrapped: %w", take(2))
		}
		contains(t, take(seat), "1062")
		contains(t, tx.Transaction(func(*gorm.DB) error { return errors.Join(take(6), errors.New("no")) }), "no")
		return nil
	}))
	coordinator := concordattest.New(t, service)
	equal(t, errors.Is(errorOf(coordinator.Prepare("seats", 1)), concordat.ErrConflict), true)
	branch, err := coordinator.Prepare("seats", 5)
	must(t, err)
	must(t, branch.Commit(t.Context()))
	contains(t, service.WithTx(t.Context(), func(_ context.Context, tx *gorm.DB) error {
		return errors.Join(tx.Exec("DELETE FROM seats").Error, tx.Exec("commit").Error)
	}), "neither commit nor roll back")
	equal(t, column(t, observer, takenSeats), []string{"5"})
}

func TestServersWithoutPreparedTransactions(t *testing.T) {
	for _, db := range []*sql.DB{openMySQL(t, limitedDSN(t)), open(t, databaseURL(t))} {
		service := concordat.New(concordat.SQL(db), concordat.Options{NoPreparedTransactions: true})
		service.On("idle", concordat.Work(func(context.Context, *sql.Tx, any) error { return nil }))
		must(t, service.Install(t.Context()))
		must(t, service.Problem(t.Context()))
		contains(t, problemOf(t, concordat.SQL(db), concordat.Options{}), "prepared")
		coordinator := concordattest.New(t, service)
		must(t, errorOf(coordinator.Do("idle", nil)))
		contains(t, errorOf(coordinator.Prepare("idle", nil)), "use a saga or a reservation")

		options, log := logged()
		options.NoPreparedTransactions, options.Name, options.Coordinators = true, "hall", concordattest.NewGroup(t).URL
		hall := newService(concordat.SQL(db), options)
		contains(t, hall.Transaction(t.Context(), concordat.TransactionOptions{}, nil), "need prepared transactions")
		equal(t, postJoined(hall, nil).Code, http.StatusServiceUnavailable)
		equal(t, log.count("need prepared transactions"), 1)
	}
}

func TestServersAReservationNeedsNoGlobalRight(t *testing.T) {
	observer := emptySeats(t)
	service := newService(concordat.SQL(openMySQL(t, limitedDSN(t))), concordat.Options{NoPreparedTransactions: true})
	service.On("seats", concordat.Reserve(concordat.Reservation[*sql.Tx, int]{Reserve: takeSeat, Release: freeSeat}))
	branch, err := concordattest.New(t, service).Prepare("seats", 7)
	must(t, err)
	equal(t, column(t, observer, takenSeats), []string{"7"})
	must(t, branch.Abort(t.Context()))
	equal(t, column(t, observer, takenSeats), nil)
}

func postJoined(service *concordat.Participants[*sql.Tx], handler http.HandlerFunc) *httptest.ResponseRecorder {
	request, response := httptest.NewRequest(http.MethodPost, "/", nil), httptest.NewRecorder()
	request.Header.Set("Concordat-Transaction", "concert")
	service.Join(concordat.Endpoints{Joining: []string{"/"}})(handler).ServeHTTP(response, request)
	return response
}

func TestServersARedirectAfterAReadOrABypassTakesNoStep(t *testing.T) {
	db := emptySeats(t)
	service := onMySQL(t, db, concordat.Options{Name: "hall", Coordinators: concordattest.NewGroup(t).URL})
	redirect := postJoined(service, func(response http.ResponseWriter, request *http.Request) {
		tx, _ := service.Tx(request.Context())
		must(t, errorOf(tx.Exec("SELECT 1")))
		response.WriteHeader(http.StatusFound)
	})
	equal(t, []any{redirect.Code, redirect.Header().Get("Concordat-Steps")}, []any{http.StatusFound, ""})
	bypass := postJoined(service, func(http.ResponseWriter, *http.Request) {})
	contains(t, errors.New(bypass.Body.String()), "has not taken its transaction")
}

// tracedConnector hides the driver, as tracers do.
type tracedConnector struct{ driver.Connector }

func (c tracedConnector) Driver() driver.Driver { return struct{ driver.Driver }{c.Connector.Driver()} }

func TestServersBadInputNamesItsRemedy(t *testing.T) {
	db, none, off := openMySQL(t, mysqlDSN(t)), concordat.Options{}, concordat.Options{NoPreparedTransactions: true}
	server, _, _ := strings.Cut(mysqlDSN(t), "/")
	contains(t, problemOf(t, concordat.SQL(openMySQL(t, server+"/")), none), "names no database")
	contains(t, problemOf(t, concordat.SQL(openMySQL(t, server+"/bare")), none), "call Install")
	connector, err := mysqldriver.MySQLDriver{}.OpenConnector(mysqlDSN(t))
	must(t, err)
	traced := sql.OpenDB(concordat.Connector(tracedConnector{connector}))
	defer traced.Close()
	contains(t, problemOf(t, concordat.SQL(traced), off), "concordat.MySQL")

	must(t, errorOf(db.Exec("CREATE TABLE visits (id int) ENGINE = MyISAM")))
	contains(t, problemOf(t, concordat.MySQL(traced), off), "visits")
	off.IgnoredTables = []string{"visits"}
	must(t, problemOf(t, concordat.MySQL(traced), off))
	must(t, errorOf(db.Exec("DROP TABLE visits")))

	service := newService(concordat.SQL(db), none).On("seats", concordat.Work(takeSeat))
	contains(t, service.Problem(t.Context()), "WithDecisionPool")
	contains(t, errorOf(concordattest.Prepare(t.Context(), service, "seats", 1)), "WithDecisionPool")
	contains(t, errorOf(service.CarryOut(t.Context(), "promise", "a", 0, struct{}{})), "ballot")
	contains(t, service.WithTx(t.Context(), func(ctx context.Context, tx *sql.Tx) error {
		return service.Publish(ctx, tx, concordat.Event{Topic: "two words"})
	}), "the topic is invalid")
	contains(t, service.WithTx(t.Context(), func(_ context.Context, tx *sql.Tx) error {
		return errorOf(tx.Query("SELECT 1"))
	}), "rows of a query open")
	defer func() { contains(t, fmt.Errorf("%v", recover()), "another pool") }()
	service.WithDecisionPool(concordat.SQL(db))
}

// loseReadingDeadlock is loseDeadlock for a query, whose error arrives among its rows.
func loseReadingDeadlock(t *testing.T, query func(text string, values ...any) (*sql.Rows, error)) error {
	return loseDeadlock(t, func(seat int) error {
		rows, err := query("SELECT id FROM seats WHERE id >= ? FOR UPDATE", seat)
		must(t, err)
		for rows.Next() {
		}
		return rows.Err()
	})
}

// checkIgnoredDeadlocks expects a local transaction to fail as a whole, with or without a write after the deadlock.
func checkIgnoredDeadlocks[Tx any](t *testing.T, store concordat.Store[Tx], querierOf func(Tx) gorm.ConnPool) {
	observer, service := emptySeats(t), newService(store, concordat.Options{NoPreparedTransactions: true})
	for _, isReading := range []bool{false, true} {
		for _, writesAgain := range []bool{false, true} {
			err := service.WithTx(t.Context(), func(ctx context.Context, tx Tx) error {
				take := func(seat int) error {
					return errorOf(querierOf(tx).ExecContext(ctx, "INSERT INTO seats VALUES (?)", seat))
				}
				if must(t, take(1)); isReading {
					_ = loseReadingDeadlock(t, func(text string, values ...any) (*sql.Rows, error) {
						return querierOf(tx).QueryContext(ctx, text, values...)
					})
				} else {
					_ = loseDeadlock(t, take)
				}
				if writesAgain {
					_ = take(2)
				}
				return nil
			})
			equal(t, column(t, observer, takenSeats), nil)
			contains(t, err, "1213")
		}
	}
}

func TestServersAnIgnoredDeadlockFailsALocalTransaction(t *testing.T) {
	for _, parameters := range []string{"", "?interpolateParams=true"} {
		t.Run("sql"+parameters, func(t *testing.T) {
			db := openMySQLWith(t, concordat.Driver("mysql"), mysqlDSN(t)+parameters)
			checkIgnoredDeadlocks(t, concordat.SQL(db), func(tx *sql.Tx) gorm.ConnPool { return tx })
		})
	}
	t.Run("GORM", func(t *testing.T) {
		querierOf := func(tx *gorm.DB) gorm.ConnPool { return tx.Statement.ConnPool }
		checkIgnoredDeadlocks(t, gormOnMySQL(t, concordat.Driver("mysql")), querierOf)
	})
}

func gormOnMySQL(t *testing.T, driver string) concordat.Store[*gorm.DB] {
	db, err := gorm.Open(mysql.New(mysql.Config{Conn: openMySQLWith(t, driver, mysqlDSN(t))}))
	must(t, err)
	return concordat.GORM(db)
}

func TestServersNewRejectsAnUnwatchedPool(t *testing.T) {
	plain := concordat.SQL(openMySQLWith(t, "mysql", mysqlDSN(t)))
	contains(t, panicOf(func() { concordat.New(plain, concordat.Options{}) }), `concordat.Driver("mysql")`)
	contains(t, panicOf(func() { concordat.New(gormOnMySQL(t, "mysql"), concordat.Options{}) }), "concordat.WatchGORM")
}

func TestServersAJoiningServiceWarnsOfItsLevel(t *testing.T) {
	options, log := logged()
	options.Name = "seats"
	defer onMySQL(t, openMySQL(t, mysqlDSN(t)), options).Start().Stop()
	eventually(t, "the service warns", func() bool { return log.count("above READ COMMITTED") == 1 })
}

func TestServersOnceWithGORMFailsAfterTheIgnoredDeadlockOfARow(t *testing.T) {
	observer := emptySeats(t)
	service := newService(gormOnMySQL(t, concordat.Driver("mysql")), concordat.Options{NoPreparedTransactions: true})
	record := concordat.Record{Topic: "seats", Time: time.Now()}
	err := service.Once(t.Context(), "rows", record, func(_ context.Context, tx *gorm.DB) error {
		must(t, tx.Exec("INSERT INTO seats VALUES (1)").Error)
		_ = loseDeadlock(t, func(seat int) error {
			return tx.Raw("SELECT COUNT(*) FROM seats WHERE id >= ? FOR UPDATE", seat).Row().Scan(new(int))
		})
		_ = tx.Exec("INSERT INTO seats VALUES (2)")
		return nil
	})
	equal(t, column(t, observer, takenSeats), nil)
	contains(t, err, "eadlock")

	must(t, service.Once(t.Context(), "rows", record, func(_ context.Context, tx *gorm.DB) error {
		return tx.Exec("INSERT INTO seats VALUES (3)").Error
	}))
	equal(t, column(t, observer, takenSeats), []string{"3"})
}

func TestServersALocalTransactionSurvivesALockTimeoutAndDDL(t *testing.T) {
	observer, db := emptySeats(t), openMySQLWith(t, concordat.Driver("mysql"), mysqlDSN(t)+"?innodb_lock_wait_timeout=1")
	rival, err := observer.Begin()
	must(t, err)
	must(t, takeSeat(t.Context(), rival, 9))
	must(t, onMySQL(t, db, concordat.Options{}).WithTx(t.Context(), func(ctx context.Context, tx *sql.Tx) error {
		must(t, takeSeat(ctx, tx, 1))
		contains(t, takeSeat(ctx, tx, 9), "1205")
		return errors.Join(errorOf(tx.Exec("DROP TABLE IF EXISTS absent")), takeSeat(ctx, tx, 2))
	}))
	must(t, rival.Rollback())
	equal(t, column(t, observer, takenSeats), []string{"1", "2"})
}

func TestServersAWatchedColumnKeepsItsType(t *testing.T) {
	db := openMySQLWith(t, concordat.Driver("mysql"), mysqlDSN(t))
	must(t, onMySQL(t, db, concordat.Options{}).WithTx(t.Context(), func(_ context.Context, tx *sql.Tx) error {
		rows, err := tx.Query("SELECT id FROM seats")
		must(t, err)
		types, err := rows.ColumnTypes()
		must(t, err)
		equal(t, []string{types[0].DatabaseTypeName(), types[0].ScanType().Name()}, []string{"INT", "int32"})
		return rows.Close()
	}))
}

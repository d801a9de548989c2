package tests

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"github.com/jackc/pgx/v5"
	"gorm.io/gorm"
)

// replica stands for a process with one server.
type replica struct {
	*httptest.Server
	handler http.Handler
	group   *concordattest.Group
	options concordat.Options
	log     *logBuffer
}

func newReplica(t *testing.T, group *concordattest.Group, start func(*httptest.Server)) *replica {
	r := &replica{group: group}
	r.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		r.handler.ServeHTTP(response, request)
	}))
	start(r.Server)
	t.Cleanup(r.Close)
	r.options, r.log = logged()
	r.options.Coordinators, r.options.InstanceURL = group.URL, r.URL+"/"
	r.options.SecretFile = filepath.Join(t.TempDir(), "secret")
	must(t, os.WriteFile(r.options.SecretFile, []byte("the secret of all replicas\n"), 0o600))
	return r
}

func plainReplica(t *testing.T) *replica {
	return newReplica(t, concordattest.NewGroup(t), (*httptest.Server).Start)
}

func serviceAt[Tx any](r *replica, name string, store concordat.Store[Tx]) *concordat.Participants[Tx] {
	options := r.options
	options.Name = name
	service := newService(store, options)
	r.group.Register(name, service)
	return service
}

// handling answers 404 for a missing row, and 500 with any other error.
func handling(work func(*http.Request) error) http.Handler {
	return http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		if err := work(request); errors.Is(err, sql.ErrNoRows) {
			http.NotFound(response, request)
		} else if err != nil {
			http.Error(response, err.Error(), http.StatusInternalServerError)
		}
	})
}

// transact sends each "METHOD URL" in one transaction. It ends at the first status of 400 or above but 404.
func (r *replica) transact(t *testing.T, requests ...string) error {
	caller := concordat.NewClient(r.group.URL, concordat.ClientOptions{})
	client := &http.Client{Transport: &concordat.Transport{Base: r.Client().Transport}}
	return caller.Transaction(t.Context(), defaults, func(ctx context.Context) error {
		for _, one := range requests {
			method, url, _ := strings.Cut(one, " ")
			request, err := http.NewRequestWithContext(ctx, method, url, io.MultiReader(strings.NewReader(url)))
			must(t, err)
			response, err := client.Do(request)
			must(t, err)
			text, err := io.ReadAll(response.Body)
			must(t, errors.Join(err, response.Body.Close()))
			if response.StatusCode >= http.StatusBadRequest && response.StatusCode != http.StatusNotFound {
				return errors.New(string(text))
			}
		}
		return nil
	})
}

// placing adds the order that the path names. A GET then finds nothing.
func placing(request *http.Request) func(context.Context, *sql.Tx) error {
	return func(ctx context.Context, tx *sql.Tx) error {
		if err := insert(ctx, tx, Order{request.URL.Path[1:], 1}); err != nil || request.Method != http.MethodGet {
			return err
		}
		return sql.ErrNoRows
	}
}

func (r *replica) servePlacing(db *sql.DB) *concordat.Participants[*sql.Tx] {
	return r.servePlacingOn(concordat.SQL(db))
}

func (r *replica) servePlacingOn(store concordat.Store[*sql.Tx]) *concordat.Participants[*sql.Tx] {
	service := serviceAt(r, "orders", store)
	r.handler = service.Join(everything)(handling(func(request *http.Request) error {
		return service.WithTx(request.Context(), placing(request))
	}))
	return service
}

func TestAHandleEndsWithItsRequest(t *testing.T) {
	t.Run("sql", func(t *testing.T) {
		database(t)
		checkHandles(t, concordat.SQL(watchedDatabase(t)), (*sql.Tx).Rollback,
			func(tx *sql.Tx, id string) error { return errorOf(tx.Exec(insertOrder, id, 1)) })
		equal(t, placed(t, open(t, databaseURL(t))), []string{"/a 1", "/b 1"})
	})
	t.Run("gorm", func(t *testing.T) {
		database(t)
		checkHandles(t, concordat.GORM(openGORM(t, watchedDatabase(t))),
			func(tx *gorm.DB) error { return tx.Session(&gorm.Session{}).Rollback().Error },
			func(tx *gorm.DB, id string) error { return tx.Create(&Order{id, 1}).Error })
		equal(t, placed(t, open(t, databaseURL(t))), []string{"/a 1", "/b 1"})
	})
	t.Run("pgx", func(t *testing.T) {
		checkHandles(t, concordat.Pgx(watchedPool(t)), func(tx pgx.Tx) error { return tx.Rollback(t.Context()) },
			func(tx pgx.Tx, id string) error { return errorOf(tx.Exec(t.Context(), insertOrder, id, 1)) })
		equal(t, placed(t, open(t, databaseURL(t))), []string{"/a 1", "/b 1"})
	})
}

func TestServersEndAHandleWithItsRequest(t *testing.T) {
	seats, numbers := emptySeats(t), map[string]int{"/a": 1, "/b": 2}
	store := concordat.SQL(openMySQLWith(t, concordat.Driver("mysql"), mysqlDSN(t)))
	checkHandles(t, store, (*sql.Tx).Rollback,
		func(tx *sql.Tx, id string) error { return takeSeat(t.Context(), tx, numbers[id]) },
		concordat.SQL(openMySQL(t, mysqlDSN(t))))
	equal(t, column(t, seats, takenSeats), []string{"1", "2"})
}

// checkHandles uses the handle of the first request before and during the second. Each hook has its request's context.
func checkHandles[Tx any](
	t *testing.T, store concordat.Store[Tx], rollback func(Tx) error, write func(Tx, string) error,
	decisions ...concordat.Store[Tx],
) {
	type pathKey struct{}
	r, hooks := plainReplica(t), make(chan any, 2)
	service := serviceAt(r, "orders", store)
	for _, one := range decisions {
		service.WithDecisionPool(one)
	}
	var earlier []Tx
	useEarlier := func() {
		for _, tx := range earlier {
			if write(tx, "late") == nil || rollback(tx) == nil {
				t.Error("the handle of an earlier request works")
			}
		}
	}
	joined := service.Join(everything)(handling(func(request *http.Request) error {
		return service.WithTx(request.Context(), func(ctx context.Context, tx Tx) error {
			useEarlier()
			earlier = append(earlier, tx)
			concordat.CurrentBranch(ctx).AfterCommit(func(ctx context.Context) error {
				hooks <- ctx.Value(pathKey{})
				return nil
			})
			return write(tx, request.URL.Path)
		})
	}))
	r.handler = http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		useEarlier()
		ctx := context.WithValue(request.Context(), pathKey{}, request.URL.Path)
		joined.ServeHTTP(response, request.WithContext(ctx))
	})
	must(t, r.transact(t, "POST "+r.URL+"/a", "POST "+r.URL+"/b"))
	equal(t, []any{<-hooks, <-hooks}, []any{"/a", "/b"})
}

func TestAFurtherReadThatFindsNothingLeavesNothing(t *testing.T) {
	db, r := database(t), plainReplica(t)
	r.servePlacing(watchedDatabase(t))
	must(t, r.transact(t, "POST "+r.URL+"/a", "GET "+r.URL+"/undone", "POST "+r.URL+"/b"))
	equal(t, placed(t, db), []string{"a 1", "b 1"})
}

func TestServersUndoAReadAndTakeASecondPart(t *testing.T) {
	seats, r := emptySeats(t), plainReplica(t)
	service := serviceAt(r, "hall", concordat.SQL(openMySQLWith(t, concordat.Driver("mysql"), mysqlDSN(t))))
	service.WithDecisionPool(concordat.SQL(openMySQL(t, mysqlDSN(t))))
	taking := handling(func(request *http.Request) error {
		return service.WithTx(request.Context(), func(ctx context.Context, tx *sql.Tx) error {
			if err := takeSeat(ctx, tx, int(request.URL.Path[1]-'0')); err != nil || request.Method != http.MethodGet {
				return err
			}
			return sql.ErrNoRows
		})
	})
	r.handler = service.Join(everything)(taking)
	must(t, r.transact(t, "POST "+r.URL+"/1", "GET "+r.URL+"/2", "POST "+r.URL+"/3"))
	r.handler = concordat.NewClient(r.group.URL, concordat.ClientOptions{}).Join(everything)(taking)
	must(t, r.transact(t, "POST "+r.URL+"/4", "GET "+r.URL+"/5", "POST "+r.URL+"/6"))
	contains(t, r.transact(t, "POST "+r.URL+"/7", "POST "+r.URL+"/1"), "Duplicate")
	equal(t, column(t, seats, takenSeats), []string{"1", "3", "4", "6"})
}

func TestTheLocalSettingsOfAHandleEndWithItsRequest(t *testing.T) {
	db, r := database(t), plainReplica(t)
	service := serviceAt(r, "orders", concordat.SQL(watchedDatabase(t)))
	statements := map[string]string{
		"/plain":    "SET LOCAL app.tenant = 'first'",
		"/computed": "SELECT set_config(concat('app', '.tenant'), 'first', true)",
		"/read":     "INSERT INTO orders VALUES (concat('tenant:', current_setting('app.tenant', true)), 1)",
	}
	r.handler = service.Join(everything)(handling(func(request *http.Request) error {
		tx, _ := service.Tx(request.Context())
		return errors.Join(errorOf(tx.Exec(statements[request.URL.Path])),
			service.WithTx(request.Context(), placing(request)))
	}))
	contains(t, r.transact(t, "POST "+r.URL+"/computed", "POST "+r.URL+"/read"), "unclear-setting")
	must(t, r.transact(t, "POST "+r.URL+"/plain", "POST "+r.URL+"/read"))
	equal(t, placed(t, db), []string{"plain 1", "read 1", "tenant: 1"})
}

// The handler uses Tx, because WithTx would compare the levels a second time.
func TestAFurtherRequestCannotDeclareAStrongerLevel(t *testing.T) {
	db, r := database(t), plainReplica(t)
	service := serviceAt(r, "orders", concordat.SQL(watchedDatabase(t)))
	r.handler = service.Join(concordat.Endpoints{
		Joining:   []string{"/first", "/same", "/stronger"},
		Isolation: map[string]sql.IsolationLevel{"/same": sql.LevelReadCommitted, "/stronger": sql.LevelSerializable},
	})(handling(func(request *http.Request) error {
		tx, _ := service.Tx(request.Context())
		return placing(request)(request.Context(), tx)
	}))
	contains(t, r.transact(t, "POST "+r.URL+"/first", "POST "+r.URL+"/stronger"), "stronger-level:")
	must(t, r.transact(t, "POST "+r.URL+"/first", "POST "+r.URL+"/same"))
	equal(t, placed(t, db), []string{"first 1", "same 1"})
}

func TestAFailedPrepareRunsTheAbortHooks(t *testing.T) {
	db, r, hooks := database(t), plainReplica(t), make(chan string, 2)
	r.options.MaxPrepares, r.options.StopTimeout = 1, 10*time.Second
	service := serviceAt(r, "orders", concordat.SQL(watchedDatabase(t)))
	r.handler = service.Join(everything)(handling(func(request *http.Request) error {
		return service.WithTx(request.Context(), func(ctx context.Context, tx *sql.Tx) error {
			if request.URL.Path != "/temporary" {
				return placing(request)(ctx, tx)
			}
			concordat.CurrentBranch(ctx).AfterCommit(func(context.Context) error { hooks <- "commit"; return nil })
			concordat.CurrentBranch(ctx).AfterAbort(func(context.Context) error { hooks <- "abort"; return nil })
			return errorOf(tx.Exec("CREATE TEMPORARY TABLE scratch ()"))
		})
	}))
	contains(t, r.transact(t, "POST "+r.URL+"/a", "POST "+r.URL+"/temporary"), "its database has not prepared it")
	must(t, r.transact(t, "POST "+r.URL+"/b")) // the only place is free again
	service.Stop()
	equal(t, placed(t, db), []string{"b 1"})
	equal(t, len(hooks), 1)
	equal(t, <-hooks, "abort")
}

func TestForwardingKeepsTheTargetAndTheTransaction(t *testing.T) {
	database(t)
	owner, seen := plainReplica(t), make(chan string, 2)
	owner.servePlacing(watchedDatabase(t))
	other := newReplica(t, owner.group, (*httptest.Server).Start)
	other.servePlacing(watchedDatabase(t))
	ofOwner, ofOther := owner.handler, other.handler
	owner.handler = http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		seen <- request.RequestURI + " " + strconv.FormatBool(request.Header.Get("Concordat-Transaction") != "")
		ofOwner.ServeHTTP(response, request)
	})
	other.handler = http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		request.Header.Set("Connection", "Concordat-Transaction")
		request.RequestURI = "/b%2Fc|d" // the client of net/http would change it
		ofOther.ServeHTTP(response, request)
	})
	err := owner.transact(t, "POST "+owner.URL+"/a", "POST "+other.URL+"/b")
	equal(t, []any{<-seen, <-seen, err}, []any{"/a true", "/b%2Fc|d true", nil})
}

func TestAFurtherRedirectToALoginIsNoSuccess(t *testing.T) {
	db, r := database(t), plainReplica(t)
	service := serviceAt(r, "orders", concordat.SQL(watchedDatabase(t)))
	r.handler = service.Join(everything)(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		if request.URL.Path == "/a" {
			_ = service.WithTx(request.Context(), place)
		} else {
			tx, _ := service.Tx(request.Context())
			_, _ = tx.Exec("SELECT FROM orders FOR UPDATE") // it looks for the session
			response.WriteHeader(http.StatusMultipleChoices)
		}
	}))
	contains(t, r.transact(t, "POST "+r.URL+"/a", "POST "+r.URL+"/b"), "may lead to a login page")
	equal(t, placed(t, db), nil)
}

func TestALostConnectionOrAStopEndsAnOpenPart(t *testing.T) {
	const sessions = "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND backend_xid IS NOT NULL" +
		" AND backend_type = 'client backend'"
	db, r := database(t), plainReplica(t)
	r.options.MaxPrepares, r.options.StopTimeout = 1, -1
	service := r.servePlacing(watchedDatabase(t))
	joined := r.handler
	r.handler = http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		joined.ServeHTTP(response, request) // the response is still in its buffer afterwards
		switch request.URL.Path {
		case "/lose":
			_, _ = db.Exec("SELECT pg_terminate_backend(pid, 60000) FROM (" + sessions + ") AS one")
		case "/stop":
			service.Stop()
		}
	})
	contains(t, r.transact(t, "POST "+r.URL+"/lose"), "its database has not prepared it")
	equal(t, r.transact(t, "POST "+r.URL+"/lose", "POST "+r.URL+"/a") != nil, true)
	must(t, r.transact(t, "POST "+r.URL+"/b")) // the only place is free again
	contains(t, r.transact(t, "POST "+r.URL+"/stop"), "the service has stopped")
	equal(t, append(placed(t, db), column(t, db, sessions)...), []string{"b 1"})
}

func TestForwardingDemandsTheCertificateOfTheService(t *testing.T) {
	db, group := database(t), concordattest.NewGroup(t)
	owner, other := newReplica(t, group, (*httptest.Server).StartTLS), newReplica(t, group, (*httptest.Server).StartTLS)
	owner.servePlacing(watchedDatabase(t))
	other.options.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
	other.options.TLS.RootCAs.AddCert(owner.Certificate())
	through := func(serviceURL string) error {
		other.options.URL = serviceURL // nothing connects to it
		other.servePlacing(watchedDatabase(t))
		return owner.transact(t, "POST "+owner.URL+"/a", "POST "+other.URL+"/b")
	}
	contains(t, through("https://orders.invalid"), "does not answer")
	equal(t, other.log.count("not orders.invalid"), 1)
	must(t, through("https://"+owner.Certificate().DNSNames[0]))
	equal(t, placed(t, db), []string{"a 1", "b 1"})
}

func TestABodyThatWasReadIsNotForwarded(t *testing.T) {
	db, owner := database(t), plainReplica(t)
	owner.servePlacing(watchedDatabase(t))
	other := newReplica(t, owner.group, (*httptest.Server).Start)
	service := other.servePlacing(watchedDatabase(t))
	joined := other.handler
	other.handler = http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		_, _ = io.ReadAll(request.Body)
		joined.ServeHTTP(response, request)
	})
	requests := []string{"POST " + owner.URL + "/a", "POST " + other.URL + "/b"}
	contains(t, owner.transact(t, requests...), "put Forward")
	forwarding := service.Forward(other.handler)
	for _, next := range []http.Handler{joined, forwarding} {
		other.handler = http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
			request.ContentLength = 1000 // as if its beginning were read
			next.ServeHTTP(response, request)
		})
		contains(t, owner.transact(t, requests...), "put Forward")
	}
	other.handler = forwarding
	must(t, owner.transact(t, requests...))
	equal(t, placed(t, db), []string{"a 1", "b 1"})
}

func TestJoinWarnsWhenItForwardsAChunkedBody(t *testing.T) {
	db, owner := database(t), plainReplica(t)
	owner.servePlacing(watchedDatabase(t))
	other := newReplica(t, owner.group, (*httptest.Server).Start)
	other.servePlacing(watchedDatabase(t))
	joined := other.handler
	other.handler = http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		request.ContentLength = -1
		joined.ServeHTTP(response, request)
	})
	must(t, owner.transact(t, "POST "+owner.URL+"/a", "POST "+other.URL+"/b", "POST "+other.URL+"/c"))
	equal(t, other.log.count("without a length"), 1)
	equal(t, placed(t, db), []string{"a 1", "b 1", "c 1"})
}

func TestCopiedTicketsAreNotSent(t *testing.T) {
	seen := make(chan string, 1)
	url := serve(t, http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		seen <- request.Header.Get("Concordat-Open") + request.Header.Get("Concordat-Forwarded")
	}))
	request, err := http.NewRequestWithContext(concordat.Outside(t.Context()), http.MethodPost, url, nil)
	must(t, err)
	request.Header = http.Header{"Concordat-Open": {"-"}, "Concordat-Forwarded": {"1"}}
	response, err := (&concordat.Transport{}).RoundTrip(request)
	must(t, err)
	must(t, response.Body.Close())
	equal(t, []any{<-seen, len(request.Header)}, []any{"", 2})
}

func TestBadSettingsForOpenPartsNameTheRemedy(t *testing.T) {
	db, r := database(t), plainReplica(t)
	for address, remedy := range map[string]string{
		"http://orders/api": "no path", "orders:80": "must be http", "http://0.0.0.0:80": "wildcard",
		"http://[::]:80": "wildcard", "http://orders": "set SecretFile",
	} {
		contains(t, panicOf(func() { newService(concordat.SQL(db), concordat.Options{InstanceURL: address}) }), remedy)
	}
	service := r.servePlacingOn(ownStore{db})
	independent := concordat.Endpoints{Independent: []string{"POST /a"}}
	contains(t, panicOf(func() { service.Join(independent) }), "list POST /a as Joining")
	contains(t, r.transact(t, "POST "+r.URL+"/a", "POST "+r.URL+"/b"), "already-joined")
	equal(t, r.log.count("InstanceURL has no effect"), 1)
}

// secondDatabase has an empty table of orders.
func secondDatabase(t *testing.T) *sql.DB {
	db, err := sql.Open(concordat.Driver("pgx"), bareDatabase(t))
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	must(t, errorOf(db.Exec(concordat.Schema())))
	must(t, errorOf(db.Exec(createOrders)))
	return db
}

func TestASecondDatabaseIsASecondPart(t *testing.T) {
	first, second, r := database(t), secondDatabase(t), plainReplica(t)
	other := newReplica(t, r.group, (*httptest.Server).Start)
	placeAs := func(id string) func(context.Context, *sql.Tx) error {
		return func(ctx context.Context, tx *sql.Tx) error { return insert(ctx, tx, Order{id, 1}) }
	}
	var orders, archive *concordat.Participants[*sql.Tx]
	build := func(r *replica) {
		own := serviceAt(r, "orders", concordat.SQL(watchedDatabase(t)))
		far := serviceAt(r, "archive", concordat.SQL(second))
		r.handler = own.Join(everything)(handling(func(request *http.Request) error {
			return far.WithTx(request.Context(), placing(request))
		}))
		orders, archive = own, far
	}
	transact := func(blocks ...func(context.Context, *sql.Tx) error) error {
		return orders.Transaction(t.Context(), defaults, func(ctx context.Context, _ *sql.Tx) (err error) {
			for _, block := range blocks {
				err = errors.Join(err, archive.WithTx(ctx, block))
			}
			return err
		})
	}
	backAndForth := func(ctx context.Context, _ *sql.Tx) error {
		return orders.WithTx(ctx, func(ctx context.Context, tx *sql.Tx) error {
			return errors.Join(placeAs("own")(ctx, tx), archive.WithTx(ctx, placeAs("b")))
		})
	}
	build(other)
	build(r)
	matches(t, transact(placeAs("a"), backAndForth, failing), errOwn)
	must(t, transact(placeAs("a"), backAndForth))
	must(t, r.transact(t, "POST "+r.URL+"/c", "GET "+other.URL+"/undone", "POST "+other.URL+"/d"))

	// An independent endpoint of another service does not make this part independent.
	independent := concordat.Endpoints{Independent: []string{"/"}}
	r.handler = concordat.NewClient(r.group.URL, concordat.ClientOptions{}).Join(independent)(
		handling(func(request *http.Request) error {
			return archive.WithTx(request.Context(), func(ctx context.Context, tx *sql.Tx) error {
				return errorOf(tx.Exec("INSERT INTO orders SELECT $1::text, count(*) FROM orders", request.URL.Path[1:]))
			})
		}))
	must(t, r.transact(t, "POST "+r.URL+"/h", "POST "+r.URL+"/i"))

	r.options.InstanceURL = ""
	build(r)
	contains(t, transact(placeAs("e"), placeAs("f")), "set Options.InstanceURL")
	must(t, transact(placeAs("g")))
	equal(t, placed(t, first), []string{"own 1"})
	equal(t, placed(t, second), []string{"a 1", "b 1", "c 1", "d 1", "g 1", "h 4", "i 5"})
}

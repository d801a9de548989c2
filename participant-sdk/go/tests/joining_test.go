package tests

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"github.com/labstack/echo/v5"
)

var (
	defaults   concordat.TransactionOptions
	everything = concordat.Endpoints{Joining: []string{"/"}}
	errOwn     = errors.New("an error of the application")
)

func place(ctx context.Context, tx *sql.Tx) error { return insert(ctx, tx, order) }

func failing(context.Context, *sql.Tx) error { return errOwn }

// joiner is a service that joins, and a caller without a database.
type joiner struct {
	*concordat.Participants[*sql.Tx]
	db     *sql.DB
	client *concordat.Client
}

func newJoiner(t *testing.T) joiner {
	db, group := database(t), concordattest.NewGroup(t)
	options, _ := logged()
	options.Name, options.Coordinators = "orders", group.URL
	service := newService(concordat.SQL(db), options)
	group.Register("orders", service)
	return joiner{service, db, concordat.NewClient(group.URL, concordat.ClientOptions{})}
}

func serve(t *testing.T, handler http.Handler) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// post calls the handler in the test's goroutine. The header has names and values in turn.
func post(handler http.Handler, header ...string) *httptest.ResponseRecorder {
	request, response := httptest.NewRequest(http.MethodPost, "/", nil), httptest.NewRecorder()
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	handler.ServeHTTP(response, request)
	return response
}

func panicOf(function func()) (err error) {
	defer func() { err = fmt.Errorf("%v", recover()) }()
	function()
	return nil
}

func TestMistakesOfAHandlerGiveNoReceipt(t *testing.T) {
	j := newJoiner(t)
	for detail, mistake := range map[string]func(context.Context){
		"has not taken its transaction": func(context.Context) {},
		errOwn.Error(): func(ctx context.Context) {
			_, _ = j.WithTx(ctx, place), j.WithTx(ctx, failing)
		},
		"return nil from WithTx": func(ctx context.Context) {
			_ = j.WithTx(ctx, func(context.Context, *sql.Tx) error { return sql.ErrNoRows })
		},
		"still under way": func(ctx context.Context) {
			_ = panicOf(func() { _ = j.WithTx(ctx, func(context.Context, *sql.Tx) error { panic("bug") }) })
		},
	} {
		response := post(j.Join(everything)(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
			response.Header().Set("Set-Cookie", "ordered=yes")
			response.Header().Set("Concordat-Steps", "-")
			response.(http.Flusher).Flush()
			mistake(request.Context())
		})), "Concordat-Transaction", "x")
		contains(t, errors.New(response.Body.String()), detail)
		equal(t, response.Result().Header, http.Header{"Content-Type": {"application/problem+json"}})
	}
	equal(t, placed(t, j.db), nil)
}

func TestARedirectToALoginPassesWithoutAReceipt(t *testing.T) {
	login := http.RedirectHandler("/login", http.StatusFound)
	response := post(newJoiner(t).Join(everything)(login), "Concordat-Transaction", "x")
	equal(t, response.Result().Header, http.Header{"Location": {"/login"}})
}

func TestTheMiddlewareInsideEchoNamesTheRemedy(t *testing.T) {
	router := echo.New()
	router.Use(echo.WrapMiddleware(newJoiner(t).Join(everything)))
	router.POST("/", func(*echo.Context) error { return errOwn })
	contains(t, errors.New(post(router, "Concordat-Transaction", "x").Body.String()), "wrap the whole router")
}

func TestAPanicOrACancellationAborts(t *testing.T) {
	j := newJoiner(t)
	ctx, cancel := context.WithCancel(t.Context())
	endWith := func(end func()) error {
		return j.client.Transaction(ctx, defaults, func(ctx context.Context) error {
			must(t, j.Transaction(ctx, defaults, place))
			end()
			return nil
		})
	}
	contains(t, panicOf(func() { _ = endWith(func() { panic("bug") }) }), "bug")
	err := endWith(cancel)
	equal(t, errors.Is(err, concordat.ErrAborted) && errors.Is(err, context.Canceled), true)
	ctx, cancel = context.WithCancel(t.Context())
	matches(t, j.WithTx(ctx, func(ctx context.Context, tx *sql.Tx) error {
		defer cancel()
		return place(ctx, tx)
	}), context.Canceled)
	equal(t, append(placed(t, j.db), column(t, j.db, preparedGIDs)...), nil)
}

func TestWorkWithTheWrongContextFails(t *testing.T) {
	j, url := newJoiner(t), serve(t, http.NotFoundHandler())
	var ended context.Context
	post(j.Join(everything)(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		must(t, j.Transaction(request.Context(), defaults, func(ctx context.Context, _ *sql.Tx) error {
			ended = ctx
			contains(t, send(request.Context(), http.MethodPost, url), "has no transaction")
			contains(t, j.WithTx(request.Context(), place), "would commit outside")
			return nil
		}))
		contains(t, send(request.Context(), http.MethodPost, url), "404")
	})))
	contains(t, j.Transaction(ended, defaults, place), "has ended")
	contains(t, send(ended, http.MethodPost, url), "has ended")
	contains(t, j.client.Transaction(t.Context(), defaults, func(ctx context.Context) error {
		return newService(concordat.SQL(j.db), concordat.Options{}).WithTx(ctx, place)
	}), "set Options.Name")
	contains(t, j.WithTx(t.Context(), func(ctx context.Context, _ *sql.Tx) error {
		return j.Transaction(ctx, defaults, place)
	}), "call Transaction first")
	equal(t, placed(t, j.db), nil)
}

// The goroutine races with the end of the work, and the result must not depend on the winner.
func TestTheWriteOfAGoroutineFollowsTheOutcome(t *testing.T) {
	j, written := newJoiner(t), make(chan error)
	for _, waitsForBegin := range []bool{false, true} {
		for _, failure := range []error{errOwn, nil} {
			begun := make(chan struct{})
			write := func(ctx context.Context, tx *sql.Tx) error {
				close(begun)
				return place(ctx, tx)
			}
			matches(t, j.client.Transaction(t.Context(), defaults, func(ctx context.Context) error {
				must(t, j.WithTx(ctx, func(ctx context.Context, _ *sql.Tx) error {
					go func() { written <- j.WithTx(ctx, write) }()
					if waitsForBegin {
						<-begun
					}
					return nil
				}))
				return failure
			}), failure)
			<-written
			equal(t, len(column(t, j.db, "DELETE FROM orders RETURNING id")) == 1, failure == nil)
		}
	}
}

func TestAHookRunsOutsideItsLocalOrJoinedTransaction(t *testing.T) {
	j := newJoiner(t)
	j.On("seats", concordat.Reserve(concordat.Reservation[*sql.Tx, Order]{Reserve: insert})) // must not get the commit
	results := make(chan error, 1)
	work := func(ctx context.Context, tx *sql.Tx) error {
		ambient, _ := j.Tx(ctx)
		equal(t, ambient == tx, true)
		concordat.CurrentBranch(ctx).AfterCommit(func(ctx context.Context) error {
			results <- j.WithTx(ctx, place)
			return nil
		})
		return nil
	}
	must(t, j.WithTx(t.Context(), work))
	must(t, <-results)
	must(t, j.Transaction(t.Context(), defaults, work))
	contains(t, <-results, "duplicate key")
}

func TestAServiceWithoutADatabasePassesTransactionAndTraceOn(t *testing.T) {
	const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	seen := make(chan []string, 1)
	callee := serve(t, http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		seen <- []string{request.Header.Get("traceparent"), request.Header.Get("Concordat-Callers")}
		response.Header().Set("Concordat-Steps", "a, b")
	}))
	join := concordat.NewClient("", concordat.ClientOptions{Name: "gateway"}).Join(everything)
	response := post(join(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		must(t, send(request.Context(), http.MethodPost, callee))
	})), "Concordat-Transaction", "x", "Concordat-Callers", "shop", "traceparent", trace)
	equal(t, append(<-seen, response.Header().Get("Concordat-Steps")), []string{trace, "shop,gateway", "a,b"})
}

func TestARedirectShowsTheTransactionToNoOtherServer(t *testing.T) {
	seen := make(chan string, 2)
	other := serve(t, http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		seen <- request.Method + request.Header.Get("Concordat-Transaction")
	}))
	url := serve(t, http.RedirectHandler(other, http.StatusTemporaryRedirect))
	err := newJoiner(t).client.Transaction(t.Context(), defaults, func(ctx context.Context) error {
		contains(t, send(ctx, http.MethodGet, url), "no redirect")
		must(t, send(concordat.Outside(ctx), http.MethodGet, url))
		contains(t, send(ctx, http.MethodPost, url+"/debit?key=secret"), "no redirect")
		return nil
	})
	contains(t, err, "aborted: POST /debit has failed")
	equal(t, []any{<-seen, len(seen)}, []any{"GET", 0})
}

func TestBadSettingsForJoiningNameTheRemedy(t *testing.T) {
	store := concordat.SQL(open(t, databaseURL(t)))
	join := func(options concordat.Options, pattern string) error {
		return panicOf(func() { newService(store, options).Join(concordat.Endpoints{Joining: []string{pattern}}) })
	}
	contains(t, join(concordat.Options{}, "/"), "set Options.Name")
	contains(t, join(concordat.Options{Name: "Shop"}, "/"), "lowercase")
	contains(t, join(concordat.Options{Name: "shop"}, "/"), "set Options.Coordinators")
	contains(t, join(concordat.Options{Name: "shop", Coordinators: nobody()}, "/orders/:id"), "write {id}")
}

func TestASubmissionInsideJoinedWorkNeedsOutside(t *testing.T) {
	url, _ := coordinator(t, done)
	client := concordat.NewClient(url, concordat.ClientOptions{})
	must(t, newJoiner(t).client.Transaction(t.Context(), defaults, func(ctx context.Context) error {
		contains(t, errorOf(client.Submit(ctx, "inner", branches)), "would stay")
		return errorOf(client.Submit(concordat.Outside(ctx), "intended", branches))
	}))
}

func TestStrictReservesTheXIDsOfRetries(t *testing.T) {
	url, _ := coordinator(t, done)
	strict := concordat.NewClient(url, concordat.ClientOptions{Strict: true})
	contains(t, errorOf(strict.Submit(t.Context(), "order-17.2", branches)), "is reserved")
}

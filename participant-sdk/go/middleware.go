package concordat

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
)

const maxCallers = 16

var (
	errInvalidHeader = partError{http.StatusBadRequest, "invalid-xid", errors.New(transactionHeader + " is no xid")}
	errNotListed     = partError{http.StatusBadRequest, "endpoint-does-not-join", errors.New(
		"this endpoint does not join transactions: list it in concordat.Endpoints, or call it outside the transaction")}
)

// Endpoints lists the endpoints that join transactions. Each entry is a pattern of [http.ServeMux], such as
// "POST /accounts/{id}/debit", whichever router the application has.
type Endpoints struct {
	// Joining endpoints write once in a transaction. After that, the service answers its requests with 409.
	Joining []string
	// Independent endpoints may be called several times in a transaction. Each call must write other rows.
	Independent []string
}

// Join returns the middleware that runs the listed endpoints in the transaction of their caller. Their handlers use
// [Participants.WithTx] or [Participants.Tx]. The work is rolled back if the status is 400 or above. The response is
// held back until the work is prepared, and may have up to 1 MiB.
//
// Requests that name no transaction pass unchanged. Those that name one get 400 at an endpoint that is not listed.
// Join panics if a pattern is invalid, or if Options.Name or Options.Coordinators is empty.
func (p *Participants[Tx]) Join(endpoints Endpoints) func(http.Handler) http.Handler {
	if problem := p.joiningProblem(); problem != "" {
		panic("concordat: " + problem)
	}
	return middleware{p.groups, p.runPart, p.options.Log, endpoints.router()}.wrap
}

// Join is [Participants.Join] for a service without a database, whose handlers only call other services.
func (c *Client) Join(endpoints Endpoints) func(http.Handler) http.Handler {
	return c.asGroups().Join(endpoints)
}

// listing is the entry of an endpoint in a router that only matches requests, and serves none.
type listing struct {
	http.Handler
	route, access string
}

func (e Endpoints) router() *http.ServeMux {
	router := http.NewServeMux()
	for access, patterns := range map[string][]string{writeAccess: e.Joining, independentAccess: e.Independent} {
		for _, pattern := range patterns {
			if strings.Contains(pattern, "/:") || strings.Contains(pattern, "/*") {
				panic("concordat: " + pattern + " is no pattern of net/http: write {id} for :id, and {rest...} for *")
			}
			_, route, _ := strings.Cut(pattern, "/")
			router.Handle(pattern, listing{route: "/" + route, access: access})
		}
	}
	return router
}

type middleware struct {
	groups  *Groups
	runPart partRunner
	log     *slog.Logger
	listed  *http.ServeMux
}

func (m middleware) wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		matched, _ := m.listed.Handler(request)
		endpoint, isListed := matched.(listing)
		switch xids := request.Header.Values(transactionHeader); {
		case len(xids) == 0 && isListed:
			ctx := context.WithValue(m.traced(request), scopeContextKey{}, &ordinaryRequest{})
			next.ServeHTTP(response, request.WithContext(ctx))
		case len(xids) == 0:
			next.ServeHTTP(response, request)
		case len(xids) > 1 || !validXID.MatchString(xids[0]) || xids[0] == "." || xids[0] == "..":
			writeProblem(response, errInvalidHeader)
		case !isListed:
			writeProblem(response, errNotListed)
		default:
			m.serve(response, request, m.newPart(request, endpoint), next)
		}
	})
}

func (m middleware) traced(request *http.Request) context.Context {
	return m.groups.First().options.Propagator.extract(request.Context(), request.Header)
}

func (m middleware) newPart(request *http.Request, endpoint listing) *part {
	if isRead(request.Method) && endpoint.access == writeAccess {
		endpoint.access = readAccess
	}
	isInvalid := func(name string) bool { return !validName.MatchString(name) }
	callers := slices.DeleteFunc(listOf(request.Header, callersHeader), isInvalid)
	xid := request.Header.Get(transactionHeader)
	return &part{
		client: m.groups.joinedOwner(xid), xid: xid, callers: callers[:min(len(callers), maxCallers)],
		endpoint: request.Method + " " + endpoint.route, access: endpoint.access,
	}
}

func (m middleware) serve(response http.ResponseWriter, request *http.Request, part *part, next http.Handler) {
	ctx, held := m.traced(request), holdResponse(response)
	err := m.runPart(ctx, part, func(ctx context.Context) error {
		next.ServeHTTP(held, request.WithContext(ctx))
		part.isRedirect = held.status >= http.StatusMultipleChoices
		return held.failure()
	})
	resumePanic(ctx, m.log, err)
	receipts := part.collected()
	// A redirect without any step may lead to a login page, so it must not count as a success.
	onlyRedirects := part.isRedirect && len(receipts) == 0
	switch {
	case err == errFailureStatus, onlyRedirects && (err == nil || err == errBypassed):
		held.releaseFailure()
	case err == nil:
		held.releaseWith(receipts)
	case errors.Is(err, errCannotPrepare): // logged once
		writeProblem(response, err)
	default:
		m.log.WarnContext(ctx, "concordat: the request cannot take part in its transaction",
			"xid", part.xid, "endpoint", part.endpoint, "error", err)
		writeProblem(response, err)
	}
}

func writeProblem(response http.ResponseWriter, err error) {
	problem := partError{http.StatusConflict, "part-failed", err}
	errors.As(err, &problem)
	response.Header().Set("Content-Type", "application/problem+json")
	response.WriteHeader(problem.status)
	_, _ = io.WriteString(response, mustJSON(map[string]any{
		"type": "urn:concordat:problem:" + problem.code, "title": http.StatusText(problem.status),
		"status": problem.status, "code": problem.code, "detail": firstLine(err.Error()),
	}))
}

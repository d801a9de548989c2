package joining

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	maxCallers    = 16
	uncheckedBody = "concordat: Join forwards a body without a length to another replica, and cannot tell whether a " +
		"middleware has read its beginning: put Forward of the service around all middleware"
)

var (
	errInvalidHeader = partError{http.StatusBadRequest, "invalid-xid", errors.New(transactionHeader + " is no xid")}
	errNotListed     = partError{http.StatusBadRequest, "endpoint-does-not-join", errors.New(
		"this endpoint does not join transactions: list it in concordat.Endpoints, or call it outside the transaction")}
	errNoHeader = partError{http.StatusBadRequest, "transaction-required", errors.New("this endpoint runs only in a " +
		"distributed transaction: call it inside one, through an HTTP client that has Concordat's hook")}
)

// listing is the entry of an endpoint in a router that only matches requests, and serves none.
type listing struct {
	http.Handler
	route, access string
	level         sql.IsolationLevel
	isRequired    bool
}

func NewRouter(joining, independent, required []string, levels map[string]sql.IsolationLevel) *http.ServeMux {
	for _, pattern := range required {
		if !slices.Contains(joining, pattern) && !slices.Contains(independent, pattern) {
			joining = append(slices.Clip(joining), pattern)
		}
	}
	for pattern, level := range levels {
		if !slices.Contains(joining, pattern) && !slices.Contains(independent, pattern) {
			panic("concordat: " + pattern + " has an Isolation, but is listed neither as Joining nor as Independent")
		} else if err := shared.CheckLevel(level); err != nil {
			panic(err.Error())
		}
	}
	router := http.NewServeMux()
	for access, patterns := range map[string][]string{WriteAccess: joining, independentAccess: independent} {
		for _, pattern := range patterns {
			if strings.Contains(pattern, "/:") || strings.Contains(pattern, "/*") {
				panic("concordat: " + pattern + " is no pattern of net/http: write {id} for :id, and {rest...} for *")
			}
			_, route, _ := strings.Cut(pattern, "/")
			router.Handle(pattern, listing{
				route: "/" + route, access: access, level: levels[pattern], isRequired: slices.Contains(required, pattern),
			})
		}
	}
	return router
}

type Middleware struct {
	OwnerOf func(xid string) *client.Nodes
	Extract func(context.Context, http.Header) context.Context
	RunPart PartRunner
	Doubts  *shared.Doubts
	Listed  *http.ServeMux
	Replica *Replica // nil without a database
}

func (m Middleware) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		matched, _ := m.Listed.Handler(request)
		endpoint, isListed := matched.(listing)
		switch xids := request.Header.Values(transactionHeader); {
		case len(xids) == 0 && endpoint.isRequired:
			writeProblem(response, errNoHeader)
		case len(xids) == 0 && isListed:
			ctx := context.WithValue(m.traced(request), scopeContextKey{}, &ordinaryRequest{})
			serveWithContext(ctx, next, response, request)
		case len(xids) == 0:
			ctx := context.WithValue(request.Context(), scopeContextKey{}, &ordinaryRequest{})
			serveWithContext(ctx, next, response, request)
		case len(xids) > 1 || !shared.ValidXID.MatchString(xids[0]) || xids[0] == "." || xids[0] == "..":
			writeProblem(response, errInvalidHeader)
		case !isListed:
			writeProblem(response, errNotListed)
		default:
			if part := m.newPart(request, endpoint); m.readTickets(response, request, part) {
				m.serve(response, request, part, next)
			}
		}
	})
}

// serveWithContext gives the handler a copy of the request, and passes back what others read from the original. The
// server deletes the temporary files of MultipartForm, and outer middleware labels metrics and spans with Pattern.
func serveWithContext(ctx context.Context, next http.Handler, response http.ResponseWriter, request *http.Request) {
	copied := request.WithContext(ctx)
	next.ServeHTTP(response, copied)
	if copied.Pattern != request.Pattern || copied.MultipartForm != request.MultipartForm {
		request.Pattern, request.MultipartForm = copied.Pattern, copied.MultipartForm
	}
}

// readTickets returns false if it has answered the request, or has forwarded it.
func (m Middleware) readTickets(response http.ResponseWriter, request *http.Request, part *Part) bool {
	tickets, err := ticketsOf(request.Header)
	if err == nil && tickets != nil {
		part.Tickets, part.known = NewTickets(tickets...), tickets
	}
	var owner string
	if err == nil {
		part.Ticket, owner, err = m.Replica.route(request, tickets)
	}
	if err == nil && owner != "" {
		if err = checkBody(request); err == nil {
			if request.ContentLength < 0 {
				m.Replica.chunkedOnce.Do(func() { m.Doubts.Log.Warn(uncheckedBody) })
			}
			m.Replica.forward(response, request, owner)
			return false
		}
	}
	if err != nil {
		writeProblem(response, err)
	}
	return err == nil
}

func (m Middleware) traced(request *http.Request) context.Context {
	return m.Extract(request.Context(), request.Header)
}

func (m Middleware) newPart(request *http.Request, endpoint listing) *Part {
	if IsRead(request.Method) && endpoint.access == WriteAccess {
		endpoint.access = ReadAccess
	}
	isInvalid := func(name string) bool { return !validName.MatchString(name) }
	callers := slices.DeleteFunc(listOf(request.Header, callersHeader), isInvalid)
	xid := request.Header.Get(transactionHeader)
	return &Part{
		Nodes: m.OwnerOf(xid), XID: xid, Callers: callers[:min(len(callers), maxCallers)],
		Endpoint: request.Method + " " + endpoint.route, Access: endpoint.access, Level: endpoint.level,
		Doubts: m.Doubts,
	}
}

func (m Middleware) serve(response http.ResponseWriter, request *http.Request, part *Part, next http.Handler) {
	ctx, held := m.traced(request), holdResponse(response)
	err := m.RunPart(ctx, part, func(ctx context.Context) error {
		serveWithContext(ctx, next, held, request)
		part.IsRedirect = held.status >= http.StatusMultipleChoices && held.status < http.StatusBadRequest
		part.FindsNothing = held.status == http.StatusNotFound && IsRead(request.Method) && !held.isTooLarge
		return held.failure()
	})
	shared.ResumePanic(ctx, m.Doubts.Log, err)
	receipts := part.Collected()
	// A redirect without any step may lead to a login page, so it must not count as a success.
	onlyRedirects := part.IsRedirect && len(receipts) == 0
	switch {
	case part.Refusal() != nil: // logged once
		writeProblem(response, part.Refusal())
	case err == ErrFailureStatus && part.FindsNothing:
		held.releaseWith(receipts, part.Tickets)
	case err != nil && part.WorkErr == ErrFailureStatus, onlyRedirects && (err == nil || err == ErrBypassed):
		held.releaseFailure()
	case err == nil:
		held.releaseWith(receipts, part.Tickets)
	case errors.Is(err, ErrCannotPrepare): // logged once
		writeProblem(response, err)
	default:
		m.Doubts.Log.WarnContext(ctx, "concordat: the request cannot take part in its transaction",
			"xid", part.XID, "endpoint", part.Endpoint, "error", err)
		writeProblem(response, err)
	}
}

func writeProblem(response http.ResponseWriter, err error) {
	problem := partError{http.StatusConflict, "part-failed", err}
	errors.As(err, &problem)
	response.Header().Set("Content-Type", "application/problem+json")
	response.WriteHeader(problem.status)
	_, _ = io.WriteString(response, shared.MustJSON(map[string]any{
		"type": "urn:concordat:problem:" + problem.code, "title": http.StatusText(problem.status),
		"status": problem.status, "code": problem.code, "detail": shared.FirstLine(err.Error()),
	}))
}

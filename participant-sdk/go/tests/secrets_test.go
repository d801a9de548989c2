package tests

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const fileSecret = "5c0e7a41d9b3f8625c0e7a41d9b3f862"

// Peers use these routes to end a branch without the coordinators. They show the transaction's capability.
var routesOfPeers = []string{"status", "promise", "accept"}

func writeFile(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "secret")
	must(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

// secretFile returns the file that accepts the requests of asCoordinator.
func secretFile(t *testing.T) string { return writeFile(t, fileSecret+"\n") }

func asCoordinator(request *http.Request) *http.Request {
	request.Header.Set("Authorization", "Bearer "+fileSecret)
	return request
}

func drawn(secret string) http.Header  { return http.Header{participant.SecretHeader: {secret}} }
func bearer(secret string) http.Header { return http.Header{"Authorization": {"Bearer " + secret}} }

// registered starts a service at a scripted node, which gives "drawn-for-NAME" to each participant, asked or not.
func registered(t *testing.T, db *sql.DB, options concordat.Options, work concordat.Func[*sql.Tx]) http.Handler {
	node := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		fmt.Fprintf(response, `{"secrets": ["drawn-for-%s"]}`, path.Base(request.URL.Path))
	}))
	t.Cleanup(node.Close)
	options.Coordinators, options.URL, options.Batches = node.URL, "http://127.0.0.1:1", true
	service := newService(concordat.SQL(db), options).On("orders", work).On("returns", work).Start()
	t.Cleanup(service.Stop)
	eventually(t, "the service is ready", func() bool { return service.Problem(t.Context()) == nil })
	return service
}

func callRoute(service http.Handler, route participant.Route, xid, capability string, header http.Header) int {
	target := "/v1/branches"
	if !route.IsOfService {
		target += "/" + xid + "/0"
	}
	body := `{"operation": "` + route.Operation + `", "epoch": 1, "protocol": "3pc", "participant": "orders", ` +
		`"ballot": {"round": 1, "proposer": 1}, "value": "aborted", "payload": {"order": "A-1", "quantity": 1}`
	if capability != "" {
		body += `, "capability": "` + capability + `"`
	}
	request := httptest.NewRequest(route.Method, target+route.Path, strings.NewReader(body+"}"))
	request.Header = header
	response := httptest.NewRecorder()
	service.ServeHTTP(response, request)
	return response.Code
}

func routeOf(operation string) participant.Route {
	isIt := func(route participant.Route) bool { return route.Operation == operation }
	return participant.Routes[slices.IndexFunc(participant.Routes, isIt)]
}

func checkAllRoutes(t *testing.T, options concordat.Options, right http.Header, wrong ...http.Header) {
	db, prepared, fresh := database(t), rand.Text(), rand.Text()
	service := registered(t, db, options, concordat.Work(insert))
	equal(t, callRoute(service, routeOf("prepare"), prepared, "4f2a", right), http.StatusOK)
	defer callRoute(service, routeOf("abort"), prepared, "4f2a", right)
	const rows = `SELECT b::text FROM concordat_branch b WHERE xid IN ('%s', '%s') UNION ALL
		SELECT o::text FROM concordat_outcome o WHERE xid IN ('%[1]s', '%[2]s') UNION ALL ` + preparedGIDs
	before := column(t, db, fmt.Sprintf(rows, prepared, fresh))
	for _, route := range participant.Routes {
		expect := func(status int, xid, capability string, header http.Header) {
			if got := callRoute(service, route, xid, capability, header); got != status {
				t.Errorf("%s with %v and the capability %q: %d", route.Operation, header, capability, got)
			}
		}
		for _, header := range append(wrong, http.Header{}, drawn(""), bearer("")) {
			if slices.Contains(routesOfPeers, route.Operation) {
				expect(http.StatusForbidden, prepared, "", header)
				expect(http.StatusForbidden, prepared, "of-another-transaction", header)
			} else {
				expect(http.StatusUnauthorized, prepared, "4f2a", header)
				expect(http.StatusUnauthorized, fresh, "4f2a", header)
			}
		}
	}
	equal(t, column(t, db, fmt.Sprintf(rows, prepared, fresh)), before)
	equal(t, callRoute(service, routeOf("facts"), "", "", right), http.StatusOK)
	for _, operation := range routesOfPeers {
		equal(t, callRoute(service, routeOf(operation), prepared, "4f2a", http.Header{}), http.StatusOK)
	}
}

func TestEachRouteNeedsTheDrawnSecret(t *testing.T) {
	checkAllRoutes(t, concordat.Options{}, drawn("drawn-for-returns"),
		drawn("drawn-for-order"), drawn("drawn-for-stock"), bearer("drawn-for-orders"))
}

func TestWithASecretFileEachRouteNeedsItsSecret(t *testing.T) {
	checkAllRoutes(t, concordat.Options{SecretFile: secretFile(t)}, bearer(fileSecret),
		bearer(fileSecret[1:]), bearer("of-another-service"), drawn(fileSecret), drawn("drawn-for-orders"))
}

func TestTheSecretReachesNoHandlerAndNoLog(t *testing.T) {
	options, log := logged()
	var seen string
	service := registered(t, database(t), options, concordat.Work(func(ctx context.Context, _ *sql.Tx, _ any) error {
		branch := concordat.CurrentBranch(ctx)
		seen = fmt.Sprintf("%+v %s", branch, branch.Header("concordat-secret"))
		return nil
	}))
	header := drawn("drawn-for-orders")
	equal(t, callRoute(service, routeOf("commit-one-phase"), rand.Text(), "", header), http.StatusOK)
	request, facts := httptest.NewRequest(http.MethodGet, "/v1/branches/facts", nil), httptest.NewRecorder()
	request.Header = header
	service.ServeHTTP(facts, request)
	contains(t, errors.New(facts.Body.String()), `"has_secret":true`)
	equal(t, strings.Contains(fmt.Sprintf("%s %+v %s", seen, service, facts.Body), "drawn-for"), false)
	equal(t, log.count("drawn-for"), 0)
}

// scriptedRegistration gives one answer to each attempt.
type scriptedRegistration struct {
	*participant.Registration
	sent string
}

func newScriptedRegistration(wantsSecret bool) *scriptedRegistration {
	token := shared.NewToken("", "", nil)
	one := participant.NewRegistration("orders", "", "http://node", "http://orders", token, wantsSecret)
	return &scriptedRegistration{Registration: one}
}

// hear returns the problem after the answer. The node also knows the name, as if an operator had registered it.
func (r *scriptedRegistration) hear(status int, answer string) string {
	request := func(_ context.Context, method, _ string, _ http.Header, body []byte) shared.HTTPResponse {
		if method == http.MethodGet {
			return shared.HTTPResponse{Status: http.StatusOK}
		}
		r.sent = string(body)
		return shared.HTTPResponse{Status: status, Body: []byte(answer)}
	}
	_ = r.Attempt(context.Background(), request, "")
	return r.Problem.Load().(string)
}

func (r *scriptedRegistration) statuses(secrets ...string) (statuses []int) {
	for _, secret := range secrets {
		failure := participant.HTTPError{Status: http.StatusOK}
		errors.As(participant.Authenticate(drawn(secret), "", []*participant.Registration{r.Registration}), &failure)
		statuses = append(statuses, failure.Status)
	}
	return statuses
}

func TestASuccessReplacesTheSecretsAndAFailureAddsToThem(t *testing.T) {
	r := newScriptedRegistration(true)
	equal(t, r.statuses("", "a"), []int{503, 503})
	r.hear(503, `{"secrets": ["a", ""]}`)
	equal(t, r.statuses("", "a", "b"), []int{401, 200, 401})
	r.hear(200, `{"secrets": ["b", "c"]}`)
	equal(t, r.statuses("a", "b", "c"), []int{401, 200, 200})
	equal(t, r.hear(200, `{}`), "")
	r.hear(503, `{"secrets": ["d"]}`)
	equal(t, r.statuses("b", "c", "d"), []int{200, 200, 200})
	equal(t, r.sent, `{"base_url":"http://orders","wants_secret":true}`)
	for number := range 1000 {
		r.hear(503, fmt.Sprintf(`{"secrets": ["s%d"]}`, number))
	}
	equal(t, r.statuses("b", "s999"), []int{401, 200})
}

func TestReadinessSaysWhyThereIsNoSecret(t *testing.T) {
	const noSecret = "orders has no secret from its cluster yet: start and upgrade all nodes, or set Options.SecretFile"
	r := newScriptedRegistration(true)
	for _, outage := range []int{0, 408, 429, 503} {
		equal(t, r.hear(outage, `{}`), "")
	}
	equal(t, r.hear(400, `{"detail": "unknown field"}`), noSecret+" (http://node answers 400: unknown field)")
	contains(t, errors.New(r.hear(403, `{}`)), "Options.SecretFile")
	equal(t, r.hear(200, `{}`), noSecret)
	contains(t, errors.New(r.hear(403, `{}`)), "Options.SecretFile")
	equal(t, r.hear(200, `{"secrets": ["a"]}`), "")
	equal(t, r.hear(400, `{}`), "")

	withFile := newScriptedRegistration(false)
	equal(t, withFile.hear(403, `{}`), "")
	equal(t, withFile.hear(204, ``), "")
	equal(t, withFile.sent, `{"base_url":"http://orders"}`)
}

func TestAServiceThatDoesNotRegisterNeedsASecretFile(t *testing.T) {
	db := database(t)
	options, log := logged()
	consumer := newService(concordat.SQL(db), options).Start()
	defer consumer.Stop()
	must(t, consumer.Problem(t.Context()))

	service := newService(concordat.SQL(db), options).On("orders", concordat.Work(insert)).Start()
	defer service.Stop()
	contains(t, service.Problem(t.Context()), "does not register itself, so it needs Options.SecretFile")
	eventually(t, "the start logs it", func() bool { return log.count("does not register itself") == 1 })
	equal(t, callRoute(service, routeOf("commit-one-phase"), rand.Text(), "", drawn("")), http.StatusServiceUnavailable)
	equal(t, placed(t, db), nil)
	must(t, errorOf(concordattest.New(t, service).Do("orders", order)))
}

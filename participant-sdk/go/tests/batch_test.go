package tests

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
)

type tenantKey struct{}

// postBatch sends one step, in a request to which middleware has added a tenant.
func postBatch(t *testing.T, service http.Handler) *httptest.ResponseRecorder {
	step := map[string]any{
		"path":    "/v1/branches/" + rand.Text() + "/0/commit-one-phase",
		"headers": map[string]string{},
		"body":    `{"operation": "commit-one-phase", "epoch": 1, "payload": {"order": "A-1", "quantity": 1}}`,
	}
	body, err := json.Marshal(map[string]any{"requests": []any{step}})
	must(t, err)
	ctx, response := context.WithValue(t.Context(), tenantKey{}, "acme"), httptest.NewRecorder()
	request := httptest.NewRequestWithContext(ctx, http.MethodPost, "/v1/branches/batch", strings.NewReader(string(body)))
	service.ServeHTTP(response, asCoordinator(request))
	return response
}

func TestBatchesNeedTheOptionAndRunOutsideTheirRequest(t *testing.T) {
	db, tenants := database(t), []any{}
	work := concordat.Work(func(ctx context.Context, tx *sql.Tx, order Order) error {
		tenants = append(tenants, ctx.Value(tenantKey{}))
		return insert(ctx, tx, order)
	})
	response := postBatch(t, newService(concordat.SQL(db), concordat.Options{}).On("orders", work))
	equal(t, response.Code, http.StatusNotFound)
	equal(t, response.Header().Get("Concordat-Batch"), "")

	options := concordat.Options{Batches: true, SecretFile: secretFile(t)}
	postBatch(t, newService(concordat.SQL(db), options).On("orders", work))
	equal(t, placed(t, db), []string{"A-1 1"})
	equal(t, tenants, []any{nil})
}

func TestAPanicInABatchDoesNotEndTheProcess(t *testing.T) {
	broken := concordat.Propagator{Extract: func(ctx context.Context, header http.Header) context.Context {
		if header != nil {
			panic("as the test says")
		}
		return ctx
	}}
	options := concordat.Options{Batches: true, Propagator: broken, SecretFile: secretFile(t)}
	service := newService(concordat.SQL(database(t)), options)
	var batch struct{ Answers []struct{ Status int } }
	must(t, json.Unmarshal(postBatch(t, service).Body.Bytes(), &batch))
	equal(t, batch.Answers, []struct{ Status int }{{http.StatusInternalServerError}})
}

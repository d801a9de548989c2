package tests

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
)

// The application calls Stop first, and then closes its port and drains its requests.
func TestACallerCommitsAfterStop(t *testing.T) {
	db := database(t)
	// With the database's id, a branch votes without a call of the coordinator.
	needsNode(t)
	node := concordattest.NewDevNode(t, concordattest.DevNodeOptions{Settings: map[string]string{"node.level": "6"}})
	options, _ := logged()
	options.Name, options.Coordinators = "draining", node.URL
	routes := http.NewServeMux()
	server := httptest.NewServer(routes)
	options.URL = server.URL
	service := newService(concordat.SQL(db), options)
	routes.Handle("/", service)
	service.Start()
	eventually(t, "the node knows the database", func() bool {
		response, err := http.Get(node.URL + "/v1/participants/draining")
		must(t, err)
		defer response.Body.Close()
		var participant struct{ Database string }
		return json.NewDecoder(response.Body).Decode(&participant) == nil && participant.Database != ""
	})
	service.Stop()
	server.Close()
	must(t, service.Transaction(t.Context(), defaults, place))
	equal(t, placed(t, db), []string{"A-1 1"})
	callee := service.Join(everything)(http.NotFoundHandler())
	equal(t, post(callee, "Concordat-Transaction", "late").Code, http.StatusServiceUnavailable)
}

func TestACallerReachesItsSecondDatabaseAfterStop(t *testing.T) {
	second := newJoiner(t)
	second.Stop()
	must(t, second.client.Transaction(t.Context(), defaults, func(ctx context.Context) error {
		return second.WithTx(ctx, place)
	}))
	equal(t, placed(t, second.db), []string{"A-1 1"})
}

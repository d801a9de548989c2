package tests

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
)

// The tests share one real coordinator.
var sharedNode *concordattest.DevNode

func TestMain(m *testing.M) {
	m.Run()
	if sharedNode != nil {
		sharedNode.Stop()
	}
}

// node starts the coordinator unless it runs, and returns its URL.
func node(t *testing.T) string {
	needsNode(t)
	if sharedNode == nil {
		var err error
		sharedNode, err = concordattest.StartDevNode(concordattest.DevNodeOptions{})
		must(t, err)
	}
	return sharedNode.URL
}

func TestANodeEndsWithItsTest(t *testing.T) {
	needsNode(t)
	var log func() string
	t.Run("inner", func(t *testing.T) {
		node := concordattest.NewDevNode(t, concordattest.DevNodeOptions{})
		_, err := node.Client.Status(t.Context(), "order-17")
		equal(t, errors.Is(err, concordat.ErrNotFound), true)
		log = node.Log
	})
	equal(t, strings.Contains(log(), `"stopped"`), true)
}

func awaitOK(t *testing.T, url string) {
	t.Helper()
	eventually(t, url+" answers", func() bool {
		response, err := http.Get(url)
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
}

func awaitParticipant(t *testing.T, name string) { awaitOK(t, node(t)+"/v1/participants/"+name) }

package concordattest

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
)

// Younger branches may belong to the tests of another package, which run at the same time.
const abandonedAfter = time.Minute

// Coordinator calls the participants of a service for one test.
type Coordinator struct {
	// Header has the headers that the functions see.
	Header http.Header
	// Metadata is that of each transaction.
	Metadata map[string]string
	// Role is the role of PostgreSQL under which the functions run, so that row-level security applies. It gets the
	// privilege to publish events, and keeps it.
	Role string

	t       testing.TB
	service Service
}

// New returns a coordinator for the test. The service need not be started. New fails the test if the service has a
// [concordat.Participants.Problem], except that it needs no secret file. It aborts the branches that a killed test has
// left more than a minute ago.
func New[Tx any](t testing.TB, service *concordat.Participants[Tx]) *Coordinator {
	t.Helper()
	if err := service.Problem(t.Context()); err != nil && !errors.Is(err, participant.ErrNeedsSecretFile) {
		t.Fatalf("concordattest: %v", err)
	}
	abandoned, err := service.InDoubt(t.Context(), abandonedAfter)
	for xid := range abandoned {
		if err == nil && strings.HasPrefix(xid, xidPrefix) {
			_, err = target{service: service, xid: xid}.call(t.Context(), "abort", 0, nil)
		}
	}
	if err != nil {
		t.Fatalf("concordattest: the branches of earlier tests cannot be aborted: %v", err)
	}
	return &Coordinator{Header: http.Header{}, Metadata: map[string]string{}, t: t, service: service}
}

// Prepare is like the function [Prepare]. When the test ends, it aborts the branch unless the test has ended it.
func (c *Coordinator) Prepare(participant string, payload any) (*Branch, error) {
	branch, err := c.newTarget(participant).prepare(c.t.Context(), payload)
	c.t.Cleanup(func() {
		if branch.isEnded {
			return
		}
		if err := branch.Abort(context.Background()); err != nil {
			c.t.Errorf("concordattest: the branch %s cannot be aborted: %v", branch.XID, err)
		}
	})
	return branch, err
}

// Do is like the function [Do], with the context of the test and the coordinator's fields.
func (c *Coordinator) Do(participant string, payload any) (*Step, error) {
	return c.newTarget(participant).do(c.t.Context(), payload)
}

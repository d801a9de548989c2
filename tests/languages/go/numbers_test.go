package tests

import (
	"context"
	"database/sql"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
)

func TestALongIntegerArrivesExactlyOrIsRefused(t *testing.T) {
	type payload struct {
		ID    int64
		Other map[string][]any
	}
	var seen []payload
	note := func(_ context.Context, _ *sql.Tx, one payload) error {
		seen = append(seen, one)
		return nil
	}
	service := newService(concordat.SQL(database(t)), concordat.Options{}).On("bank", concordat.Work(note))
	exact := payload{1<<53 + 1, map[string][]any{"a": {0.30000000000000004, 1e20, nil, "9007199254740993"}}}
	must(t, errorOf(concordattest.Do(t.Context(), service, "bank", exact)))
	untyped := payload{1, map[string][]any{"a": {exact.ID}}}
	contains(t, errorOf(concordattest.Do(t.Context(), service, "bank", untyped)), "would round")
	equal(t, seen, []payload{exact})
}

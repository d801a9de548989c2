package tests

import (
	"context"
	"crypto/rand"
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

func TestALongIntegerStopsNoUndoAndNoRelease(t *testing.T) {
	const id = 1<<53 + 1
	store, ended := concordat.SQL(database(t)), 0
	end := func(context.Context, *sql.Tx, any) error { ended++; return nil }
	service := newService(store, concordat.Options{}).On("bank", concordat.Step(
		func(context.Context, *sql.Tx, any) (any, error) { return id, nil },
		func(ctx context.Context, tx *sql.Tx, _, result any) error { return end(ctx, tx, result) },
	)).On("seats", concordat.Reserve(concordat.Reservation[*sql.Tx, any]{
		Reserve: end, Release: end, ReleaseWhenBegun: true,
	}))
	contains(t, errorOf(concordattest.Prepare(t.Context(), service, "seats", id)), "would round")
	equal(t, ended, 0)

	step, err := concordattest.Do(t.Context(), service, "bank", nil)
	must(t, err)
	must(t, step.Undo(t.Context()))

	earlier := newService(store, concordat.Options{})
	earlier.On("seats", concordat.Reserve(concordat.Reservation[*sql.Tx, int64]{
		Reserve: func(context.Context, *sql.Tx, int64) error { return nil },
	}))
	xid, call := rand.Text(), map[string]any{"epoch": 1, "participant": "seats", "payload": id}
	must(t, errorOf(earlier.CarryOut(t.Context(), "prepare", xid, 0, call)))
	must(t, errorOf(service.CarryOut(t.Context(), "abort", xid, 0, call)))
	equal(t, ended, 2)
}

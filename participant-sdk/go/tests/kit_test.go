package tests

import (
	"context"
	"database/sql"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
)

func TestAPreparedOrderIsInvisible(t *testing.T) {
	db := database(t)
	service := concordat.New(concordat.SQL(db), concordat.Options{}).On("orders", concordat.Work(insert))
	branch, err := concordattest.New(t, service).Prepare("orders", order)
	must(t, err)
	equal(t, placed(t, db), nil)
	must(t, branch.Commit(t.Context()))
}

func TestTheKitAbortsWhatATestLeaves(t *testing.T) {
	db := database(t)
	options, log := logged()
	hasAborted := false
	service := newService(concordat.SQL(db), options).
		On("orders", concordat.Work(func(ctx context.Context, tx *sql.Tx, order Order) error {
			branch := concordat.CurrentBranch(ctx)
			branch.AfterAbort(func(context.Context) error { panic("in a hook") })
			branch.AfterAbort(func(context.Context) error { hasAborted = true; return nil })
			return insert(ctx, tx, order)
		}))
	t.Run("leaves a branch", func(t *testing.T) {
		must(t, errorOf(concordattest.New(t, service).Prepare("orders", order)))
		equal(t, len(column(t, db, preparedGIDs)), 1)
	})
	equal(t, column(t, db, preparedGIDs), nil)
	equal(t, []any{hasAborted, log.count("panic: in a hook")}, []any{true, 1})
}

func confirm(ctx context.Context, tx *sql.Tx, order Order) error {
	return errorOf(tx.ExecContext(ctx, "UPDATE orders SET quantity = 0 WHERE id = $1", order.ID))
}

func release(ctx context.Context, tx *sql.Tx, order Order) error {
	return errorOf(tx.ExecContext(ctx, "DELETE FROM orders WHERE id = $1", order.ID))
}

func TestTheKitEndsReservations(t *testing.T) {
	db := database(t)
	service := concordat.New(concordat.SQL(db), concordat.Options{}).On("orders", concordat.Work(insert))
	service.On("seats", concordat.Reserve(concordat.Reservation[*sql.Tx, Order]{
		Reserve: insert, Confirm: confirm, Release: release, ReleaseWhenBegun: true,
	}))
	t.Run("leaves a reservation", func(t *testing.T) {
		coordinator := concordattest.New(t, service)
		branch, err := coordinator.Prepare("seats", order)
		must(t, err)
		must(t, branch.Commit(t.Context()))
		must(t, errorOf(coordinator.Prepare("seats", Order{"A-2", 1})))
		contains(t, errorOf(coordinator.Prepare("seats", "a lamp")), "invalid payload")
		equal(t, placed(t, db), []string{"A-1 0", "A-2 1"})
	})
	equal(t, placed(t, db), []string{"A-1 0"})
	equal(t, column(t, db, "SELECT xid FROM concordat_branch WHERE reserved"), nil)
}

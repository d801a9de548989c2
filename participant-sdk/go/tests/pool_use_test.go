package tests

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// prepareAndAbort returns how many warnings about the pool the function has caused, and the error of its prepare.
func prepareAndAbort[Tx any](
	t *testing.T, store concordat.Store[Tx], refuses bool, function concordat.Func[Tx],
) (warnings int, err error) {
	options, log := logged()
	options.Strict, options.RefusePoolWrites = true, refuses
	service := newService(store, options).On("orders", function)
	branch, err := concordattest.New(t, service).Prepare("orders", order)
	if err == nil {
		must(t, branch.Abort(t.Context()))
	}
	service.Stop()
	return log.count(`msg="concordat: bypass:`), err
}

func insertOnPool(ctx context.Context, db *sql.DB) error {
	return errorOf(db.ExecContext(ctx, insertOrder, order.ID, order.Quantity))
}

func TestRefusePoolWritesFailsAFunctionThatWritesThroughItsPool(t *testing.T) {
	plain, db := database(t), watchedDatabase(t)
	ignoresTheError := concordat.Work(func(ctx context.Context, _ *sql.Tx, _ Order) error {
		_ = insertOnPool(ctx, db)
		return nil
	})
	_, err := prepareAndAbort(t, concordat.SQL(db), true, ignoresTheError)
	equal(t, placed(t, plain), nil)
	contains(t, err, "bypass:")
}

func TestOtherUsesOfAPoolDoNotStopAFunction(t *testing.T) {
	db, other := watchedDatabase(t), watchedDatabase(t)
	work := func(do func(context.Context) error) concordat.Func[*sql.Tx] {
		return concordat.Work(func(ctx context.Context, _ *sql.Tx, _ Order) error { return do(ctx) })
	}
	write := func(ctx context.Context, _ *sql.Tx, _ Order) error { return insertOnPool(ctx, db) }
	for name, c := range map[string]struct {
		refuses        bool
		warnings, rows int
		function       concordat.Func[*sql.Tx]
	}{
		"Strict alone": {false, 1, 1, concordat.Work(write)},
		"a reservation with outside effects": {true, 1, 1, concordat.Reserve(
			concordat.Reservation[*sql.Tx, Order]{Reserve: write, ReleaseWhenBegun: true})},
		"another pool": {true, 1, 1, work(func(ctx context.Context) error { return insertOnPool(ctx, other) })},
		"Outside": {true, 0, 1, work(func(ctx context.Context) error {
			return insertOnPool(concordat.Outside(ctx), db)
		})},
		"a read": {true, 0, 0, work(func(ctx context.Context) error {
			return db.QueryRowContext(ctx, "SELECT count(*) FROM orders").Scan(new(int))
		})},
		"a hook with the function's context": {true, 0, 1, work(func(ctx context.Context) error {
			ctx = context.WithoutCancel(ctx)
			concordat.CurrentBranch(ctx).AfterAbort(func(context.Context) error { return insertOnPool(ctx, db) })
			return nil
		})},
	} {
		t.Run(name, func(t *testing.T) {
			plain := database(t)
			warnings, err := prepareAndAbort(t, concordat.SQL(db), c.refuses, c.function)
			must(t, err)
			equal(t, []int{warnings, len(placed(t, plain))}, []int{c.warnings, c.rows})
		})
	}
}

func TestAFunctionThatUsesThePoolOfPgxGetsAWarning(t *testing.T) {
	config, err := pgxpool.ParseConfig(databaseURL(t))
	must(t, err)
	pool, err := pgxpool.NewWithConfig(t.Context(), concordat.WatchPgx(config))
	must(t, err)
	t.Cleanup(pool.Close)
	usesTheLibrary := func(ctx context.Context, _ pgx.Tx, _ Order) error {
		branch := concordat.CurrentBranch(ctx)
		return errors.Join(branch.Publish(ctx, concordat.Event{Topic: "orders"}), branch.Fence(ctx, t.Name(), 1))
	}
	usesThePool := func(ctx context.Context, _ pgx.Tx, _ Order) error { return errorOf(pool.Exec(ctx, "SELECT 1")) }
	for expected, work := range []func(context.Context, pgx.Tx, Order) error{usesTheLibrary, usesThePool} {
		warnings, err := prepareAndAbort(t, concordat.Pgx(pool), true, concordat.Work(work))
		must(t, err)
		equal(t, warnings, expected)
	}
}

package tests

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
)

func openPgx(t *testing.T, parameters string) *pgxpool.Pool {
	config, err := pgxpool.ParseConfig(databaseURL(t) + parameters)
	must(t, err)
	pool, err := pgxpool.NewWithConfig(t.Context(), concordat.WatchPgx(config))
	must(t, err)
	t.Cleanup(pool.Close)
	return pool
}

func openGORM(t *testing.T, db *sql.DB) *gorm.DB {
	config := &gorm.Config{PrepareStmt: true, TranslateError: true}
	orm, err := gorm.Open(postgres.New(postgres.Config{Conn: db}), config)
	must(t, err)
	return orm
}

// prepare runs the function as the work of a branch. The branch is aborted when the test ends.
func prepare[Tx any](
	t *testing.T, store concordat.Store[Tx], work func(context.Context, Tx) error,
) (*concordattest.Branch, error) {
	service := newService(store, concordat.Options{}).
		On("p", concordat.Work(func(ctx context.Context, tx Tx, _ any) error { return work(ctx, tx) }))
	must(t, service.Problem(t.Context())) // shows the store that its driver allows bare transactions
	return concordattest.New(t, service).Prepare("p", nil)
}

// Clients read the reasons. Those of the database come without the row, and without the text of wrapping errors.
func TestReasons(t *testing.T) {
	db := database(t)
	must(t, errorOf(db.Exec(insertOrder, order.ID, 1)))
	options, log := logged()
	failing := func(fail func(*sql.Tx) error) concordat.Func[*sql.Tx] {
		return concordat.Work(func(_ context.Context, tx *sql.Tx, _ any) error { return fail(tx) })
	}
	coordinator := concordattest.New(t, newService(concordat.SQL(db), options).
		On("orders", concordat.Work(func(ctx context.Context, tx *sql.Tx, order Order) error {
			return fmt.Errorf("the order cannot be written: %w", insert(ctx, tx, order))
		})).
		On("commits", failing((*sql.Tx).Commit)).
		On("rolls-back", failing((*sql.Tx).Rollback)).
		On("garbles", failing(func(*sql.Tx) error { return errors.New("no\x00 \xff\nsecond line") })).
		On("panics", failing(func(*sql.Tx) error { panic("out of range") })))
	for participant, reason := range map[string]string{
		"orders":     `SQLSTATE 23505: duplicate key value violates unique constraint "orders_pkey"`,
		"commits":    "the work has ended its transaction: it must neither commit nor roll back",
		"rolls-back": "the work has ended its transaction: it must neither commit nor roll back",
		"garbles":    "no ?",
		"panics":     "panic: out of range",
		"absent":     "this service has no participant absent",
	} {
		equal(t, errorOf(coordinator.Prepare(participant, order)), concordat.Refuse(reason))
	}
	contains(t, errorOf(coordinator.Prepare("orders", "a lamp")), "invalid payload: json: cannot unmarshal string")
	equal(t, log.count("runtime/debug.Stack"), 1)
}

func TestErrorsHaveTheirKinds(t *testing.T) {
	store := concordat.SQL(database(t))
	resultOf := func(err error) error {
		err = fmt.Errorf("wrapped: %w", err)
		return errorOf(prepare(t, store, func(context.Context, *sql.Tx) error { return err }))
	}
	kinds := func(err error) [3]bool {
		return [3]bool{
			errors.Is(err, concordat.ErrRefused),
			errors.Is(err, concordat.ErrConflict),
			errors.Is(err, concordat.ErrTryLater),
		}
	}
	equal(t, kinds(resultOf(concordat.Refuse("no"))), [3]bool{true, false, false})
	equal(t, kinds(resultOf(concordat.Conflict("stale"))), [3]bool{true, true, false})
	err, later := resultOf(concordat.TryLater(time.Second)), concordat.TryLaterError{}
	equal(t, kinds(err), [3]bool{false, false, true})
	equal(t, errors.As(err, &later) && later.After == time.Second, true)
}

// By default pgx sends and reads UTF-8 in a session with the encoding of the database.
func TestAResultSurvivesTheEncodingOfTheDatabase(t *testing.T) {
	echo := func(_ context.Context, _ *sql.Tx, text string) (string, error) { return text, nil }
	for _, encoding := range []string{"LATIN1", "SQL_ASCII", "UTF8"} {
		t.Run(encoding, func(t *testing.T) {
			db := open(t, bareDatabase(t, "TEMPLATE template0 LOCALE 'C' ENCODING", encoding))
			must(t, errorOf(db.Exec(concordat.Schema())))
			service := newService(concordat.SQL(db), concordat.Options{}).On("echo", concordat.Step(echo, nil))
			defer service.Stop()
			for branch, text := range []string{`%s ? $1 '; "\`, "Zoë", "5 €"} {
				for range 2 { // the repeated call reads the stored result
					body := map[string]string{"payload": text}
					answer, err := service.CarryOut(t.Context(), "commit-one-phase", "a", branch, body)
					must(t, err)
					equal(t, member(t, answer, "result"), any(text))
				}
			}
		})
	}
}

func TestAStepWithoutAnUndoStays(t *testing.T) {
	db := database(t)
	service := newService(concordat.SQL(db), concordat.Options{}).On("orders", concordat.Work(insert))
	step, err := concordattest.New(t, service).Do("orders", order)
	must(t, err)
	equal(t, step.Undo(t.Context()), concordat.Refuse("this service has no undo orders"))
	equal(t, placed(t, db), []string{"A-1 1"})
}

// The drivers report these faults as they report a lost connection. A repetition would never end.
func TestFaultsOfTheWorkAreNoLostConnection(t *testing.T) {
	db, pool := concordat.SQL(database(t)), concordat.Pgx(openPgx(t, ""))
	const many = "SELECT generate_series(1, 10)"
	_, err := prepare(t, db, func(_ context.Context, tx *sql.Tx) error { return errorOf(tx.Query(many)) })
	contains(t, err, "rows of a query open")
	_, err = prepare(t, pool, func(ctx context.Context, tx pgx.Tx) error { return errorOf(tx.Query(ctx, many)) })
	contains(t, err, "rows of a query open")
	_, err = prepare(t, pool, func(ctx context.Context, tx pgx.Tx) error {
		tx.QueryRow(ctx, insertOrder, "unread", 1)
		return nil
	})
	contains(t, err, "rows of a query open")

	held, err := prepare(t, db, func(ctx context.Context, tx *sql.Tx) error { return insert(ctx, tx, order) })
	must(t, err)
	eventually(t, "the server has ended the session before the refusal", func() bool {
		_, err = prepare(t, db, func(ctx context.Context, tx *sql.Tx) error {
			ctx, cancel := context.WithTimeout(ctx, 50*time.Millisecond) // ends the wait for the row, and the connection
			defer cancel()
			return insert(ctx, tx, order)
		})
		return !strings.Contains(fmt.Sprint(err), "the branch is being worked on")
	})
	must(t, held.Commit(t.Context()))
	if !errors.Is(err, concordat.ErrRefused) {
		t.Error(err)
	}
}

func TestAStalePlanIsAConflict(t *testing.T) {
	db, store := database(t), concordat.Pgx(openPgx(t, "?pool_max_conns=1"))
	read := func(ctx context.Context, tx pgx.Tx) error {
		return errorOf(tx.Exec(ctx, "SELECT * FROM orders WHERE id = $1", order.ID))
	}
	branch, err := prepare(t, store, read)
	must(t, err)
	must(t, branch.Commit(t.Context()))
	must(t, errorOf(db.Exec("ALTER TABLE orders ADD COLUMN label text")))
	if _, err = prepare(t, store, read); !errors.Is(err, concordat.ErrConflict) {
		t.Error(err)
	}
}

// PostgreSQL cannot prepare a transaction that has used a temporary table.
func TestNoStatementEscapesAfterAFailedPrepare(t *testing.T) {
	db := database(t)
	for _, pool := range slices.Repeat([]*sql.DB{db, openWatched(t)}, 10) {
		running, done := make(chan struct{}), make(chan struct{})
		_, err := prepare(t, concordat.SQL(pool), func(ctx context.Context, tx *sql.Tx) error {
			must(t, errorOf(tx.Exec("CREATE TEMPORARY TABLE scratch ()")))
			go func() {
				defer close(done)
				for close(running); insert(ctx, tx, Order{rand.Text(), 1}) == nil; {
				}
			}()
			<-running
			return insert(ctx, tx, order)
		})
		<-done
		contains(t, err, "SQLSTATE 0A000")
	}
	equal(t, placed(t, db), nil)
}

func TestPgxKeepsItsSavepointsBatchesAndCopies(t *testing.T) {
	db := database(t)
	branch, err := prepare(t, concordat.Pgx(openPgx(t, "")), func(ctx context.Context, tx pgx.Tx) error {
		var count int
		batch := &pgx.Batch{}
		batch.Queue(insertOrder, "batch", 1)
		_ = pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { return errorOf(tx.Exec(ctx, insertOrder, "invalid", nil)) })
		return errors.Join(
			pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error { return errorOf(tx.Exec(ctx, insertOrder, "nested", 1)) }),
			tx.SendBatch(ctx, batch).Close(),
			tx.QueryRow(ctx, "SELECT count(*) FROM orders").Scan(&count),
			errorOf(tx.CopyFrom(ctx, pgx.Identifier{"orders"}, []string{"id", "quantity"},
				pgx.CopyFromRows([][]any{{"copy", count}}))))
	})
	must(t, err)
	equal(t, placed(t, db), nil)
	must(t, branch.Commit(t.Context()))
	equal(t, placed(t, db), []string{"batch 1", "copy 2", "nested 1"})
}

func TestGORMKeepsItsSavepointsAndSessionsInTheBranch(t *testing.T) {
	db := database(t)
	orm := openGORM(t, db)
	must(t, orm.Exec(insertOrder, "outside", 1).Error) // GORM caches the statement for the pool
	branch, err := prepare(t, concordat.GORM(orm), func(ctx context.Context, tx *gorm.DB) error {
		equal(t, concordat.CurrentBranch(tx.Statement.Context) == concordat.CurrentBranch(ctx), true)
		duplicate := tx.Transaction(func(tx *gorm.DB) error { return tx.Create(&Order{"outside", 2}).Error })
		equal(t, errors.Is(duplicate, gorm.ErrDuplicatedKey), true)
		return errors.Join(
			tx.Transaction(func(tx *gorm.DB) error { return tx.Create(&Order{"nested", 1}).Error }),
			tx.Session(&gorm.Session{PrepareStmt: true}).Exec(insertOrder, "session", 1).Error)
	})
	must(t, err)
	equal(t, placed(t, db), []string{"outside 1"})
	must(t, branch.Commit(t.Context()))
	must(t, orm.Create(&Order{"later", 1}).Error)
	equal(t, placed(t, db), []string{"later 1", "nested 1", "outside 1", "session 1"})
}

func TestGORMGivesTheWorkNoOtherConnection(t *testing.T) {
	db := database(t)
	_, err := prepare(t, concordat.GORM(openGORM(t, db)), func(_ context.Context, tx *gorm.DB) error {
		return tx.Connection(func(tx *gorm.DB) error { return tx.Create(&order).Error })
	})
	equal(t, placed(t, db), nil)
	contains(t, err, "do not call DB or Connection")
}

func TestTheRollbackOfASavepointDropsItsCommitHooks(t *testing.T) {
	checkHooksOfSavepoints(t, concordat.GORM(openGORM(t, open(t, databaseURL(t)))),
		func(tx *gorm.DB, work func(*gorm.DB) error) error { return tx.Transaction(work) })
	checkHooksOfSavepoints(t, concordat.Pgx(openPgx(t, "")),
		func(tx pgx.Tx, work func(pgx.Tx) error) error { return pgx.BeginFunc(t.Context(), tx, work) })
}

func checkHooksOfSavepoints[Tx any](t *testing.T, store concordat.Store[Tx], nest func(Tx, func(Tx) error) error) {
	var ran []string
	branch, err := prepare(t, store, func(ctx context.Context, tx Tx) error {
		register := func(name string) error {
			concordat.CurrentBranch(ctx).AfterCommit(func(context.Context) error { ran = append(ran, name); return nil })
			return nil
		}
		_ = register("before")
		_ = nest(tx, func(tx Tx) error {
			return errors.Join(register("outer"), nest(tx, func(Tx) error { return register("inner") }), sql.ErrNoRows)
		})
		return nest(tx, func(Tx) error { return register("kept") })
	})
	must(t, err)
	must(t, branch.Commit(t.Context()))
	equal(t, ran, []string{"before", "kept"})
}

// The first vote may be lost while the application's pool waits for the rows of the branch.
func TestAPreparedBranchVotesAgainWhileThePoolIsFull(t *testing.T) {
	db, pool := database(t), open(t, databaseURL(t))
	pool.SetMaxOpenConns(3)
	service := newService(concordat.SQL(pool), concordat.Options{PoolTimeout: 200 * time.Millisecond}).
		On("orders", concordat.Work(insert)).Start()
	defer service.Stop()
	body := map[string]any{"operation": "prepare", "epoch": 1, "payload": order}
	vote := func(xid string) (any, error) {
		answer, err := service.CarryOut(t.Context(), "prepare", xid, 0, body)
		if err != nil {
			return nil, err
		}
		return member(t, answer, "vote"), nil
	}
	xid := rand.Text()
	votesYes := func() bool { answer, _ := vote(xid); return answer == "yes" }
	eventually(t, "the branch is prepared", votesYes)
	hold(t, pool, 2)
	eventually(t, "the branch votes again", votesYes)
	equal(t, errors.Is(errorOf(vote(rand.Text())), concordat.ErrTryLater), true)
	must(t, errorOf(service.CarryOut(t.Context(), "commit", xid, 0, map[string]any{"epoch": 1})))
	equal(t, placed(t, db), []string{"A-1 1"})
}

// lyingStore rolls every transaction back, and reports success.
type lyingStore struct{ ownStore }

func (s lyingStore) Transaction(ctx context.Context, work func(*sql.Tx) error) error {
	_ = s.ownStore.Transaction(ctx, func(tx *sql.Tx) error { return errors.Join(work(tx), errors.New("roll back")) })
	return nil
}

func TestAStoreThatHidesErrorsCommitsNothing(t *testing.T) {
	db := database(t)
	coordinator := concordattest.New(t, newService(lyingStore{ownStore{db}}, concordat.Options{}).
		On("orders", concordat.Work(insert)).
		On("refuses", concordat.Work(func(context.Context, *sql.Tx, any) error { return concordat.Refuse("no") })))
	contains(t, errorOf(coordinator.Do("orders", order)), "500")
	equal(t, errorOf(coordinator.Do("refuses", nil)), concordat.Refuse("no"))
	equal(t, errorOf(coordinator.Prepare("refuses", nil)), concordat.Refuse("no"))
}

func TestAWatchedTransactionTakesNoStatementAfterItsEnd(t *testing.T) {
	db, store := database(t), concordat.SQL(openWatched(t))
	for _, ending := range []string{"ROLLBACK", "ROLLBACK AND CHAIN"} {
		work := func(ctx context.Context, tx *sql.Tx) error {
			prepared, err := tx.Prepare(insertOrder)
			must(t, err)
			must(t, errorOf(tx.Exec(ending)))
			_ = insert(ctx, tx, order)
			_, _ = prepared.Exec("prepared", 1)
			_ = tx.QueryRow(insertOrder+" RETURNING id", "query", 1).Scan(new(string))
			_ = tx.Commit()
			return nil
		}
		contains(t, errorOf(prepare(t, store, work)), "neither commit nor roll back")
		contains(t, newService(store, concordat.Options{}).WithTx(t.Context(), work), "neither commit nor roll back")
		equal(t, placed(t, db), nil)
	}
}

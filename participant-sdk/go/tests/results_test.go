package tests

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

var tenantSetting = map[string]string{"app.tenant": "tenant"}

func seven(context.Context, *sql.Tx, int) (int, error) { return 7, nil }

// askResult prepares a branch that asks for its result, and aborts it again.
func askResult[Tx any](t *testing.T, service *concordat.Participants[Tx], name string, more map[string]any) string {
	xid, body := rand.Text(), map[string]any{"epoch": 1, "attempt": 1, "participant": name, "wants_result": true}
	maps.Copy(body, more)
	vote, err := service.CarryOut(t.Context(), "prepare", xid, 0, body)
	must(t, err)
	must(t, errorOf(service.CarryOut(t.Context(), "abort", xid, 0, body)))
	return string(vote)
}

func includes(t *testing.T, text, part string) {
	t.Helper()
	contains(t, errors.New(text), part)
}

func TestAnOldSchemaRefusesResultsAndMetadataUntilItIsUpgraded(t *testing.T) {
	db := open(t, bareDatabase(t))
	migrations, err := filepath.Glob("../../../migrations/participant/*.up.sql")
	must(t, err)
	for _, file := range migrations[:35] {
		text, err := os.ReadFile(file)
		must(t, err)
		must(t, errorOf(db.Exec(string(text))))
	}
	service := newService(concordat.SQL(db), concordat.Options{}).WithDecisionPool(concordat.SQL(db)).
		On("orders", concordat.Step(seven, nil)).
		On("seats", concordat.ReserveWithResult(seven, concordat.Reservation[*sql.Tx, int]{}))
	withKeys := newService(concordat.SQL(db), concordat.Options{Metadata: []string{"tenant"}})
	must(t, service.Problem(t.Context()))
	contains(t, withKeys.Problem(t.Context()), "concordat schema apply")
	for _, name := range []string{"orders", "seats"} {
		includes(t, askResult(t, service, name, nil), "concordat schema apply")
	}
	must(t, withKeys.Install(t.Context()))
	must(t, withKeys.Problem(t.Context()))
	for _, name := range []string{"orders", "seats"} {
		includes(t, askResult(t, service, name, nil), `"result": 7`)
	}
}

func TestServersThePreviousSchemaKeepsNeitherResultsNorDetails(t *testing.T) {
	must(t, errorOf(openMySQL(t, mysqlDSN(t)).Exec("CREATE DATABASE previous")))
	dsn := strings.Replace(mysqlDSN(t), "/hall", "/previous", 1)
	db := openMySQL(t, dsn)
	for _, statement := range concordat.MySQLSchemaStatements() {
		if strings.Contains(statement, "_26(") {
			break
		}
		must(t, errorOf(db.Exec(statement)))
	}
	refuse := func(context.Context, *sql.Tx, int) error { return concordat.RefuseWith("no", "no_stock", "personal") }
	service := newService(concordat.SQL(db), concordat.Options{}).WithDecisionPool(concordat.SQL(openMySQL(t, dsn))).
		On("seats", concordat.Reserve(concordat.Reservation[*sql.Tx, int]{Reserve: refuse}))
	includes(t, askResult(t, service, "seats", nil), "concordat schema apply")
	includes(t, askResult(t, service, "seats", map[string]any{"wants_result": false}), `"vote": "no"`)
	equal(t, column(t, db, "SELECT COUNT(*) FROM concordat_branch WHERE context LIKE '%personal%'"), []string{"0"})
}

func TestAPreparedResultNeedsAConnectionOutsideThePool(t *testing.T) {
	db := database(t)
	options, _ := logged()
	swallow := func(ctx context.Context, tx *sql.Tx, _ int) error {
		_, _ = tx.ExecContext(ctx, "SELECT 1 / 0")
		return nil
	}
	service := newService[*sql.Tx](ownStore{db}, options).
		On("orders", concordat.Step(seven, nil)).On("careless", concordat.Work(swallow))
	includes(t, askResult(t, service, "orders", nil), "call WithDecisionPool")
	service.WithDecisionPool(ownStore{open(t, databaseURL(t))})
	includes(t, askResult(t, service, "orders", nil), `"result": 7`)
	includes(t, askResult(t, service, "careless", nil), `"vote": "no"`)
}

func TestSettingsTravelWithTheClaimOfAFirstAttempt(t *testing.T) {
	config, err := pgxpool.ParseConfig(databaseURL(t))
	must(t, err)
	pool, err := pgxpool.NewWithConfig(t.Context(), concordat.WatchPgx(config))
	must(t, err)
	defer pool.Close()
	read := func(ctx context.Context, tx pgx.Tx, _ int) (both string, err error) {
		err = tx.QueryRow(ctx, "SELECT current_setting('app.tenant') || current_setting('app.region')").Scan(&both)
		return both, err
	}
	options := concordat.Options{Settings: map[string]string{"app.tenant": "tenant", "app.region": "region"}}
	service := newService(concordat.Pgx(pool), options).On("orders", concordat.Step(read, nil))
	for range 2 { // the first transaction shows that the driver allows bare ones
		metadata := map[string]any{"tenant": "acme", "region": "-eu"}
		includes(t, askResult(t, service, "orders", map[string]any{"metadata": metadata}), `"result": "acme-eu"`)
		metadata["tenant"] = nil
		includes(t, askResult(t, service, "orders", map[string]any{"metadata": metadata}), "value for the metadata tenant")
	}
}

func TestAReservationFromBeforeTheDeclaration(t *testing.T) {
	db, ctx := database(t), t.Context()
	var seen []string
	note := func(ctx context.Context, _ *sql.Tx, _ int) error {
		seen = append(seen, concordat.CurrentBranch(ctx).Metadata("tenant"))
		return nil
	}
	seats := concordat.Reserve(concordat.Reservation[*sql.Tx, int]{Reserve: note, Confirm: note, Release: note})
	earlier := newService(concordat.SQL(db), concordat.Options{}).On("seats", seats)
	confirmed, err := concordattest.Prepare(ctx, earlier, "seats", 1)
	must(t, err)
	released, err := concordattest.Prepare(ctx, earlier, "seats", 1)
	must(t, err)

	options, log := logged()
	options.Settings = tenantSetting
	service, body := newService(concordat.SQL(db), options).On("seats", seats), map[string]any{"epoch": 1}
	equal(t, errors.Is(errorOf(service.CarryOut(ctx, "commit", confirmed.XID, 0, body)), concordat.ErrTryLater), true)
	must(t, errorOf(service.CarryOut(ctx, "abort", released.XID, 0, body)))
	body["metadata"] = map[string]string{"tenant": "acme"}
	must(t, errorOf(service.CarryOut(ctx, "commit", confirmed.XID, 0, body)))
	equal(t, seen, []string{"", "", "", "acme"})
	equal(t, log.count("released without the metadata tenant"), 1)
}

func TestAReservationWithoutAValueForASettingIsOnlyReleased(t *testing.T) {
	db, ctx, runs := database(t), t.Context(), 0
	count := func(context.Context, *sql.Tx, int) error { runs++; return nil }
	seats := concordat.Reserve(concordat.Reservation[*sql.Tx, int]{Reserve: count, Confirm: count, Release: count})
	earlier := newService(concordat.SQL(db), concordat.Options{Metadata: []string{"tenant"}}).On("seats", seats)
	reserved, err := concordattest.Prepare(ctx, earlier, "seats", 1)
	must(t, err)

	options, log := logged()
	options.Settings = tenantSetting
	service, body := newService(concordat.SQL(db), options).On("seats", seats), map[string]any{"epoch": 1}
	err = errorOf(service.CarryOut(ctx, "commit", reserved.XID, 0, body))
	equal(t, []any{errors.Is(err, concordat.ErrTryLater), runs}, []any{true, 1})
	must(t, errorOf(service.CarryOut(ctx, "abort", reserved.XID, 0, body)))
	equal(t, []int{runs, log.count("released without the metadata tenant")}, []int{2, 1})
}

func TestAServiceWithKeysIsReadyOnceItHasRegistered(t *testing.T) {
	r := newScriptedRegistration(false)
	r.MetadataKeys = []string{"tenant"}
	equal(t, r.hear(0, ""), "")
	for _, status := range []int{http.StatusBadRequest, http.StatusServiceUnavailable} {
		includes(t, r.hear(status, "{}"), "upgrade all nodes")
	}
	equal(t, r.hear(http.StatusForbidden, "{}"), "") // an operator has registered the name
	equal(t, r.hear(http.StatusOK, "{}")+r.hear(http.StatusServiceUnavailable, "{}"), "")
	includes(t, r.sent, `"metadata_keys":["tenant"]`)
}

func TestTheKitRunsUnderThePoliciesOfARole(t *testing.T) {
	db, role := database(t), "Shop "+rand.Text()
	must(t, errorOf(db.Exec(strings.ReplaceAll(`CREATE ROLE "@"; GRANT ALL ON orders TO "@";
		INSERT INTO orders VALUES ('acme', 0), ('other', 0); ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
		CREATE POLICY own_rows ON orders USING (id = current_setting('app.tenant'))`, "@", role))))
	t.Cleanup(func() { must(t, errorOf(db.Exec("DELETE FROM concordat_outbox WHERE topic = 'wallets'"))) })
	add := func(ctx context.Context, tx *sql.Tx, _ int) error {
		branch := concordat.CurrentBranch(ctx)
		event := concordat.Event{Topic: "wallets", Key: branch.Metadata("tenant"), Payload: branch.Header("X-Shop")}
		_, err := tx.ExecContext(ctx, "UPDATE orders SET quantity = quantity + 1")
		return errors.Join(err, branch.Publish(ctx, event))
	}
	service := newService(concordat.SQL(db), concordat.Options{Settings: tenantSetting}).On("orders", concordat.Work(add)).
		On("seats", concordat.Reserve(concordat.Reservation[*sql.Tx, int]{Reserve: add, Confirm: add}))
	coordinator := concordattest.New(t, service)
	contains(t, errorOf(coordinator.Do("orders", 1)), "needs a value for the metadata tenant")
	coordinator.Metadata["tenant"], coordinator.Role = "acme", role
	coordinator.Header.Set("X-Shop", "north")
	for _, name := range []string{"orders", "seats"} {
		branch, err := coordinator.Prepare(name, 1)
		must(t, err)
		must(t, branch.Commit(t.Context()))
	}
	equal(t, placed(t, db), []string{"acme 3", "other 0"})
	const events = "SELECT encode(key || payload, 'escape') FROM concordat_outbox WHERE topic = 'wallets'"
	equal(t, column(t, db, events), []string{`acme"north"`, `acme"north"`, `acme"north"`})
}

func TestASagaPassesTheCodeOnAndTakesNoAbsentResultForNull(t *testing.T) {
	refused := answer{200, `{"phase": "refused", "last_error": "full", "refusal_code": "no_stock", "details": [1]}`}
	undone, held := answer{200, `{"outcome": "aborted"}`}, answer{200, `{"phase": "prepared"}`}
	url, _ := coordinator(t, opened, refused, undone, opened, held)
	client := concordat.NewClient(url, concordat.ClientOptions{})
	hold := func(ctx context.Context, saga *concordat.Saga) error {
		return saga.HoldResult(ctx, "rooms", 1, new(any))
	}
	err := client.Saga(t.Context(), "x", concordat.TransactionOptions{}, hold)
	aborted, _ := errors.AsType[*concordat.TransactionError](err)
	equal(t, []any{aborted.Code, string(aborted.Details)}, []any{"no_stock", "[1]"})
	equal(t, errors.Is(err, concordat.Refuse("full")), true)
	contains(t, client.Saga(t.Context(), "y", concordat.TransactionOptions{}, hold), "lacks the result")
	equal(t, concordat.RefuseWith("no", "odd", hold).Error(), "no (its details cannot be sent as JSON)")
}

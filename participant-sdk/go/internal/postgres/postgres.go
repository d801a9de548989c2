// Package postgres calls the protocol's functions in PostgreSQL.
package postgres

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	switchedOffRefusal = "this service has switched prepared transactions off: use a saga or a reservation"

	// Version 0.9.0 has 35 migrations. Where PUBLIC may not call functions, a role may lack the later ones.
	readiness = "SELECT (concordat_ready($1)::jsonb || jsonb_build_object('role', current_user, " +
		"'keepsResults', concordat_revision() >= 37, 'isCurrent', " +
		"concordat_revision() >= 35 AND has_function_privilege(to_regproc('concordat_blockers')::oid, 'EXECUTE')))::text"
	inboxReadiness = "SELECT (%s() >= 35 AND %s() AND has_table_privilege(to_regclass($1), 'UPDATE') " +
		"AND has_table_privilege(to_regclass($2), 'UPDATE')) IS TRUE"
	roleAtTables = "SELECT CASE WHEN to_regclass($1) IS NOT NULL THEN current_user::text END"
)

var errNotInstalled = errors.New("the database lacks Concordat's functions, or search_path does not lead to them: " +
	participant.InstallAdvice)

// The prepared transaction does not exist, belongs to another database or role, or another replica is ending it.
var notPreparedStates = []string{"42704", "0A000", "42501", "55000"}

// Database is the database on PostgreSQL. docs/reference/contract.md describes the functions that it calls.
type Database struct {
	participant.LastCheck
	Schema      string
	Decide      adapters.QueryFunc
	Application adapters.QueryFunc // for clean-up, because decisions may have only one connection
	MaxPrepares int                // 0 if prepared transactions are switched off
	mayConsume  atomic.Bool
	catalog     keptCatalog
}

func (db *Database) Install(ctx context.Context, pool adapters.QueryFunc) error {
	return pool(ctx, nil, db.Schema)
}

func (db *Database) CheckDatabase(ctx context.Context) error {
	var found struct {
		participant.SchemaInfo
		Role      string
		IsCurrent bool
	}
	var text string
	err := db.Decide(ctx, &text, readiness, db.MaxPrepares)
	if lacksFunction(err) {
		if found.Role, err = db.role(ctx, db.Decide); err != nil {
			return err
		}
	} else if err != nil {
		return db.explain(ctx, err)
	} else if err := json.Unmarshal([]byte(text), &found); err != nil {
		return err
	}
	if !found.IsCurrent || !found.Identity {
		return db.Reject(found.Role)
	}
	if db.MaxPrepares == 0 {
		found.Refusal = switchedOffRefusal
	}
	return db.Accept(&found.SchemaInfo)
}

// lacksFunction is true if a function is missing, or the role may not call it.
func lacksFunction(err error) bool {
	state := shared.SQLState(err)
	return state == "42883" || state == "42501"
}

// role returns the current role. It fails if the database has no tables of Concordat.
func (db *Database) role(ctx context.Context, query adapters.QueryFunc) (string, error) {
	role, err := selectText(ctx, query, roleAtTables, []any{db.qualified("outcome")})
	if role == "" && err == nil {
		err = errNotInstalled
	}
	return role, err
}

// explain says why concordat_ready() has failed.
func (db *Database) explain(ctx context.Context, err error) error {
	if shared.MySQLErrorOf(err).Number != 0 {
		return errors.New("the database is MySQL, but the store does not show its driver: use concordat.MySQL(db)")
	}
	if shared.SQLState(err) == "" && !shared.IsConnectionLost(err) && adapters.Ping(ctx, db.Decide) == nil &&
		db.Decide(ctx, new(string), "SELECT current_setting('server_version')") != nil {
		return fmt.Errorf("the database is not PostgreSQL: give the store a pool for PostgreSQL or MySQL (%w)", err)
	}
	return fmt.Errorf("the database does not answer: %w", err)
}

// Refresh has nothing to read, because a correction replaces its function.
func (db *Database) Refresh(context.Context, adapters.QueryFunc) error { return nil }

func (db *Database) Identify(ctx context.Context, earlier string) (string, error) {
	return db.text(ctx, db.Decide, "identify", earlier)
}

func (db *Database) Facts(ctx context.Context) (string, error) {
	return db.text(ctx, db.Decide, "facts")
}

// qualified names a function or a table. Once their schema is known, search_path does not matter.
func (db *Database) qualified(name string) string {
	if info := db.Known(); info != nil {
		return info.Schema + ".concordat_" + name
	}
	return "concordat_" + name
}

// selecting returns the statement that calls a function with so many values.
func (db *Database) selecting(function string, values int) string {
	marks := make([]string, values)
	for i := range marks {
		marks[i] = "$" + strconv.Itoa(i+1)
	}
	return "SELECT " + db.qualified(function) + "(" + strings.Join(marks, ", ") + ")"
}

// call runs one of the functions.
func (db *Database) call(ctx context.Context, query adapters.QueryFunc, to any, function string, values ...any) error {
	return query(ctx, to, db.selecting(function, len(values)), values...)
}

// text calls a function that returns text. NULL becomes "".
func (db *Database) text(
	ctx context.Context, query adapters.QueryFunc, function string, values ...any,
) (string, error) {
	return selectText(ctx, query, db.selecting(function, len(values)), values)
}

func selectText(ctx context.Context, query adapters.QueryFunc, statement string, values []any) (string, error) {
	var text *string
	if err := query(ctx, &text, statement, values...); err != nil || text == nil {
		return "", err
	}
	return *text, nil
}

// decode calls a function that returns JSON. NULL leaves the target as it is.
func (db *Database) decode(
	ctx context.Context, query adapters.QueryFunc, to any, function string, values ...any,
) error {
	text, err := db.text(ctx, query, function, values...)
	if text == "" {
		return err
	}
	return json.Unmarshal([]byte(text), to)
}

// ProbeTransaction checks that a store keeps a transaction open, and sends several statements in one message.
func ProbeTransaction(ctx context.Context, query adapters.QueryFunc) (problem string, err error) {
	var mark string
	err = query(ctx, nil, "SELECT 1; SELECT set_config('concordat.probe', 'open', true)")
	if shared.SQLState(err) == "42601" {
		return "the store prepares texts with several statements: send them as they are, or use concordat.GORM", nil
	}
	if err == nil {
		err = query(ctx, &mark, "SELECT coalesce(current_setting('concordat.probe', true), '')")
	}
	if err == nil && mark == "" {
		return "the store works with autocommit: Transaction must begin a transaction, and Query must use it", nil
	}
	return "", err
}

func (db *Database) Enter(ctx context.Context, pool adapters.QueryFunc, c *participant.Call) (string, error) {
	record, values := db.recordOf(c)
	return selectText(ctx, pool, "SELECT "+record, values)
}

func (db *Database) EnterAll(
	ctx context.Context, pool adapters.QueryFunc, calls []*participant.Call,
) (entered []int, err error) {
	arguments := make([][]any, len(calls))
	for i, c := range calls {
		arguments[i] = entryOf(c)
	}
	err = db.decode(ctx, pool, &entered, "enter_all", shared.MustJSON(arguments))
	return entered, err
}

// endingOf sends the SQL that a function has returned. It is nil if there is none.
func endingOf(tx adapters.TxAccess, statement string) participant.WorkEnding {
	if statement == "" {
		return nil
	}
	return func(ctx context.Context) error { return tx.Query(ctx, nil, statement) }
}

func (db *Database) Vote(ctx context.Context, c *participant.Call) (string, error) {
	return db.text(ctx, db.Decide, "vote", c.XID, c.Branch, c.WithoutPayload())
}

func (db *Database) Answer(ctx context.Context, operation string, c *participant.Call) (string, error) {
	if operation == shared.Abort {
		return db.Refuse(ctx, operation, c, participant.Cause{Reason: participant.AbortReason})
	}
	return db.answerWith(ctx, operation, c, nil, participant.Cause{})
}

func (db *Database) Refuse(
	ctx context.Context, operation string, c *participant.Call, cause participant.Cause,
) (string, error) {
	return db.answerWith(ctx, operation, c, &cause.Reason, cause)
}

func (db *Database) answerWith(
	ctx context.Context, operation string, c *participant.Call, reason *string, cause participant.Cause,
) (string, error) {
	if c.Body["use"] != nil || c.WantsResult() || cause.Code != "" || cause.Details != "" {
		return db.text(ctx, db.Decide, "answer_call", operation, c.XID, c.Branch, reason, cause.State, c.WithRefusal(cause))
	}
	return db.text(ctx, db.Decide, "answer", operation, c.XID, c.Branch, reason, cause.State)
}

func (db *Database) CheckAbort(ctx context.Context, c *participant.Call) (string, error) {
	if c.Body["use"] == nil {
		return "", nil
	}
	return db.text(ctx, db.Decide, "check_abort", c.XID, c.Branch, c.WithoutPayload())
}

func (db *Database) Serve(ctx context.Context, c *participant.Call) (string, error) {
	return db.text(ctx, db.Decide, "serve", c.Operation, c.XID, c.Branch, c.WithoutPayload(), c.Capability())
}

// decision returns the statement that commits or aborts a prepared branch.
func (db *Database) decision(operation string, key participant.BranchKey) string {
	verb := "COMMIT"
	if operation == shared.Abort {
		verb = "ROLLBACK"
	}
	return fmt.Sprintf("%s PREPARED '%s:%s:%d'", verb, db.Known().Prefix, key.XID, key.Branch)
}

func (db *Database) Finish(ctx context.Context, c *participant.Call) (string, error) {
	err := db.Decide(ctx, nil, db.decision(c.Operation, c.BranchKey))
	switch {
	case err == nil && c.Operation == shared.Commit && !db.Known().Confirm:
		return participant.CommittedAnswer, nil
	case slices.Contains(notPreparedStates, shared.SQLState(err)):
		_ = db.CheckDatabase(ctx) // the prefix may have changed
	case err != nil:
		return "", err
	}
	return db.Answer(ctx, c.Operation, c)
}

func (db *Database) Blockers(ctx context.Context) (found participant.Blockers, err error) {
	if !db.IsInstalled() {
		return found, nil
	}
	found.IsExact = true
	err = db.decode(ctx, db.Decide, &found.XIDs, "blockers")
	return found, err
}

func (db *Database) InDoubt(
	ctx context.Context, olderThan time.Duration, limit int,
) (found []participant.Doubt, err error) {
	err = db.decode(ctx, db.Decide, &found, "in_doubt", participant.Milliseconds(olderThan), limit)
	return found, err
}

// Outcomes returns those of the prepared branches that have ended.
func (db *Database) Outcomes(ctx context.Context, keys []participant.BranchKey) (ended []participant.Doubt, err error) {
	err = db.decode(ctx, db.Decide, &ended, "outcomes", shared.MustJSON(keys))
	return ended, err
}

func (db *Database) Forget(ctx context.Context) (hasMore bool, err error) {
	var deleted int
	err = db.call(ctx, db.Application, &deleted, "forget")
	return deleted >= participant.ForgetBatch, err
}

func (db *Database) Propose(
	ctx context.Context, key participant.BranchKey, overdue time.Duration,
) (next participant.BallotStep, err error) {
	err = db.decode(ctx, db.Decide, &next, "propose", key.XID, key.Branch, participant.Milliseconds(overdue))
	return next, err
}

func (db *Database) Tally(
	ctx context.Context, key participant.BranchKey, ballot string, votes []participant.Vote,
) (next participant.BallotStep, err error) {
	err = db.decode(ctx, db.Decide, &next, "tally", key.XID, key.Branch, ballot, shared.MustJSON(votes))
	return next, err
}

func (db *Database) EnterReservation(
	ctx context.Context, pool adapters.QueryFunc, c *participant.Call, markBegun bool,
) (string, error) {
	return db.text(ctx, pool, "enter_reservation", c.XID, c.Branch, c.WithoutPayload(), string(c.Payload()), markBegun)
}

func (db *Database) ClaimReservation(
	ctx context.Context, tx adapters.TxAccess, operation string, c *participant.Call,
) (participant.WorkEnding, error) {
	c.Claim = participant.Claim{}
	err := db.decode(ctx, tx.Query, &c.Claim, "claim_reservation", operation, c.XID, c.Branch)
	return endingOf(tx, c.Claim.Ending), err
}

func (db *Database) LeaveReservation(
	ctx context.Context, tx adapters.QueryFunc, operation string, key participant.BranchKey, payload *string,
) error {
	return db.call(ctx, tx, new(bool), "leave_reservation", operation, key.XID, key.Branch, payload)
}

func (db *Database) ReservationsInDoubt(
	ctx context.Context, names []string, olderThan time.Duration,
) (found []participant.Doubt, err error) {
	err = db.decode(ctx, db.Decide, &found, "reservations_in_doubt",
		shared.MustJSON(names), participant.Milliseconds(olderThan))
	return found, err
}

func (db *Database) Publish(ctx context.Context, tx adapters.QueryFunc, rows []events.Event) error {
	marks := make([]string, len(rows))
	for i := range marks {
		n := 6 * i
		marks[i] = fmt.Sprintf("($%d::text::uuid, $%d, $%d, $%d, $%d::text::jsonb, $%d)", n+1, n+2, n+3, n+4, n+5, n+6)
	}
	insert := "INSERT INTO " + db.qualified("outbox") + " (event_id, topic, key, type, headers, payload) VALUES "
	return tx(ctx, new(int), insert+strings.Join(marks, ", ")+" RETURNING 1", events.Values(rows)...)
}

// LetPublish serves tests whose functions run under another role.
func (db *Database) LetPublish(ctx context.Context, role string) error {
	quoted := `"` + strings.ReplaceAll(role, `"`, `""`) + `"`
	return db.Application(ctx, nil, "GRANT INSERT ON "+db.qualified("outbox")+" TO "+quoted)
}

func (db *Database) CallInbox(ctx context.Context, tx adapters.QueryFunc, name string, values ...any) (string, error) {
	if !db.mayConsume.Load() {
		if err := db.checkInbox(ctx, tx); err != nil {
			return "", err
		}
	}
	var result sql.NullString
	err := db.call(ctx, tx, &result, name, values...)
	db.mayConsume.Store(err == nil) // a restore may have brought an older schema
	return result.String, err
}

// checkInbox reads the role first, because a missing function ends the transaction.
func (db *Database) checkInbox(ctx context.Context, tx adapters.QueryFunc) error {
	role, err := db.role(ctx, tx)
	if err != nil {
		return err
	}
	var isCurrent bool
	statement := fmt.Sprintf(inboxReadiness, db.qualified("revision"), db.qualified("may_receive"))
	err = tx(ctx, &isCurrent, statement, db.qualified("inbox_state"), db.qualified("inbox_retry"))
	if lacksFunction(err) || err == nil && !isCurrent {
		return participant.Outdated{Role: role}
	}
	return err
}

func (db *Database) IsFenceRaised(
	ctx context.Context, tx adapters.QueryFunc, lock string, token int64,
) (is bool, err error) {
	statement := "SELECT EXISTS (SELECT FROM " + db.qualified("fence") + " WHERE name = $1 AND token >= $2)"
	err = tx(ctx, &is, statement, lock, token)
	return is, err
}

// RaiseFence waits for locks as long as the work of a branch does.
func (db *Database) RaiseFence(ctx context.Context, tx adapters.QueryFunc, lock string, token int64) error {
	const limit = "SELECT set_config('lock_timeout', '5s', true) WHERE current_setting('lock_timeout') = '0'"
	if err := tx(ctx, nil, limit); err != nil {
		return err
	}
	return db.call(ctx, tx, new(string), "fence", lock, token)
}

func (db *Database) PassFence(ctx context.Context, tx adapters.QueryFunc, lock string, token int64) error {
	return db.call(ctx, tx, new(string), "fenced", lock, token)
}

// Package postgres calls the protocol's functions in PostgreSQL.
package postgres

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	currentVersion     = 2 // of the SQL functions
	switchedOffRefusal = "this service has switched prepared transactions off: use a saga or a reservation"

	readiness = "SELECT (concordat_ready($1)::jsonb || jsonb_build_object('hasBlockers', " +
		"has_function_privilege(to_regproc('concordat_blockers')::oid, 'EXECUTE')))::text"
)

// The prepared transaction does not exist, belongs to another database, or another replica is ending it.
var notPreparedStates = []string{"42704", "0A000", "55000"}

// Database is the database on PostgreSQL. docs/reference/contract.md describes the functions that it calls.
type Database struct {
	participant.LastCheck
	Schema      string
	Decide      adapters.QueryFunc
	Application adapters.QueryFunc // for clean-up, because decisions may have only one connection
	MaxPrepares int                // 0 if prepared transactions are switched off
	Log         *slog.Logger
	warnOnce    sync.Once
	mayReceive  atomic.Bool
	catalog     keptCatalog
}

func (db *Database) Install(ctx context.Context, pool adapters.QueryFunc) error {
	return pool(ctx, nil, db.Schema)
}

func (db *Database) CheckDatabase(ctx context.Context) error {
	var info participant.SchemaInfo
	var text string
	if err := db.Decide(ctx, &text, readiness, db.MaxPrepares); err != nil {
		return db.explain(ctx, err)
	}
	if err := json.Unmarshal([]byte(text), &info); err != nil {
		return err
	}
	if db.MaxPrepares == 0 {
		info.Refusal = switchedOffRefusal
	}
	db.Info.Store(&info)
	if info.Version < currentVersion {
		db.warnOnce.Do(func() {
			db.Log.Warn("concordat: the database has the functions of version 0.4.0, so a commit in the work " +
				"succeeds and no ballot starts: " + participant.InstallAdvice)
		})
	}
	if info.Problem != "" {
		return errors.New(info.Problem)
	}
	return nil
}

// explain says why concordat_ready() has failed.
func (db *Database) explain(ctx context.Context, err error) error {
	if shared.MySQLErrorOf(err).Number != 0 {
		return errors.New("the database is MySQL, but the store does not show its driver: use concordat.MySQL(db)")
	}
	state := shared.SQLState(err)
	if state == "42883" {
		return errors.New("the database lacks Concordat's functions, or search_path does not lead to them: " +
			participant.InstallAdvice)
	}
	if state == "" && !shared.IsConnectionLost(err) && adapters.Ping(ctx, db.Decide) == nil &&
		db.Decide(ctx, new(string), "SELECT current_setting('server_version')") != nil {
		return fmt.Errorf("the database is not PostgreSQL: give the store a pool for PostgreSQL or MySQL (%w)", err)
	}
	return fmt.Errorf("the database does not answer: %w", err)
}

// Refresh has nothing to read, because a correction replaces its function.
func (db *Database) Refresh(context.Context, adapters.QueryFunc) error { return nil }

func (db *Database) IsCurrent() bool {
	info := db.Info.Load()
	return info != nil && info.Version >= currentVersion
}

func (db *Database) Identify(ctx context.Context, earlier string) (string, error) {
	return db.text(ctx, db.Decide, "identify", earlier)
}

func (db *Database) Facts(ctx context.Context) (string, error) {
	return db.text(ctx, db.Decide, "facts")
}

// heeds is true if the call has the member, and the database has the functions for it.
func (db *Database) heeds(c *participant.Call, member string) bool {
	return c.Body[member] != nil && db.Known().Identity
}

// qualified names a function or a table. Once their schema is known, search_path does not matter.
func (db *Database) qualified(name string) string {
	if info := db.Info.Load(); info != nil {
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
	return db.text(ctx, pool, "enter", entryOf(c)...)
}

func (db *Database) EnterAll(
	ctx context.Context, pool adapters.QueryFunc, calls []*participant.Call,
) (entered []int, err error) {
	if !db.IsCurrent() {
		return nil, nil
	}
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
	return db.answerWith(ctx, operation, c, nil, "")
}

func (db *Database) Refuse(
	ctx context.Context, operation string, c *participant.Call, cause participant.Cause,
) (string, error) {
	return db.answerWith(ctx, operation, c, &cause.Reason, cause.State)
}

func (db *Database) answerWith(
	ctx context.Context, operation string, c *participant.Call, reason *string, state string,
) (string, error) {
	if db.heeds(c, "use") {
		return db.text(ctx, db.Decide, "answer_call", operation, c.XID, c.Branch, reason, state, c.WithoutPayload())
	}
	return db.text(ctx, db.Decide, "answer", operation, c.XID, c.Branch, reason, state)
}

func (db *Database) CheckAbort(ctx context.Context, c *participant.Call) (string, error) {
	if !db.heeds(c, "use") {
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
		return participant.CommittedAnswer(nil), nil
	case slices.Contains(notPreparedStates, shared.SQLState(err)):
		_ = db.CheckDatabase(ctx) // the prefix may have changed
	case err != nil:
		return "", err
	}
	return db.Answer(ctx, c.Operation, c)
}

func (db *Database) Blockers(ctx context.Context) (found participant.Blockers, err error) {
	if info := db.Known(); info == nil || !info.HasBlockers {
		return found, nil
	}
	found.IsExact = true
	if err = db.decode(ctx, db.Decide, &found.XIDs, "blockers"); shared.SQLState(err) == "42883" {
		_ = db.CheckDatabase(ctx) // a restore has brought an older schema
	}
	return found, err
}

func (db *Database) InDoubt(
	ctx context.Context, olderThan time.Duration, limit int,
) (found []participant.Doubt, err error) {
	err = db.decode(ctx, db.Decide, &found, "in_doubt", participant.Milliseconds(olderThan), limit)
	return found, err
}

// Outcomes returns those of the prepared branches that have ended. With the functions of 0.4.0 their outcome is "".
func (db *Database) Outcomes(ctx context.Context, keys []participant.BranchKey) (ended []participant.Doubt, err error) {
	if db.IsCurrent() {
		err = db.decode(ctx, db.Decide, &ended, "outcomes", shared.MustJSON(keys))
		return ended, err
	}
	prepared, err := db.InDoubt(ctx, 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if !slices.ContainsFunc(prepared, func(one participant.Doubt) bool { return one.BranchKey == key }) {
			ended = append(ended, participant.Doubt{BranchKey: key})
		}
	}
	return ended, nil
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
) (participant.WorkEnding, string, error) {
	var claim struct{ Ending, Payload string }
	err := db.decode(ctx, tx.Query, &claim, "claim_reservation", operation, c.XID, c.Branch)
	return endingOf(tx, claim.Ending), claim.Payload, err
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

func (db *Database) Publish(ctx context.Context, tx adapters.QueryFunc, event events.Event) error {
	insert := "INSERT INTO " + db.qualified("outbox") + " (event_id, topic, key, type, headers, payload) " +
		"VALUES ($1::text::uuid, $2, $3, $4, $5::text::jsonb, $6) RETURNING 1"
	return tx(ctx, new(int), insert, event.Values()...)
}

func (db *Database) Receive(
	ctx context.Context, tx adapters.QueryFunc, consumer string, r events.Record,
) (events.Verdict, error) {
	if mayReceive := db.mayReceive.Load(); !mayReceive {
		err := tx(ctx, &mayReceive, "SELECT to_regproc($1) IS NOT NULL", db.qualified("receive"))
		if err == nil && mayReceive {
			err = db.call(ctx, tx, &mayReceive, "may_receive")
		}
		if err != nil || !mayReceive {
			return events.Outdated, err
		}
	}
	verdict, err := db.CallInbox(ctx, tx, "receive", r.ReceiveArguments(consumer)...)
	db.mayReceive.Store(err == nil) // a restore may have brought an older schema
	return events.Verdict(verdict), err
}

func (db *Database) CallInbox(ctx context.Context, tx adapters.QueryFunc, name string, values ...any) (string, error) {
	var result sql.NullString
	err := db.call(ctx, tx, &result, name, values...)
	return result.String, err
}

func (db *Database) Seen(
	ctx context.Context, tx adapters.QueryFunc, consumer string, r events.Record,
) (seen bool, err error) {
	err = db.call(ctx, tx, &seen, "seen", consumer, r.Topic, r.Partition, r.Offset, r.TimeMS(),
		shared.NilIfEmpty(r.ID()), shared.NilIfEmpty(r.Headers["ce_source"]), r.CreatedMS())
	return seen, err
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

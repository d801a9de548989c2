package concordat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	currentVersion     = 2 // of the SQL functions
	switchedOffRefusal = "this service has switched prepared transactions off: use a saga or a reservation"
)

// The prepared transaction does not exist, belongs to another database, or another replica is ending it.
var notPreparedStates = []string{"42704", "0A000", "55000"}

var errCannotJoin = errors.New("joined transactions need the SQL functions of version 0.5.0: " + installAdvice)

// postgres is the database on PostgreSQL. docs/reference/contract.md describes the functions that it calls.
type postgres struct {
	lastCheck
	decide      queryFunc
	maxPrepares int // 0 if prepared transactions are switched off
	log         *slog.Logger
	warnOnce    sync.Once
}

func (db *postgres) install(ctx context.Context, pool queryFunc) error { return pool(ctx, nil, schema) }

func (db *postgres) checkDatabase(ctx context.Context) error {
	var info schemaInfo
	var text string
	if err := db.decide(ctx, &text, "SELECT concordat_ready($1)", db.maxPrepares); err != nil {
		return db.explain(ctx, err)
	}
	if err := json.Unmarshal([]byte(text), &info); err != nil {
		return err
	}
	if db.maxPrepares == 0 {
		info.Refusal = switchedOffRefusal
	}
	db.info.Store(&info)
	if info.Version < currentVersion {
		db.warnOnce.Do(func() {
			db.log.Warn("concordat: the database has the functions of version 0.4.0, so a commit in the work " +
				"succeeds and no ballot starts: " + installAdvice)
		})
	}
	if info.Problem != "" {
		return errors.New(info.Problem)
	}
	return nil
}

// explain says why concordat_ready() has failed.
func (db *postgres) explain(ctx context.Context, err error) error {
	if mysqlErrorOf(err).number != 0 {
		return errors.New("the database is MySQL, but the store does not show its driver: use concordat.MySQL(db)")
	}
	state := sqlstate(err)
	if state == "42883" {
		return errors.New("the database lacks Concordat's functions, or search_path does not lead to them: " +
			installAdvice)
	}
	if state == "" && !isConnectionLost(err) && ping(ctx, db.decide) == nil &&
		db.decide(ctx, new(string), "SELECT current_setting('server_version')") != nil {
		return fmt.Errorf("the database is not PostgreSQL: give the store a pool for PostgreSQL or MySQL (%w)", err)
	}
	return fmt.Errorf("the database does not answer: %w", err)
}

func (db *postgres) isCurrent() bool {
	info := db.info.Load()
	return info != nil && info.Version >= currentVersion
}

// qualified names a function or a table. Once their schema is known, search_path does not matter.
func (db *postgres) qualified(name string) string {
	if info := db.info.Load(); info != nil {
		return info.Schema + ".concordat_" + name
	}
	return "concordat_" + name
}

// call runs one of the functions.
func (db *postgres) call(ctx context.Context, query queryFunc, to any, function string, values ...any) error {
	marks := make([]string, len(values))
	for i := range values {
		marks[i] = fmt.Sprintf("$%d", i+1)
	}
	return query(ctx, to, fmt.Sprintf("SELECT %s(%s)", db.qualified(function), strings.Join(marks, ", ")), values...)
}

// text calls a function that returns text. NULL becomes "".
func (db *postgres) text(ctx context.Context, query queryFunc, function string, values ...any) (string, error) {
	var text *string
	if err := db.call(ctx, query, &text, function, values...); err != nil || text == nil {
		return "", err
	}
	return *text, nil
}

// decode calls a function that returns JSON. NULL leaves the target as it is.
func (db *postgres) decode(ctx context.Context, query queryFunc, to any, function string, values ...any) error {
	text, err := db.text(ctx, query, function, values...)
	if text == "" {
		return err
	}
	return json.Unmarshal([]byte(text), to)
}

// probeTransaction checks that a store keeps a transaction open, and sends several statements in one message.
func probeTransaction(ctx context.Context, query queryFunc) (problem string, err error) {
	var mark string
	err = query(ctx, nil, "SELECT 1; SELECT set_config('concordat.probe', 'open', true)")
	if sqlstate(err) == "42601" {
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

func (db *postgres) enter(ctx context.Context, pool queryFunc, c *call) (string, error) {
	return db.text(ctx, pool, "enter", c.XID, c.Branch, c.withoutPayload(), string(c.payload()), c.workDigest())
}

func (db *postgres) enterAll(ctx context.Context, pool queryFunc, calls []*call) (entered []int, err error) {
	if !db.isCurrent() {
		return nil, nil
	}
	arguments := make([][]any, len(calls))
	for i, c := range calls {
		arguments[i] = []any{c.XID, c.Branch, c.withoutPayload(), string(c.payload()), c.workDigest()}
	}
	err = db.decode(ctx, pool, &entered, "enter_all", mustJSON(arguments))
	return entered, err
}

// endingOf sends the SQL that a function has returned. It is nil if there is none.
func endingOf(tx txAccess, statement string) workEnding {
	if statement == "" {
		return nil
	}
	return func(ctx context.Context) error { return tx.query(ctx, nil, statement) }
}

func (db *postgres) claim(ctx context.Context, tx txAccess, c *call) (workEnding, error) {
	ending, err := db.text(ctx, tx.query, "claim", c.XID, c.Branch, c.operation == commitOnePhase)
	if ending == "" || c.operation != commitOnePhase {
		return endingOf(tx, ending), err
	}
	c.ending = ending
	return func(context.Context) error { return nil }, err
}

// leave shares its message with the ending, so it can have no parameters.
func (db *postgres) leave(ctx context.Context, tx queryFunc, c *call, undoes *int, result *string) error {
	step, text := "NULL", "NULL"
	if undoes != nil {
		step = strconv.Itoa(*undoes)
	}
	if result != nil {
		// The server converts the bytes as it would a parameter. pgx does not set client_encoding to UTF8.
		const converted = "pg_catalog.convert_from(pg_catalog.decode('%x', 'hex'), pg_catalog.pg_client_encoding())"
		text = fmt.Sprintf(converted, *result)
	}
	leave := fmt.Sprintf("SELECT %s('%s', %d, %s, %s)", db.qualified("leave"), c.XID, c.Branch, step, text)
	return tx(ctx, nil, c.ending+"; "+leave)
}

func (db *postgres) join(ctx context.Context, tx txAccess, xid, participant, access string) (workEnding, error) {
	ending, err := db.text(ctx, tx.query, "join", xid, participant, access)
	if sqlstate(err) == "42883" {
		return nil, errCannotJoin
	}
	return endingOf(tx, ending), err
}

func (db *postgres) hasWritten(ctx context.Context, tx queryFunc, xid string) (hasWritten bool, err error) {
	err = db.call(ctx, tx, &hasWritten, "has_written", xid)
	return hasWritten, err
}

func (db *postgres) claimJoined(ctx context.Context, tx txAccess, key branchKey) (workEnding, error) {
	ending, err := db.text(ctx, tx.query, "claim_joined", key.XID, key.Branch)
	return endingOf(tx, ending), err
}

func (db *postgres) vote(ctx context.Context, c *call) (string, error) {
	return db.text(ctx, db.decide, "vote", c.XID, c.Branch, c.withoutPayload())
}

func (db *postgres) answer(ctx context.Context, operation string, c *call) (string, error) {
	if operation == abort {
		return db.refuse(ctx, operation, c, Refuse(abortReason))
	}
	return db.text(ctx, db.decide, "answer", operation, c.XID, c.Branch)
}

func (db *postgres) refuse(ctx context.Context, operation string, c *call, cause error) (string, error) {
	reason, state := reasonOf(cause)
	return db.text(ctx, db.decide, "answer", operation, c.XID, c.Branch, reason, state)
}

func (db *postgres) serve(ctx context.Context, c *call) (string, error) {
	return db.text(ctx, db.decide, "serve", c.operation, c.XID, c.Branch, c.withoutPayload(), c.capability())
}

func (db *postgres) finish(ctx context.Context, c *call) (string, error) {
	info, verb := db.known(), "COMMIT"
	if c.operation == abort {
		verb = "ROLLBACK"
	}
	err := db.decide(ctx, nil, fmt.Sprintf("%s PREPARED '%s:%s:%d'", verb, info.Prefix, c.XID, c.Branch))
	switch {
	case err == nil && c.operation == commit && !info.Confirm:
		return committedAnswer(nil), nil
	case slices.Contains(notPreparedStates, sqlstate(err)):
		_ = db.checkDatabase(ctx) // the prefix may have changed
	case err != nil:
		return "", err
	}
	return db.answer(ctx, c.operation, c)
}

func (db *postgres) inDoubt(ctx context.Context, olderThan time.Duration, limit int) (found []doubt, err error) {
	err = db.decode(ctx, db.decide, &found, "in_doubt", milliseconds(olderThan), limit)
	return found, err
}

// outcomes returns those of the prepared branches that have ended. With the functions of 0.4.0 their outcome is "".
func (db *postgres) outcomes(ctx context.Context, keys []branchKey) (ended []doubt, err error) {
	if db.isCurrent() {
		err = db.decode(ctx, db.decide, &ended, "outcomes", mustJSON(keys))
		return ended, err
	}
	prepared, err := db.inDoubt(ctx, 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if !slices.ContainsFunc(prepared, func(one doubt) bool { return one.branchKey == key }) {
			ended = append(ended, doubt{branchKey: key})
		}
	}
	return ended, nil
}

func (db *postgres) forget(ctx context.Context) (hasMore bool, err error) {
	var deleted int
	err = db.call(ctx, db.decide, &deleted, "forget")
	return deleted >= forgetBatch, err
}

func (db *postgres) propose(ctx context.Context, key branchKey, overdue time.Duration) (next ballotStep, err error) {
	err = db.decode(ctx, db.decide, &next, "propose", key.XID, key.Branch, milliseconds(overdue))
	return next, err
}

func (db *postgres) tally(
	ctx context.Context, key branchKey, ballot string, votes []vote,
) (next ballotStep, err error) {
	err = db.decode(ctx, db.decide, &next, "tally", key.XID, key.Branch, ballot, mustJSON(votes))
	return next, err
}

func (db *postgres) enterReservation(ctx context.Context, pool queryFunc, c *call, markBegun bool) (string, error) {
	return db.text(ctx, pool, "enter_reservation", c.XID, c.Branch, c.withoutPayload(), string(c.payload()), markBegun)
}

func (db *postgres) claimReservation(
	ctx context.Context, tx txAccess, operation string, c *call,
) (workEnding, string, error) {
	var claim struct{ Ending, Payload string }
	err := db.decode(ctx, tx.query, &claim, "claim_reservation", operation, c.XID, c.Branch)
	return endingOf(tx, claim.Ending), claim.Payload, err
}

func (db *postgres) leaveReservation(
	ctx context.Context, tx queryFunc, operation string, key branchKey, payload *string,
) error {
	return db.call(ctx, tx, new(bool), "leave_reservation", operation, key.XID, key.Branch, payload)
}

func (db *postgres) reservationsInDoubt(
	ctx context.Context, names []string, olderThan time.Duration,
) (found []doubt, err error) {
	err = db.decode(ctx, db.decide, &found, "reservations_in_doubt", mustJSON(names), milliseconds(olderThan))
	return found, err
}

func (db *postgres) publish(ctx context.Context, tx queryFunc, event Event, payload string) error {
	return db.call(ctx, tx, new(any), "publish",
		event.Topic, payload, nilIfEmpty(event.Key), event.Type, event.headers())
}

func (db *postgres) seen(ctx context.Context, tx queryFunc, consumer string, r Record) (seen bool, err error) {
	err = db.call(ctx, tx, &seen, "seen", consumer, r.Topic, r.Partition, r.Offset, r.timeMS(),
		nilIfEmpty(r.id()), nilIfEmpty(r.Headers["ce_source"]), r.createdMS())
	return seen, err
}

func (db *postgres) isFenceRaised(ctx context.Context, tx queryFunc, lock string, token int64) (is bool, err error) {
	statement := "SELECT EXISTS (SELECT FROM " + db.qualified("fence") + " WHERE name = $1 AND token >= $2)"
	err = tx(ctx, &is, statement, lock, token)
	return is, err
}

// raiseFence waits for locks as long as the work of a branch does.
func (db *postgres) raiseFence(ctx context.Context, tx queryFunc, lock string, token int64) error {
	const limit = "SELECT set_config('lock_timeout', '5s', true) WHERE current_setting('lock_timeout') = '0'"
	if err := tx(ctx, nil, limit); err != nil {
		return err
	}
	return db.call(ctx, tx, new(string), "fence", lock, token)
}

func (db *postgres) passFence(ctx context.Context, tx queryFunc, lock string, token int64) error {
	return db.call(ctx, tx, new(string), "fenced", lock, token)
}

// milliseconds returns a value that fits PostgreSQL's integer.
func milliseconds(duration time.Duration) int64 { return min(duration.Milliseconds(), math.MaxInt32) }

package concordat

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"sync"
	"time"
)

const (
	keepDays          = 30
	maxEventKeyBytes  = 4096
	maxEventTypeBytes = 255
)

var validTopic = regexp.MustCompile(`^[A-Za-z0-9._-]{1,249}$`)

// mysql is the database on MySQL and MariaDB. docs/reference/contract.md describes the procedures that it calls.
type mysql struct {
	lastCheck
	decisions *mysqlDecisions
	options   Options
	warnOnce  sync.Once
}

// enter records nothing. A full pool may be waiting for the rows of this very branch, whose first vote was lost.
func (db *mysql) enter(ctx context.Context, _ queryFunc, c *call) (string, error) {
	if !db.known().XA || !db.decisions.application.isFull() {
		return "", nil
	}
	answer, err := db.vote(ctx, c)
	if summarize(answer).Status == http.StatusServiceUnavailable {
		return "", nil
	}
	return answer, err
}

// enterAll has nothing to record, because the claim does that.
func (db *mysql) enterAll(context.Context, queryFunc, []*call) ([]int, error) { return nil, nil }

// begin readies the store's transaction for a branch. It returns false if another delivery of the call has the branch.
func (db *mysql) begin(ctx context.Context, tx *mysqlTransaction, key branchKey, mustPrepare bool) (bool, error) {
	var err error
	switch info := db.known(); {
	case info.XA:
		err = tx.begin(ctx, "ROLLBACK", fmt.Sprintf("XA START '%s','%s:%d',1", key.XID, info.Tag, key.Branch))
	case mustPrepare:
		err = Refuse(info.Refusal)
	default:
		err = tx.suspendAutocommit(ctx)
	}
	if mysqlErrorOf(err).number == mysqlDuplicateXID {
		return false, nil
	}
	return err == nil, err
}

func (db *mysql) claim(ctx context.Context, tx txAccess, c *call) (workEnding, error) {
	if hasBegun, err := db.begin(ctx, tx.mysql, c.branchKey, c.operation == prepare); !hasBegun {
		return nil, err
	}
	claim, err := callProcedure(ctx, tx.query, "claim_1",
		c.operation, c.XID, c.Branch, c.withoutPayload(), c.workDigest())
	switch {
	case claim == "":
		return nil, err
	case c.operation == prepare:
		return tx.mysql.prepare, nil
	}
	return tx.mysql.check, nil
}

func (db *mysql) leave(ctx context.Context, tx queryFunc, c *call, undoes *int, result *string) error {
	_, err := callProcedure(ctx, tx, "leave_1", c.XID, c.Branch, undoes, result)
	return err
}

func (db *mysql) enterReservation(ctx context.Context, pool queryFunc, c *call, markBegun bool) (string, error) {
	if !markBegun {
		return "", nil
	}
	entry, err := callProcedure(ctx, pool, "enter_reservation_1",
		c.XID, c.Branch, c.withoutPayload(), c.workDigest(), string(c.payload()))
	if entry != "" || err != nil {
		return "", err
	}
	return db.vote(ctx, c)
}

func (db *mysql) claimReservation(
	ctx context.Context, tx txAccess, operation string, c *call,
) (workEnding, string, error) {
	if hasBegun, err := db.begin(ctx, tx.mysql, c.branchKey, false); !hasBegun {
		return nil, "", err
	}
	claim, err := decoded[*struct{ Payload string }](callProcedure(ctx, tx.query, "claim_reservation_1",
		operation, c.XID, c.Branch, c.withoutPayload(), c.workDigest(), string(c.payload())))
	if claim == nil {
		return nil, "", err
	}
	return tx.mysql.check, claim.Payload, err
}

func (db *mysql) leaveReservation(ctx context.Context, tx queryFunc, operation string, key branchKey, _ *string) error {
	_, err := callProcedure(ctx, tx, "leave_reservation_1", operation, key.XID, key.Branch)
	return err
}

func (db *mysql) join(ctx context.Context, tx txAccess, xid, participant, access string) (workEnding, error) {
	type joinedPart struct {
		Part  string
		Begin []string
	}
	if err := tx.query(ctx, nil, "ROLLBACK"); err != nil {
		return nil, err
	}
	part, err := decoded[*joinedPart](callProcedure(ctx, tx.query, "join_1", xid, participant, access))
	if part == nil || err != nil {
		return nil, err
	}
	tx.mysql.part = part.Part
	if err = tx.mysql.begin(ctx, part.Begin...); mysqlErrorOf(err).number == mysqlDuplicateKey {
		return nil, nil
	}
	return tx.mysql.check, err
}

func (db *mysql) claimJoined(ctx context.Context, tx txAccess, key branchKey) (workEnding, error) {
	if claim, err := callProcedure(ctx, tx.query, "claim_joined_1", key.XID, key.Branch, tx.mysql.part); claim == "" {
		return nil, err
	}
	return tx.mysql.prepare, nil
}

func (db *mysql) answerWith(ctx context.Context, operation string, c *call, reason, number any) (string, error) {
	return db.decisions.call(ctx, "answer_1",
		operation, c.XID, c.Branch, c.withoutPayload(), c.workDigest(), reason, number, nil)
}

func (db *mysql) answer(ctx context.Context, operation string, c *call) (string, error) {
	return db.answerWith(ctx, operation, c, nil, nil)
}

func (db *mysql) refuse(ctx context.Context, operation string, c *call, cause error) (string, error) {
	if server := mysqlErrorOf(cause); server.number != 0 && !isDeliberate(cause) {
		return db.answerWith(ctx, operation, c, firstLine(server.message), int(server.number))
	}
	reason, _ := reasonOf(cause)
	return db.answerWith(ctx, operation, c, reason, nil)
}

func (db *mysql) vote(ctx context.Context, c *call) (string, error) {
	return db.answer(ctx, prepare, c)
}

func (db *mysql) finish(ctx context.Context, c *call) (string, error) {
	return db.answer(ctx, c.operation, c)
}

func (db *mysql) serve(ctx context.Context, c *call) (string, error) {
	if c.hasInvalidBallot() {
		return "", httpError{Status: http.StatusBadRequest, Reason: "the ballot or its value is missing or invalid"}
	}
	return db.decisions.call(ctx, "serve_1", c.operation, c.XID, c.Branch, c.withoutPayload(), c.capability(), nil)
}

// inDoubt leaves the limit to the procedure.
func (db *mysql) inDoubt(ctx context.Context, olderThan time.Duration, _ int) ([]doubt, error) {
	if info := db.known(); info != nil && !info.XA && info.Problem == info.Refusal {
		_ = db.checkDatabase(ctx) // an operator may have made XA possible
	}
	if info, err := schemaInfoOf(ctx, db); err != nil || !info.XA {
		return nil, err
	}
	return decoded[[]doubt](db.decisions.call(ctx, "in_doubt_1", milliseconds(olderThan), nil))
}

func (db *mysql) reservationsInDoubt(ctx context.Context, names []string, olderThan time.Duration) ([]doubt, error) {
	return decoded[[]doubt](db.decisions.call(ctx, "reservations_in_doubt_1", mustJSON(names), milliseconds(olderThan)))
}

func (db *mysql) outcomes(ctx context.Context, keys []branchKey) ([]doubt, error) {
	return decoded[[]doubt](db.decisions.call(ctx, "outcomes_1", mustJSON(keys)))
}

func (db *mysql) forget(ctx context.Context) (hasMore bool, err error) {
	deleted, err := decoded[int](db.decisions.call(ctx, "forget_1", keepDays))
	return deleted >= forgetBatch, err
}

func (db *mysql) propose(ctx context.Context, key branchKey, overdue time.Duration) (ballotStep, error) {
	return decoded[ballotStep](db.decisions.call(ctx, "propose_1", key.XID, key.Branch, milliseconds(overdue), nil))
}

func (db *mysql) tally(ctx context.Context, key branchKey, ballot string, votes []vote) (ballotStep, error) {
	return decoded[ballotStep](db.decisions.call(ctx, "tally_1", key.XID, key.Branch, ballot, mustJSON(votes), nil))
}

// publish checks the lengths, because a session without a strict sql_mode would shorten the values.
func (db *mysql) publish(ctx context.Context, tx queryFunc, event Event, payload string) error {
	if !validTopic.MatchString(event.Topic) {
		return errors.New("concordat: the topic is invalid: use up to 249 letters, digits, '.', '_' and '-'")
	}
	if len(event.Key) > maxEventKeyBytes || len(event.Type) > maxEventTypeBytes {
		return fmt.Errorf("concordat: the key of an event may have %d bytes, and its type %d",
			maxEventKeyBytes, maxEventTypeBytes)
	}
	const insert = "INSERT INTO concordat_outbox (event_id, topic, event_key, type, headers, payload) " +
		"VALUES (?, ?, ?, ?, ?, ?)"
	return tx(ctx, nil, insert, randomUUID(), event.Topic, nilIfEmpty(event.Key), event.Type, event.headers(), payload)
}

// randomUUID returns a UUID of version 4.
func randomUUID() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

func (db *mysql) seen(ctx context.Context, tx queryFunc, consumer string, r Record) (bool, error) {
	seen, err := callProcedure(ctx, tx, "seen_1", consumer, r.Topic, r.Partition, r.Offset, r.timeMS(),
		nilIfEmpty(r.id()), nilIfEmpty(r.Headers["ce_source"]), r.createdMS(), nil)
	return seen == "1", err
}

// isFenceRaised does not read: that would fix the work's snapshot before the former holder has committed.
func (db *mysql) isFenceRaised(context.Context, queryFunc, string, int64) (bool, error) {
	return false, nil
}

// raiseFence ends the store's transaction first, because the procedure has its own.
func (db *mysql) raiseFence(ctx context.Context, tx queryFunc, lock string, token int64) error {
	err := tx(ctx, nil, "ROLLBACK")
	if err == nil {
		_, err = callProcedure(ctx, tx, "fence_1", lock, token)
	}
	return err
}

func (db *mysql) passFence(ctx context.Context, tx queryFunc, lock string, token int64) error {
	_, err := callProcedure(ctx, tx, "fenced_1", lock, token)
	return err
}

// Package mysql calls the protocol's procedures in MySQL and MariaDB.
package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const keepDays = 30

// Database is the database on MySQL and MariaDB. docs/reference/contract.md describes the procedures that it calls.
type Database struct {
	participant.LastCheck
	Decisions     *Decisions
	Statements    func() []string // of the schema
	MaxPrepares   int             // 0 if prepared transactions are switched off
	IgnoredTables []string
	Log           *slog.Logger
	warnOnce      sync.Once
	mayConsume    atomic.Bool
}

func (db *Database) call(ctx context.Context, query adapters.QueryFunc, name string, values ...any) (string, error) {
	return db.Decisions.procedures.Call(ctx, query, name, values...)
}

// Enter records nothing. A full pool may be waiting for the rows of this very branch, whose first vote was lost.
func (db *Database) Enter(ctx context.Context, _ adapters.QueryFunc, c *participant.Call) (string, error) {
	if !db.Known().XA || !adapters.IsFull(db.Decisions.application.DB) {
		return "", nil
	}
	answer, err := db.Vote(ctx, c)
	if participant.Summarize(answer).Status == http.StatusServiceUnavailable {
		return "", nil
	}
	return answer, err
}

// EnterAll has nothing to record, because the claim does that.
func (db *Database) EnterAll(context.Context, adapters.QueryFunc, []*participant.Call) ([]int, error) {
	return nil, nil
}

func (db *Database) TakesBare() bool { return db.Known().XA }

func (db *Database) xaID(key participant.BranchKey) string {
	return fmt.Sprintf("'%s','%s:%d',1", key.XID, db.Known().Tag, key.Branch)
}

// begin readies the store's transaction for a branch. It returns false if another delivery of the call has the branch.
func (db *Database) begin(
	ctx context.Context, tx *adapters.MySQLTransaction, key participant.BranchKey, mustPrepare bool,
) (bool, error) {
	var err error
	switch info := db.Known(); {
	case info.XA:
		err = tx.StartXA(ctx, db.xaID(key))
	case mustPrepare:
		err = tx.Guard.Refuse(info.Refusal)
	default:
		err = tx.SuspendAutocommit(ctx)
	}
	if shared.MySQLErrorOf(err).Number == shared.MySQLDuplicateXID {
		return false, nil
	}
	return err == nil, err
}

func (db *Database) Claim(
	ctx context.Context, tx adapters.TxAccess, c *participant.Call,
) (participant.WorkEnding, error) {
	if hasBegun, err := db.begin(ctx, tx.MySQL, c.BranchKey, c.Operation == shared.Prepare); !hasBegun {
		return nil, err
	}
	claim, err := db.call(ctx, withLiterals(tx.Query), "claim",
		c.Operation, c.XID, c.Branch, c.WithoutPayload(), c.WorkDigest())
	c.Claim, err = decoded[participant.Claim](claim, err)
	switch {
	case claim == "" || err != nil:
		return nil, err
	case c.Operation == shared.Prepare:
		return tx.MySQL.Prepare, nil
	}
	return tx.MySQL.Check, nil
}

func (db *Database) Leave(
	ctx context.Context, tx adapters.TxAccess, c *participant.Call, undoes *int, result *string,
) error {
	_, err := db.call(ctx, tx.Query, "leave", c.XID, c.Branch, undoes, result)
	return err
}

func (db *Database) EnterReservation(
	ctx context.Context, pool adapters.QueryFunc, c *participant.Call, markBegun bool,
) (string, error) {
	if !markBegun {
		return "", nil
	}
	entry, err := db.call(ctx, pool, "enter_reservation",
		c.XID, c.Branch, c.WithoutPayload(), c.WorkDigest(), string(c.Payload()))
	if entry != "" || err != nil {
		return "", err
	}
	return db.Vote(ctx, c)
}

func (db *Database) ClaimReservation(
	ctx context.Context, tx adapters.TxAccess, operation string, c *participant.Call,
) (participant.WorkEnding, error) {
	if hasBegun, err := db.begin(ctx, tx.MySQL, c.BranchKey, false); !hasBegun {
		return nil, err
	}
	claim, err := db.call(ctx, tx.Query, "claim_reservation",
		operation, c.XID, c.Branch, c.WithoutPayload(), c.WorkDigest(), string(c.Payload()))
	if c.Claim, err = decoded[participant.Claim](claim, err); claim == "" || err != nil {
		return nil, err
	}
	return tx.MySQL.Check, nil
}

func (db *Database) LeaveReservation(
	ctx context.Context, tx adapters.QueryFunc, operation string, key participant.BranchKey, _ *string,
) error {
	_, err := db.call(ctx, tx, "leave_reservation", operation, key.XID, key.Branch)
	return err
}

func (db *Database) KeepResult(
	ctx context.Context, tx adapters.QueryFunc, c *participant.Call, result string, isReservation bool,
) error {
	_, err := db.call(ctx, tx, "keep_result", c.XID, c.Branch, result, isReservation)
	return err
}

func (db *Database) answerWith(
	ctx context.Context, operation string, c *participant.Call, cause participant.Cause, reason, number any,
) (string, error) {
	return db.Decisions.call(ctx, "answer",
		operation, c.XID, c.Branch, c.WithRefusal(cause), c.WorkDigest(), reason, number, nil)
}

func (db *Database) Answer(ctx context.Context, operation string, c *participant.Call) (string, error) {
	return db.answerWith(ctx, operation, c, participant.Cause{}, nil, nil)
}

func (db *Database) Refuse(
	ctx context.Context, operation string, c *participant.Call, cause participant.Cause,
) (string, error) {
	if !db.Known().KeepsResults { // older procedures would store them in the context
		cause.Code, cause.Details = "", ""
	}
	if server := shared.MySQLErrorOf(cause.Unexpected); server.Number != 0 {
		return db.answerWith(ctx, operation, c, cause, shared.FirstLine(server.Message), int(server.Number))
	}
	return db.answerWith(ctx, operation, c, cause, cause.Reason, nil)
}

func (db *Database) Vote(ctx context.Context, c *participant.Call) (string, error) {
	return db.Answer(ctx, shared.Prepare, c)
}

// CheckAbort leaves the check to the procedures that abort.
func (db *Database) CheckAbort(context.Context, *participant.Call) (string, error) { return "", nil }

func (db *Database) Identify(ctx context.Context, earlier string) (string, error) {
	return db.Decisions.call(ctx, "identify", earlier)
}

// Finish leaves a joined part to the procedure, which knows its id.
func (db *Database) Finish(ctx context.Context, c *participant.Call) (string, error) {
	if c.Operation == shared.Commit && db.Known().XA && !c.IsOfPart && db.Decisions.commit(ctx, db.xaID(c.BranchKey)) {
		return participant.CommittedAnswer, nil
	}
	return db.Answer(ctx, c.Operation, c)
}

func (db *Database) Serve(ctx context.Context, c *participant.Call) (string, error) {
	if c.HasInvalidBallot() {
		return "", participant.HTTPError{
			Status: http.StatusBadRequest, Reason: "the ballot or its value is missing or invalid",
		}
	}
	return db.Decisions.call(ctx, "serve", c.Operation, c.XID, c.Branch, c.WithoutPayload(), c.Capability(), nil)
}

// Blockers lists all prepared transactions of this database, because MySQL does not tell which one holds a lock.
func (db *Database) Blockers(ctx context.Context) (found participant.Blockers, err error) {
	info := db.Known()
	if info == nil || !info.XA {
		return found, nil
	}
	var lines []string
	err = db.Decisions.withConn(ctx, func(ctx context.Context, conn *sql.Conn) (err error) {
		lines, err = adapters.QueryLines(ctx, conn, "XA RECOVER")
		return shared.JudgeMySQL(err)
	})
	for _, line := range lines {
		var xidBytes, restBytes int
		var id string
		if _, err := fmt.Sscanf(line, "1 %d %d %s", &xidBytes, &restBytes, &id); err != nil || xidBytes > len(id) {
			continue
		}
		tag, _, isTagged := strings.Cut(id[xidBytes:], ":") // a joined part has no tag
		if !isTagged || tag == info.Tag {
			found.XIDs = append(found.XIDs, id[:xidBytes])
		}
	}
	return found, err
}

// InDoubt leaves the limit to the procedure. Recovery calls it in each round, so it also looks for corrections.
func (db *Database) InDoubt(ctx context.Context, olderThan time.Duration, _ int) ([]participant.Doubt, error) {
	_ = db.Refresh(ctx, db.Decisions.query) // the known revisions still work
	if info := db.Known(); info != nil && !info.XA && info.Problem == info.Refusal {
		_ = db.CheckDatabase(ctx) // an operator may have made XA possible
	}
	if info, err := participant.SchemaInfoOf(ctx, db); err != nil || !info.XA {
		return nil, err
	}
	return decoded[[]participant.Doubt](db.Decisions.call(ctx, "in_doubt", participant.Milliseconds(olderThan), nil))
}

func (db *Database) ReservationsInDoubt(
	ctx context.Context, names []string, olderThan time.Duration,
) ([]participant.Doubt, error) {
	return decoded[[]participant.Doubt](db.Decisions.call(ctx, "reservations_in_doubt",
		shared.MustJSON(names), participant.Milliseconds(olderThan)))
}

func (db *Database) Outcomes(ctx context.Context, keys []participant.BranchKey) ([]participant.Doubt, error) {
	return decoded[[]participant.Doubt](db.Decisions.call(ctx, "outcomes", shared.MustJSON(keys)))
}

func (db *Database) Forget(ctx context.Context) (hasMore bool, err error) {
	deleted, err := decoded[int](db.Decisions.callSlow(ctx, "forget", keepDays))
	return deleted >= participant.ForgetBatch, err
}

func (db *Database) Propose(
	ctx context.Context, key participant.BranchKey, overdue time.Duration,
) (participant.BallotStep, error) {
	return decoded[participant.BallotStep](db.Decisions.call(ctx, "propose",
		key.XID, key.Branch, participant.Milliseconds(overdue), nil))
}

func (db *Database) Tally(
	ctx context.Context, key participant.BranchKey, ballot string, votes []participant.Vote,
) (participant.BallotStep, error) {
	return decoded[participant.BallotStep](db.Decisions.call(ctx, "tally",
		key.XID, key.Branch, ballot, shared.MustJSON(votes), nil))
}

func (db *Database) Publish(ctx context.Context, tx adapters.QueryFunc, rows []events.Event) error {
	insert := "INSERT INTO concordat_outbox (event_id, topic, event_key, type, headers, payload) " +
		"VALUES (?, ?, ?, ?, ?, ?)" + strings.Repeat(", (?, ?, ?, ?, ?, ?)", len(rows)-1)
	return tx(ctx, nil, insert, events.Values(rows)...)
}

func (db *Database) CallInbox(ctx context.Context, tx adapters.QueryFunc, name string, values ...any) (string, error) {
	if !db.mayConsume.Load() {
		if err := db.checkInbox(ctx, tx); err != nil {
			return "", err
		}
	}
	result, err := db.Decisions.procedures.Call(ctx, tx, name, values...)
	db.mayConsume.Store(err == nil) // a restore may have brought an older schema
	return result, err
}

// IsFenceRaised does not read: that would fix the work's snapshot before the former holder has committed.
func (db *Database) IsFenceRaised(context.Context, adapters.QueryFunc, string, int64) (bool, error) {
	return false, nil
}

// RaiseFence ends the store's transaction first, because the procedure has its own.
func (db *Database) RaiseFence(ctx context.Context, tx adapters.QueryFunc, lock string, token int64) error {
	err := tx(ctx, nil, "ROLLBACK")
	if err == nil {
		err = db.Refresh(ctx, tx)
	}
	if err == nil {
		_, err = db.call(ctx, tx, "fence", lock, token)
	}
	return err
}

func (db *Database) PassFence(ctx context.Context, tx adapters.QueryFunc, lock string, token int64) error {
	_, err := db.call(ctx, tx, "fenced", lock, token)
	return err
}

package concordat

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"
)

const (
	installAdvice = "call Install, or run: concordat schema apply --database URL"
	abortReason   = "the transaction was aborted"
	forgetBatch   = 1000
)

// database is the protocol as it runs in PostgreSQL or in MySQL. Methods without a txAccess or a queryFunc use the
// connections for decisions. An answer is the JSON text for the coordinator.
type database interface {
	installation
	branchCalls
	answerCalls
	recoveryCalls
	applicationCalls
}

// installation creates and checks Concordat's schema.
type installation interface {
	install(ctx context.Context, pool queryFunc) error
	// checkDatabase reads the schemaInfo again. The error says what keeps the service from taking part, and the remedy.
	checkDatabase(ctx context.Context) error
	// known returns the last schemaInfo that checkDatabase has read, or nil.
	known() *schemaInfo
	// isCurrent is false until the database is known to have the functions of this version.
	isCurrent() bool
}

// branchCalls surround the work of a branch. A nil workEnding means that the work must not run or be prepared.
type branchCalls interface {
	// enter and enterReservation return "" if the work must run, and otherwise the answer.
	enter(ctx context.Context, pool queryFunc, c *call) (string, error)
	enterReservation(ctx context.Context, pool queryFunc, c *call, markBegun bool) (string, error)
	// enterAll returns the positions of the calls whose work must run. The other calls still need enter.
	enterAll(ctx context.Context, pool queryFunc, calls []*call) ([]int, error)
	claim(ctx context.Context, tx txAccess, c *call) (workEnding, error)
	leave(ctx context.Context, tx queryFunc, c *call, undoes *int, result *string) error
	// claimReservation also returns the stored payload, unless the operation is a prepare.
	claimReservation(ctx context.Context, tx txAccess, operation string, c *call) (workEnding, string, error)
	leaveReservation(ctx context.Context, tx queryFunc, operation string, key branchKey, payload *string) error
	join(ctx context.Context, tx txAccess, xid, participant, access string) (workEnding, error)
	claimJoined(ctx context.Context, tx txAccess, key branchKey) (workEnding, error)
}

// answerCalls run no function of the application.
type answerCalls interface {
	// answer returns what the database knows of the branch. An abort refuses a branch that is not known.
	answer(ctx context.Context, operation string, c *call) (string, error)
	// refuse records why the work has failed, unless the branch is known.
	refuse(ctx context.Context, operation string, c *call, cause error) (string, error)
	// vote answers the prepare of a joined branch.
	vote(ctx context.Context, c *call) (string, error)
	// finish commits or aborts a branch in any state.
	finish(ctx context.Context, c *call) (string, error)
	serve(ctx context.Context, c *call) (string, error)
}

// recoveryCalls run in the background.
type recoveryCalls interface {
	inDoubt(ctx context.Context, olderThan time.Duration, limit int) ([]doubt, error)
	reservationsInDoubt(ctx context.Context, names []string, olderThan time.Duration) ([]doubt, error)
	// outcomes returns those of the prepared branches that have ended.
	outcomes(ctx context.Context, keys []branchKey) ([]doubt, error)
	// forget deletes a batch of old records.
	forget(ctx context.Context) (hasMore bool, err error)
	propose(ctx context.Context, key branchKey, overdue time.Duration) (ballotStep, error)
	tally(ctx context.Context, key branchKey, ballot string, votes []vote) (ballotStep, error)
}

// applicationCalls serve the outbox, the inbox and fences.
type applicationCalls interface {
	publish(ctx context.Context, tx queryFunc, event Event, payload string) error
	seen(ctx context.Context, tx queryFunc, consumer string, r Record) (bool, error)
	isFenceRaised(ctx context.Context, tx queryFunc, lock string, token int64) (bool, error)
	raiseFence(ctx context.Context, tx queryFunc, lock string, token int64) error
	passFence(ctx context.Context, tx queryFunc, lock string, token int64) error
}

// workEnding follows the application's function. It checks that the transaction is intact, and may prepare it.
type workEnding func(ctx context.Context) error

// branchKey identifies a branch.
type branchKey struct {
	XID    string `json:"xid"`
	Branch int    `json:"branch"`
}

// schemaInfo is the result of the database's check for readiness.
type schemaInfo struct {
	Version          int
	Problem, Warning string
	Refusal          string // why the service prepares no transactions, or ""

	Schema, Prefix string // PostgreSQL
	Confirm        bool   // PostgreSQL has a synchronous standby

	Tag string // names a MySQL database in XA ids
	XA  bool
}

// lastCheck keeps the result of checkDatabase.
type lastCheck struct{ info atomic.Pointer[schemaInfo] }

func (c *lastCheck) known() *schemaInfo { return c.info.Load() }

// schemaInfoOf returns the last result of checkDatabase, and calls it if there is none.
func schemaInfoOf(ctx context.Context, db installation) (*schemaInfo, error) {
	var err error
	if db.known() == nil {
		err = db.checkDatabase(ctx)
	}
	if info := db.known(); info != nil {
		return info, nil
	}
	return nil, err
}

func ping(ctx context.Context, query queryFunc) error { return query(ctx, new(int), "SELECT 1") }

func nilIfEmpty(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// mustJSON encodes values of the package's own types, which cannot fail.
func mustJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

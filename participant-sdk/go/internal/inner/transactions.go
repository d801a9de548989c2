// Package inner runs the application's transactions inside the one real transaction of a joined part.
// docs/internals/inner-transactions.md has the rules. They need no savepoints, because their errors fail the part.
package inner

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const turnTimeout = 5 * time.Second

var (
	overlap = &shared.Doubt{Kind: "overlap", Text: "a transaction has begun while another one of the request was " +
		"open: give the inner one the context of the outer one, or let that end first"}
	oldSnapshot = &shared.Doubt{Kind: "old-snapshot", Text: "a transaction reads the snapshot of an earlier one: " +
		"use one transaction or READ COMMITTED, or declare the endpoint's isolation in Endpoints.Isolation"}
	EarlyUnlock = &shared.Doubt{Kind: "early-unlock", Text: "a session lock of the database ends before the request's " +
		"writes commit: use pg_advisory_xact_lock in WithTx, or on MySQL lock the rows and drop GET_LOCK"}
	unclearSetting = &shared.Doubt{Kind: "unclear-setting", Text: "a setting of an earlier transaction may outlive " +
		"its commit: use concordat.SQL, Pgx or GORM, do not call tx.Conn, give set_config a plain name, and " +
		"set each name either locally or for the session"}

	// Work that only notifies takes no step, so its rollback would lose the notification.
	errNotifies = errors.New("PostgreSQL cannot prepare a notification: publish an event, or notify in AfterCommit")
	errClosed   = errors.New("concordat: the work of this transaction has ended")

	// StrongerLevel is the doubt about a level that comes too late.
	StrongerLevel = &shared.Doubt{Kind: "stronger-level", Text: "a transaction asks for a stronger isolation level " +
		"than the one that it becomes part of: declare the level for the endpoint or the outer transaction"}
)

// Session is the real transaction of a part, on PostgreSQL or MySQL. One goroutine uses it at a time.
type Session interface {
	// Opening returns what the database has said at the join.
	Opening() Opening
	// Restart really commits a transaction that has not written, and joins again.
	Restart(ctx context.Context, level sql.IsolationLevel) error
	// Begin precedes an inner transaction. Observe precedes each of its statements, unless the handle is blind.
	Begin(ctx context.Context) error
	Observe(ctx context.Context, statement Statement, peek adapters.PeekFunc) error
	// Commit does what a COMMIT does, except that it keeps the transaction open.
	Commit(ctx context.Context) (hasUnclearSetting bool, err error)
	HasWritten(ctx context.Context) (bool, error)
	// Send runs a statement of the library between those of the handle.
	Send(ctx context.Context, statement string) error
	// End follows the work of each request, and returns whether the part has written or locked rows. On MySQL, locks
	// alone do not count after a redirect.
	End(ctx context.Context, hasHooks, isRedirect bool) (holdsRows bool, err error)
	// LimitIdleTime follows End. The database ends the session if that stays idle for so long.
	LimitIdleTime(ctx context.Context, limit time.Duration) error
	// NextRequest makes the next Commit restore the local settings of the whole last request.
	NextRequest()
	// Abandon follows work that is not prepared. Its rollback would undo a RESET, and keep the SET before a Restart.
	Abandon(ctx context.Context)
}

// Opening is the result of concordat_open_part().
type Opening struct {
	Level       string
	MissesWrite bool `json:"misses_write"`
	IsMySQL     bool `json:"-"`
}

// LevelOf returns the level with this name in SQL, or sql.LevelDefault.
func LevelOf(name string) sql.IsolationLevel {
	for level := sql.LevelReadUncommitted; level <= sql.LevelSerializable; level++ {
		if strings.EqualFold(level.String(), name) {
			return level
		}
	}
	return sql.LevelDefault
}

// Transactions are those of one part. Any goroutine may use them.
type Transactions struct {
	session          Session
	usual            sql.IsolationLevel // of the connection
	isMySQL, isBlind bool
	doubt            func(*shared.Doubt) error // fails the part
	turn             chan struct{}

	steps   sync.Mutex // orders the library's own statements, and guards all fields up to the next mutex
	level   sql.IsolationLevel
	isUsed  bool // the real transaction has had an inner one
	isHeld  bool
	isWhole bool // the work is one transaction by its own wish
	isStale bool // an earlier request has taken the snapshot
	isLent  bool // the application has the handle outside a transaction
	open    int
	hasEnd  bool // an inner transaction has ended, and settle has not run
	writers int  // inner transactions that have ended since the first write

	mutex    sync.Mutex // statements take it while they have the connection
	seen     observations
	watchErr error
}

// observations are what the statements have shown.
type observations struct {
	isOn         bool // the statements are the application's
	isDirty      bool
	showsWrite   bool
	hasRead      bool // the real transaction has its snapshot
	doubtsRead   bool // that snapshot is an earlier transaction's
	doubtsLock   bool // the join has taken the snapshot, and no query has run since
	doubtsUnlock bool
}

// New takes a session that has just joined. A blind handle does not show its statements, and is on PostgreSQL.
func New(session Session, isBlind bool, doubt func(*shared.Doubt) error) *Transactions {
	opening := session.Opening()
	usual := LevelOf(opening.Level)
	return &Transactions{
		session: session, usual: usual, level: usual, isMySQL: opening.IsMySQL, isBlind: isBlind,
		doubt: doubt, turn: make(chan struct{}, 1),
	}
}

// Next returns the transactions of a further request, after Close. The first of them commits the last one of t.
func (t *Transactions) Next(doubt func(*shared.Doubt) error) *Transactions {
	t.session.NextRequest()
	next := New(t.session, t.isBlind, doubt)
	next.level, next.isUsed, next.isHeld, next.writers = t.Level(), true, true, 1
	t.observe(func(seen *observations) { next.seen.hasRead, next.isStale = seen.hasRead, seen.hasRead || !t.isMySQL })
	return next
}

// ShowsWrite is true if the text of a statement has shown a write.
func (t *Transactions) ShowsWrite() (showsWrite bool) {
	t.observe(func(seen *observations) { showsWrite = seen.showsWrite })
	return showsWrite
}

// Declare makes all the work one transaction at this level. It comes first.
func (t *Transactions) Declare(ctx context.Context, level sql.IsolationLevel) (err error) {
	t.steps.Lock()
	defer t.steps.Unlock()
	if !t.isHeld {
		err = t.renew(ctx, level)
	} else if level > t.level {
		err = t.doubt(StrongerLevel)
	}
	t.isHeld, t.isWhole, t.usual = true, true, level
	return err
}

// Level returns the level of the real transaction.
func (t *Transactions) Level() sql.IsolationLevel {
	t.steps.Lock()
	defer t.steps.Unlock()
	return t.level
}

// Run runs the work as a transaction of the application. The context must not end.
func (t *Transactions) Run(ctx context.Context, level sql.IsolationLevel, work func() error) error {
	if !t.takeTurn() {
		return t.doubt(overlap)
	}
	defer func() { <-t.turn }()
	if err := t.begin(ctx, level); err != nil {
		return err
	}
	defer t.end()
	if err := cmp.Or(runInTurn(work), t.Failure()); err != nil {
		return err
	}
	return t.commitIfLent(ctx)
}

// runInTurn marks the stack of a goroutine that has a transaction open.
//
//go:noinline
func runInTurn(work func() error) error { return work() }

// takeTurn does not wait for a transaction of the same goroutine.
func (t *Transactions) takeTurn() bool {
	select {
	case t.turn <- struct{}{}:
		return true
	default:
	}
	if shared.FindCaller(func(name string) bool { return strings.HasSuffix(name, "/inner.runInTurn") }).File != "" {
		return false
	}
	select {
	case t.turn <- struct{}{}:
		return true
	case <-time.After(turnTimeout):
		return false
	}
}

func (t *Transactions) begin(ctx context.Context, asked sql.IsolationLevel) error {
	t.steps.Lock()
	defer t.steps.Unlock()
	level := cmp.Or(asked, t.usual)
	if t.open > 0 { // only after Close
		return errClosed
	}
	if err := t.beginAlone(ctx, level); err != nil {
		return err
	} else if level > t.level {
		return t.doubt(StrongerLevel)
	}
	t.open++
	return nil
}

func (t *Transactions) beginAlone(ctx context.Context, level sql.IsolationLevel) error {
	t.observe(func(seen *observations) { seen.isOn = false })
	if err := t.settle(ctx); err != nil {
		return err
	}
	var err error
	if !t.isHeld {
		err = t.renew(ctx, level)
	} else if t.isUsed && !t.isLent {
		err = t.commit(ctx)
	}
	if err == nil {
		err = t.session.Begin(ctx)
	}
	if err != nil {
		return err
	}
	isLater := t.isUsed && !t.isWhole || t.isStale
	isOld := isLater && (t.level == sql.LevelRepeatableRead ||
		!t.isMySQL && t.level == sql.LevelSerializable && level != t.level)
	t.observe(func(seen *observations) {
		seen.isOn, seen.doubtsRead, seen.doubtsUnlock = true, isOld && seen.hasRead, t.writers > 0
		seen.doubtsLock = !t.isMySQL && !t.isUsed && !t.isWhole && t.level > sql.LevelReadCommitted
	})
	t.isUsed = true
	if isOld && !t.isMySQL {
		return t.doubt(oldSnapshot)
	}
	return nil
}

// renew gives the next transaction a real one of its own. On PostgreSQL the join has taken a snapshot.
func (t *Transactions) renew(ctx context.Context, level sql.IsolationLevel) error {
	if !t.isUsed && level == t.level && (t.isMySQL || level <= sql.LevelReadCommitted) {
		return nil
	}
	t.level, t.isUsed = level, false
	t.observe(func(seen *observations) { *seen = observations{} })
	return t.session.Restart(ctx, level)
}

func (t *Transactions) commit(ctx context.Context) error {
	isUnclear, err := t.session.Commit(ctx)
	if err == nil && (isUnclear || t.isBlind) {
		return t.doubt(unclearSetting)
	}
	return err
}

// commitIfLent cannot put the commit off, because the next statement may come without a Run.
func (t *Transactions) commitIfLent(ctx context.Context) error {
	t.steps.Lock()
	defer t.steps.Unlock()
	if !t.isLent || t.open > 1 {
		return nil
	}
	t.observe(func(seen *observations) { seen.isOn = false })
	defer t.observe(func(seen *observations) { seen.isOn = true })
	return t.commit(ctx)
}

func (t *Transactions) end() {
	t.steps.Lock()
	defer t.steps.Unlock()
	t.open--
	t.hasEnd = true
}

// settle finds out whether the transaction that has ended last is held.
func (t *Transactions) settle(ctx context.Context) (err error) {
	if !t.hasEnd {
		return nil
	}
	t.hasEnd = false
	isDirty := t.writers > 0
	t.observe(func(seen *observations) { isDirty = isDirty || seen.isDirty })
	if !isDirty {
		isDirty, err = t.session.HasWritten(ctx)
	}
	if isDirty {
		t.isHeld = true
		t.writers++
	}
	return err
}

// Lend precedes a use of the handle. Outside Run it makes the rest of the work one transaction.
func (t *Transactions) Lend(ctx context.Context) error {
	t.steps.Lock()
	defer t.steps.Unlock()
	if t.open > 0 || t.isLent {
		t.hasEnd = t.hasEnd || t.open == 0
		return nil
	}
	err := t.beginAlone(ctx, t.usual)
	t.isHeld, t.isWhole, t.isLent, t.hasEnd = true, true, true, true
	return err
}

// Writers grows with each transaction that ends after a write. With mayBeBusy it sends nothing on a lent handle,
// whose rows may be open, unless that is blind.
func (t *Transactions) Writers(ctx context.Context, mayBeBusy bool) (int, error) {
	t.steps.Lock()
	defer t.steps.Unlock()
	if t.open > 0 || !t.hasEnd || mayBeBusy && t.isLent && !t.isBlind {
		return t.writers, nil
	}
	t.observe(func(seen *observations) { seen.isOn = false })
	defer t.observe(func(seen *observations) { seen.isOn = t.isLent })
	err := t.settle(ctx)
	return t.writers, err
}

// Close waits for the library's statements, and ends the watch.
func (t *Transactions) Close() {
	t.steps.Lock()
	defer t.steps.Unlock()
	t.observe(func(seen *observations) { seen.isOn = false })
	t.open++ // nothing more is sent
}

func (t *Transactions) observe(change func(*observations)) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	change(&t.seen)
}

// Watch is the adapters.Watcher of the handle. It stops no statement: the part fails, and takes the effect with it.
func (t *Transactions) Watch(ctx context.Context, text string, values []any, peek adapters.PeekFunc) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	seen := &t.seen
	if !seen.isOn {
		return
	}
	statement := Read(text, values, t.isMySQL)
	err := t.session.Observe(ctx, statement, peek)
	switch {
	case statement.Unlocks && seen.doubtsUnlock:
		err = cmp.Or(t.doubt(EarlyUnlock), err)
	case statement.LocksTable && seen.doubtsLock, t.isMySQL && statement.readsSnapshot() && seen.doubtsRead:
		seen.doubtsRead = false
		err = cmp.Or(t.doubt(oldSnapshot), err)
	}
	if statement.Notifies {
		err = cmp.Or(err, errNotifies)
	}
	seen.isDirty = seen.isDirty || statement.Effect >= Locks
	seen.showsWrite = seen.showsWrite || statement.Effect == Writes
	seen.hasRead = seen.hasRead || statement.readsSnapshot()
	seen.doubtsLock = seen.doubtsLock && statement.Effect == None
	t.watchErr = cmp.Or(t.watchErr, err)
}

// Failure returns the first error of Watch.
func (t *Transactions) Failure() error {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return t.watchErr
}

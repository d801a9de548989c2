package concordat

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/inner"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/postgres"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var (
	errPrepared = errors.New("the transaction is prepared") // makes the store roll back an empty transaction
	errClaimed  = errors.New("another delivery of the call has the branch")
)

const poolRemedy = "If that is intended, give concordat.Outside(ctx) to the statement, or to its Begin or Acquire. " +
	"Give a library without contexts an unwatched pool"

var functionOnPool = &shared.Doubt{Kind: "bypass", Text: "the handler writes through a pool, which an abort would " +
	"not undo: use the handler's tx and ctx. " + poolRemedy}

var callsProcedure = regexp.MustCompile(`(?i)^\s*CALL\b`)

// writesOnPool counts MySQL's procedures as writes, because they can end the read-only transaction.
func writesOnPool(use adapters.PoolUse, isMySQL bool) bool {
	statement := inner.Read(use.Statement, nil, isMySQL)
	return use.Writes || statement.Effect == inner.Writes && !statement.Notifies ||
		isMySQL && callsProcedure.MatchString(use.Statement)
}

// plan has the parts of one transaction in which a participant's function runs.
type plan[Tx any] struct {
	claim func(ctx context.Context, tx adapters.TxAccess) (participant.WorkEnding, error)
	run   func(ctx context.Context, tx Tx) error
	keep  func(ctx context.Context, tx adapters.TxAccess) error // stores the result of a prepare; may be nil
	leave func(ctx context.Context, tx adapters.TxAccess) error // nil if the ending prepares the transaction

	isRelease         bool
	hasOutsideEffects bool // the application itself undoes what the function does outside its transaction

	bare adapters.TransactFunc[Tx] // nil if the driver begins and ends the transaction
	// confirm is nil unless the claim may travel with the function's first statement. It tells whether the claim holds.
	confirm func() error
	// onCancelledWait is called if the transaction has succeeded, but the standby may lack it. It may be nil.
	onCancelledWait func()
}

// stage says how far a transaction got. It decides what an error means.
type stage int

const (
	beginning stage = iota
	claiming
	working
	broken // the function has failed and its connection is lost, or its result has not reached the database
	ending
)

// workFailure says that the work is rolled back and the branch must be refused.
type workFailure struct{ cause error }

func (f workFailure) Error() string { return f.cause.Error() }

// unconfirmed says that a plan with confirm has no claim, and has had no effect but its record.
type unconfirmed struct{ cause error }

func (u unconfirmed) Error() string { return u.cause.Error() }

// execution is one run of a plan.
type execution[Tx any] struct {
	plan[Tx]
	*localWork[Tx]
	request          *participant.Call
	stage            stage
	isConfirmed      bool
	wasWaitCancelled func() bool                // may be nil
	mysql            *adapters.MySQLTransaction // nil on PostgreSQL, and before the transaction has begun
}

// execute runs a plan, and returns the hooks if the transaction is prepared or committed. The error is errClaimed,
// unconfirmed, a workFailure, or an HTTPError that puts the call off. After any other error the effect is unknown.
func (p *protocol[Tx]) execute(
	ctx context.Context, c *participant.Call, name string, plan plan[Tx],
) (participant.Hooks, error) {
	ctx, local := p.newLocalWork(ctx, describe(c, name))
	e := &execution[Tx]{plan: plan, localWork: local, request: c}
	transactor := plan.bare
	if transactor == nil {
		transactor = transactorOf(p.store)
	}
	err := transactWith(ctx, transactor, p.options.PoolTimeout, func(tx adapters.Transaction[Tx]) error {
		return e.runIn(ctx, tx)
	})
	if err == nil || err == errPrepared {
		if e.onCancelledWait != nil && e.wasWaitCancelled != nil && e.wasWaitCancelled() {
			e.onCancelledWait()
		}
		return e.hooks, nil
	}
	key := c.BranchKey
	if plan.confirm != nil && !e.isConfirmed {
		p.tracker.Start(key, e.hooks, shared.Aborted) // the function may have had effects outside the database
		return participant.Hooks{}, unconfirmed{err}
	}
	if err == errClaimed || e.isEffectUnknown(err) {
		return participant.Hooks{}, err
	}
	if !isDeliberate(err) || errors.Is(err, errTransactionEnded) || errors.Is(err, errRowsOpen) {
		participant.LogFailure(ctx, p.options.Log, "the work has failed", key, err)
	}
	p.tracker.Start(key, e.hooks, shared.Aborted)
	return participant.Hooks{}, e.classify(err)
}

func (e *execution[Tx]) runIn(ctx context.Context, tx adapters.Transaction[Tx]) error {
	e.stage, e.mysql, e.wasWaitCancelled = claiming, tx.MySQL, tx.WasWaitCancelled
	end, err := e.claim(ctx, tx.TxAccess)
	if err != nil {
		return err
	}
	if end == nil {
		return errClaimed
	}
	if err := e.applyMetadata(ctx, tx.Query); err != nil {
		return err
	}
	if err := e.work(ctx, tx); err != nil {
		return err
	}
	if e.keep != nil {
		if err := e.keep(ctx, tx.TxAccess); err != nil {
			if shared.SQLState(err) == "" {
				e.stage = broken
			}
			return err
		}
	}
	e.stage = ending
	if err := end(ctx); err != nil {
		return err
	}
	if e.leave == nil {
		return errPrepared
	}
	return e.leave(ctx, tx.TxAccess)
}

// applyMetadata gives the metadata and the stored headers to the branch, and the settings to the transaction.
func (e *execution[Tx]) applyMetadata(ctx context.Context, tx adapters.QueryFunc) error {
	c, options, metadata := e.request, &e.protocol.options, e.request.Metadata()
	maps.Copy(metadata, c.Claim.Metadata)
	e.branch.metadata = metadata
	for name, value := range c.Claim.Headers {
		e.branch.header.Set(name, value)
	}
	missing := participant.FirstMissing(options.Metadata, metadata)
	var settings []any
	for _, name := range slices.Sorted(maps.Keys(options.Settings)) {
		if key := options.Settings[name]; metadata[key] != "" {
			settings = append(settings, name, metadata[key])
		} else {
			missing = key
		}
	}
	if missing != "" && e.isRelease {
		options.Log.WarnContext(ctx, "concordat: a reservation is released without the metadata "+missing,
			"xid", c.XID, "branch", c.Branch)
	} else if missing != "" { // a confirm cannot refuse, so it is repeated
		return Refuse("the transaction needs a value for the metadata " + missing)
	}
	if c.Role != "" {
		settings = append(settings, "role", c.Role)
	}
	return postgres.SetLocal(ctx, tx, settings)
}

// work calls the participant's function. The type of its error cannot tell whether the connection is lost, so a
// further statement finds that out. A function whose own context has expired has closed the connection itself.
// On MySQL the rollback is that statement.
func (e *execution[Tx]) work(ctx context.Context, tx adapters.Transaction[Tx]) error {
	e.stage = working
	err := e.callGuarded(ctx, tx)
	if e.confirm != nil {
		if err := e.confirm(); err != nil {
			return err
		}
		e.isConfirmed = true
	}
	if err != nil && e.mysql == nil && !isDeliberate(err) && !shared.IsContextError(err) &&
		shared.SQLState(err) == "" && shared.IsConnectionLost(adapters.Ping(ctx, tx.Query)) {
		e.stage = broken
	}
	return err
}

// callGuarded fails a function that writes through a watched pool, even if it ignores the error.
func (e *execution[Tx]) callGuarded(ctx context.Context, tx adapters.Transaction[Tx]) error {
	var refusals joining.Blocks
	guard := &adapters.PoolGuard{HasEnded: refusals.HasEnded, IsHandler: true, IsReadOnly: !e.hasOutsideEffects}
	guard.Judge = func(use adapters.PoolUse) error {
		if guard.IsReadOnly && writesOnPool(use, tx.MySQL != nil) {
			return refusals.Run("a statement", func() error { return e.protocol.doubts.Raise(functionOnPool) })
		}
		return nil
	}
	err := guard.Run(ctx, func(ctx context.Context) error { return e.call(ctx, tx, e.run) })
	return cmp.Or(refusals.Close(), err)
}

// isEffectUnknown is true if the server may have prepared or committed the transaction in spite of the error.
func (e *execution[Tx]) isEffectUnknown(err error) bool {
	if e.mysql != nil {
		return e.mysql.IsEndSent
	}
	state := shared.SQLState(err)
	return e.stage == ending && !isDeliberate(err) && (state == "" || shared.EndsSession(state))
}

// classify judges the error of a transaction that is rolled back.
func (e *execution[Tx]) classify(err error) error {
	var tryLater TryLaterError
	switch state := shared.SQLState(err); {
	case errors.As(err, &tryLater):
		return participant.Later(tryLater.After, shared.FirstLine(err.Error()))
	case e.mysql != nil && (e.mysql.IsLost && !shared.IsContextError(err) || shared.IsReadOnlyServer(err)):
		return unavailable(err)
	case isDeliberate(err), e.mysql != nil && shared.MySQLErrorOf(err).Number != 0:
		return workFailure{err}
	case e.stage == beginning, e.stage == broken, e.stage == claiming && state == "", shared.IsUnavailable(state):
		return unavailable(err)
	}
	return workFailure{err}
}

func unavailable(err error) participant.HTTPError {
	reason, _ := reasonOf(err)
	return participant.Later(participant.UnavailableDelay, "the database is not available: "+reason)
}

// SettleEnded starts the hooks of branches that another replica has ended. Branches without hooks can wait for minAge.
func (p *protocol[Tx]) SettleEnded(ctx context.Context, minAge time.Duration) error {
	keys := p.tracker.Due(minAge)
	if len(keys) == 0 {
		return nil
	}
	ended, err := p.db.Outcomes(ctx, keys)
	for _, branch := range ended {
		p.tracker.Settle(branch.BranchKey, branch.Outcome)
	}
	return err
}

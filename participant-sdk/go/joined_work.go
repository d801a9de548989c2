package concordat

import (
	"cmp"
	"context"
	"database/sql"
	"sync"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/inner"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var (
	unseenWrite = &shared.Doubt{Kind: "unseen-write", Text: "an independent request of this transaction has " +
		"written, and this request cannot see its rows: read before that request"}
	readBeforeJoin = &shared.Doubt{Kind: "unseen-write", Text: "middleware around Join cannot see what earlier requests " +
		"of this transaction have written: load the rows in the handler's WithTx, or use concordat.Outside(ctx)"}
	usedPool = &shared.Doubt{Kind: "bypass", Text: "a statement on the pool commits by itself, and does not see the " +
		"writes of the request: use WithTx with the request's context. " + poolRemedy}
	writeWithoutPart = &shared.Doubt{Kind: "bypass", Text: "an endpoint of Client.Join writes through a pool, which an " +
		"abort would not undo: use Participants.Join and WithTx. " + poolRemedy}
)

// joinedWork applies the rules for inner transactions to the work of one request. Any goroutine may use it.
type joinedWork struct {
	ctx          context.Context // for the library's own statements, which nothing interrupts
	part         *joining.Part
	session      inner.Session
	transactions *inner.Transactions
	guard        *adapters.PoolGuard

	mutex   sync.Mutex
	failure error // of a statement whose caller takes no error
}

func beginJoinedWork(
	ctx context.Context, part *joining.Part, session inner.Session, transactions *inner.Transactions,
	watch *adapters.Watch,
) (w *joinedWork, err error) {
	w = &joinedWork{ctx: ctx, part: part, session: session, transactions: transactions}
	w.guard = &adapters.PoolGuard{Judge: w.judge, HasEnded: part.Blocks.HasEnded, IsReadOnly: true}
	watch.Set(transactions.Watch)
	part.Writers = func() int { return w.countWriters(false) }
	if session.Opening().MissesWrite {
		err = part.Doubt(unseenWrite)
	}
	if err == nil && part.Level != sql.LevelDefault {
		err = transactions.Declare(ctx, part.Level)
	}
	return w, err
}

// runWithoutDatabase is the PartRunner of a client. A caller may write, because a database without XA cannot take part.
func runWithoutDatabase(ctx context.Context, part *joining.Part, work func(context.Context) error) error {
	guard := &adapters.PoolGuard{HasEnded: part.Blocks.HasEnded, IsReadOnly: !part.IsCaller}
	guard.Judge = func(use adapters.PoolUse) error {
		if guard.IsReadOnly && writesOnPool(use, false) {
			return part.Doubt(writeWithoutPart)
		}
		return nil
	}
	return part.Run(joining.WithScope(ctx, part), func(ctx context.Context) error { return guard.Run(ctx, work) })
}

// outermostKey marks the context in which a WithTx is a transaction of its own.
type outermostKey struct{}

// judge allows reads through the pool until the work has written. It never keeps a session lock from its release.
func (w *joinedWork) judge(use adapters.PoolUse) error {
	w.part.HasCalled.Store(true)
	isMySQL := w.session.Opening().IsMySQL
	statement := inner.Read(use.Statement, nil, isMySQL)
	switch hasWritten := w.transactions.ShowsWrite() || w.countWriters(true) > 0; {
	case hasWritten && statement.Unlocks:
		_ = w.part.Doubt(inner.EarlyUnlock) // it fails the part
	case hasWritten, writesOnPool(use, isMySQL), use.IsOpaque, statement.Effect >= inner.Locks:
		return w.part.Doubt(usedPool)
	}
	return nil
}

func (w *joinedWork) isOutermost(ctx context.Context) bool {
	return shared.Lookup(ctx, outermostKey{}) == true
}

func (w *joinedWork) run(ctx context.Context, level sql.IsolationLevel, work func(context.Context) error) error {
	return w.transactions.Run(w.ctx, level, func() error { return work(context.WithValue(ctx, outermostKey{}, false)) })
}

func (w *joinedWork) isFurtherRead() bool {
	return w.part.Ticket != nil && w.part.Access == joining.ReadAccess
}

// runInSavepoint undoes the work if that fails.
func (w *joinedWork) runInSavepoint(work func() error) (isUndone bool, err error) {
	const savepoint = "SAVEPOINT concordat_read"
	if err := w.session.Send(w.ctx, savepoint); err != nil {
		return false, err
	}
	if err = work(); err != nil && w.session.Send(w.ctx, "ROLLBACK TO "+savepoint) != nil {
		return false, err
	}
	if lost := w.session.Send(w.ctx, "RELEASE "+savepoint); lost != nil {
		return false, cmp.Or(err, lost)
	}
	return err != nil, err
}

func (w *joinedWork) lend() { w.fail(w.transactions.Lend(w.ctx)) }

func (w *joinedWork) countWriters(mayBeBusy bool) int {
	count, err := w.transactions.Writers(w.ctx, mayBeBusy)
	w.fail(err)
	return count
}

func (w *joinedWork) fail(err error) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.failure = cmp.Or(w.failure, err)
}

// close follows the application's work, and returns nil if that can be prepared.
func (w *joinedWork) close() error {
	w.transactions.Close()
	w.mutex.Lock()
	defer w.mutex.Unlock()
	return cmp.Or(w.failure, w.transactions.Failure(), w.part.Refusal())
}

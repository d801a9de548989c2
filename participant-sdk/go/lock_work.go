package concordat

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"

	"example.org/concordat.git/participant-sdk/go/internal/locks"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var uncommittedOnce = &shared.Doubt{Kind: "once", Text: "the key would count as done although the joined work can " +
	"still abort: call Once around the whole transaction, or insert a unique key in it"}

// LockedFunc is work under a lock. Its context ends when the lock is lost, or when the caller's context ends.
// It must not release the hold.
type LockedFunc func(ctx context.Context, hold *Hold) error

// Do acquires the lock, runs the work, and releases the lock. The error is that of [Locks.Acquire] or of the work.
// It also matches [ErrLockLost] if the lock was lost before the work returned.
func (l *Locks) Do(ctx context.Context, lock Lock, work LockedFunc) error {
	hold, err := l.Acquire(ctx, lock)
	if err != nil {
		return err
	}
	defer hold.Release()
	return hold.run(ctx, work)
}

func (h *Hold) run(ctx context.Context, work LockedFunc) error {
	if !h.IsHeld() {
		return ErrLockLost
	}
	ctx, cancel := locks.EndingWith(context.WithValue(ctx, holdContextKey{}, h), h.ctx)
	defer cancel()
	err := work(ctx, h)
	if !h.IsHeld() && !errors.Is(err, ErrLockLost) {
		return errors.Join(ErrLockLost, err)
	}
	return err
}

// Lead stands for election, and runs the work whenever this process holds the lock. It stands again if the lock is
// lost or the work returns nil, and it outlasts an outage of the coordinators.
//
// Lead returns the context's cause, [ErrLocksClosed], a rejection of the coordinators, or the error of work that still
// held the lock.
func (l *Locks) Lead(ctx context.Context, name string, work LockedFunc) error {
	ctx, cancel := locks.EndingWith(ctx, l.ctx)
	defer cancel()
	for ; ctx.Err() == nil; shared.Backoff(ctx, 1) {
		hasLed := false
		err := l.Do(ctx, Exclusive(name), func(ctx context.Context, hold *Hold) error {
			hasLed = true
			return work(ctx, hold)
		})
		if err != nil && !errors.Is(err, ErrLockLost) && (hasLed || locks.IsLasting(err)) {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
	return context.Cause(ctx)
}

// Once runs the work under the lock, unless some process has completed it under this key. A key has the characters of
// a lock's name. The result is true if this call has completed the work.
//
// The errors are those of [Locks.Do]. After an error the work may run again, even if it has succeeded.
func (l *Locks) Once(ctx context.Context, name, key string, work LockedFunc) (ran bool, err error) {
	hold, err := l.Acquire(ctx, Exclusive(name))
	if err != nil {
		return false, err
	}
	defer hold.Release()
	type note struct{ Done bool }
	path := locks.Path(name) + "/done"
	request := l.nodes.NewRequest(http.MethodGet, path+"?name="+url.QueryEscape(key), nil)
	if found, err := locks.FetchAnswer[note](ctx, request, "done"); found.Done || err != nil {
		return false, err
	}
	if err := hold.run(ctx, work); err != nil {
		return false, err
	}
	if part := hold.writingPart(); part != nil {
		return false, part.Doubt(uncommittedOnce)
	}
	request = l.nodes.NewRequest(http.MethodPost, path, []byte(shared.MustJSON(map[string]string{"name": key})))
	_, err = locks.FetchAnswer[note](context.WithoutCancel(ctx), request, "done") // completed work must not run again
	return err == nil, err
}

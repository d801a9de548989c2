package concordat

import (
	"cmp"
	"context"
	"iter"
	"net/http"

	"example.org/concordat.git/participant-sdk/go/internal/locks"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// LockState lists the holders of a lock.
type LockState struct {
	// Name is the name of the lock.
	Name string
	// Token is that of all holders, or the highest of their slots. It is 0 if the lock is free.
	Token int64
	// Holders has at most 100 entries.
	Holders []LockHolder
	// Waiting counts the claims in the queue.
	Waiting int
	// Version changes with the holders and their metadata.
	Version string
}

// LockHolder is a holder as other processes see it.
type LockHolder struct {
	// Owner is the holder's LocksOptions.Owner.
	Owner string
	// Metadata is the holder's current metadata.
	Metadata map[string]string
	// Token is the holder's fencing token.
	Token int64
	// Slot is 0 unless the lock has slots.
	Slot int
}

// State reads the holders of a lock. It fails if the coordinators reject the request or do not answer.
func (l *Locks) State(ctx context.Context, name string) (LockState, error) {
	return l.readState(ctx, name, "")
}

// Follow yields the state of a lock at once, and whenever its holders or their metadata change. It may merge changes
// that come close together, and it outlasts an outage of the coordinators. The last pair has an error: the context's
// cause, [ErrLocksClosed], or a rejection of the coordinators.
func (l *Locks) Follow(ctx context.Context, name string) iter.Seq2[LockState, error] {
	return func(yield func(LockState, error) bool) {
		ctx, cancel := locks.EndingWith(ctx, l.ctx)
		defer cancel()
		for seen := ""; ; {
			state, err := l.readState(ctx, name, seen)
			switch {
			case ctx.Err() != nil, locks.IsLasting(err):
				yield(LockState{}, cmp.Or(context.Cause(ctx), err))
				return
			case err != nil, state.unlessQuery() == seen:
				shared.Backoff(ctx, 0)
			case !yield(state, nil):
				return
			default:
				seen = state.unlessQuery()
			}
		}
	}
}

// unlessQuery makes a node hold its answer back while the lock has this state.
func (s LockState) unlessQuery() string { return "?unless_version=" + s.Version }

func (l *Locks) readState(ctx context.Context, name, unlessQuery string) (LockState, error) {
	request := l.nodes.NewRequest(http.MethodGet, locks.Path(name)+unlessQuery, nil)
	if unlessQuery != "" {
		request.Wait = locks.Wait
	}
	state, err := locks.FetchAnswer[LockState](ctx, request, "holders")
	for i, holder := range state.Holders {
		state.Holders[i].Token = cmp.Or(holder.Token, state.Token)
	}
	return state, err
}

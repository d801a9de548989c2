package concordat

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/locks"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Hold is a claim whose locks are granted. It lasts until Release, or until it is lost. Any goroutine may use it.
type Hold struct {
	session *locks.Session
	claim   string
	first   string // the name of the first lock that was asked for
	granted []grantedLock
	outer   *Hold // that of the context with which this one was acquired
	ctx     context.Context
	cancel  context.CancelCauseFunc

	part     atomic.Pointer[joining.Part] // in which the locks were acquired, until they are judged
	progress int                          // of that part at the time
}

var earlyUnlock = &shared.Doubt{Kind: "early-unlock", Text: "the lock ends before the joined writes under it commit: " +
	"call Fence with its token before them"}

type grantedLock struct {
	Lock
	Slot int
}

type holdContextKey struct{}

func holdOf(ctx context.Context) *Hold {
	hold, _ := ctx.Value(holdContextKey{}).(*Hold)
	return hold
}

func newHold(ctx context.Context, session *locks.Session, claim claimRequest, granted []grantedLock) (*Hold, error) {
	h := &Hold{session: session, claim: claim.Claim, first: claim.Locks[0].Name, granted: granted, outer: holdOf(ctx)}
	h.ctx, h.cancel = context.WithCancelCause(context.WithValue(context.WithoutCancel(ctx), holdContextKey{}, h))
	if part := joining.PartOf(ctx); part != nil && !part.Blocks.HasEnded() {
		h.progress = part.Progress()
		h.part.Store(part)
	}
	if !session.Lease.Grant(h.claim, func() { h.cancel(ErrLockLost) }) {
		h.Release()
		return nil, locks.ErrSessionEnded
	}
	return h, nil
}

// Context returns the context for the work under the locks. It ends with the cause [ErrLockLost] when they are lost,
// and it ends with Release. It has the values of the context of Acquire, but not its deadline.
func (h *Hold) Context() context.Context { return h.ctx }

// IsHeld is false as soon as another process may have the locks. It sends no request.
func (h *Hold) IsHeld() bool { return h.session.Lease.Holds(h.claim) }

// TimeLeft returns how long the locks stay held without a further renewal.
func (h *Hold) TimeLeft() time.Duration {
	if !h.IsHeld() {
		return 0
	}
	return h.session.Lease.Left()
}

// Token returns the fencing token of the first lock. It is higher than that of every earlier holder.
func (h *Hold) Token() int64 { return h.TokenOf(h.first) }

// TokenOf returns the fencing token of one of the locks, or 0 for another name.
func (h *Hold) TokenOf(name string) int64 { return h.find(name).Token }

// Slot returns the slot of the first lock, from 1 on. It is 1 for an exclusive lock, and 0 for a shared one.
func (h *Hold) Slot() int {
	if lock := h.find(h.first); lock.Mode != "exclusive" {
		return lock.Slot
	}
	return 1
}

// Claim returns the value for LocksOptions.Under in a child process. Any process that knows it can enter the locks.
func (h *Hold) Claim() string { return h.session.ID + "/" + h.claim }

// Release frees the locks, and waits up to three seconds for the coordinators. A request that fails is repeated in the
// background. Further calls do nothing. Joined work fails if it has written under the locks without a fence.
func (h *Hold) Release() {
	if part := h.writingPart(); part != nil && !slices.ContainsFunc(h.granted, func(lock grantedLock) bool {
		return part.HasFence(lock.Name)
	}) {
		_ = part.Doubt(earlyUnlock) // it fails the part
	}
	h.cancel(nil)
	h.session.Release(h.claim)
}

// writingPart returns the joined part that has written under the locks, and is not decided. It does so only once.
func (h *Hold) writingPart() *joining.Part {
	if part := h.part.Swap(nil); part != nil && !part.Blocks.HasEnded() && part.Progress() != h.progress {
		return part
	}
	return nil
}

func (h *Hold) find(name string) grantedLock {
	for _, lock := range h.granted {
		if lock.Name == name {
			return lock
		}
	}
	return grantedLock{}
}

// keptClaim returns the innermost claim that the context keeps while it waits for the locks, or "". It names none if
// the context has one of these locks, because goroutines that share a context must still exclude each other.
func keptClaim(ctx context.Context, session *locks.Session, wanted []Lock) (claim string) {
	for hold := holdOf(ctx); hold != nil; hold = hold.outer {
		switch {
		case hold.session != session || !hold.IsHeld():
		case slices.ContainsFunc(wanted, func(lock Lock) bool { return hold.TokenOf(lock.Name) != 0 }):
			return ""
		case claim == "":
			claim = hold.claim
		}
	}
	return claim
}

// claimRequest is the body of a request for locks.
type claimRequest struct {
	Session string `json:"session"`
	Claim   string `json:"claim"`
	Locks   []Lock `json:"locks"`
	Queue   bool   `json:"queue"`
	Under   string `json:"under,omitempty"`
}

type claimAnswer struct {
	State string
	Locks []grantedLock
}

// send asks for locks under a new id. It leaves the queue if it fails.
func (claim claimRequest) send(ctx context.Context, s *locks.Session) (*Hold, error) {
	claim.Session, claim.Claim = s.ID, shared.RandomID()
	s.Lease.Request(claim.Claim)
	granted, err := claim.awaitGrant(ctx, s)
	switch {
	case err == nil:
		return newHold(ctx, s, claim, granted)
	case errors.Is(err, locks.ErrSessionEnded):
		s.End()
	case locks.IsLasting(err):
		s.Lease.Release(claim.Claim) // the coordinators have not stored it
	default:
		s.Release(claim.Claim)
	}
	return nil, err
}

func (claim claimRequest) awaitGrant(ctx context.Context, s *locks.Session) ([]grantedLock, error) {
	ctx, cancel := locks.EndingWith(ctx, s.Ctx)
	defer cancel()
	request := s.Nodes.NewRequest(http.MethodPost, "/v1/locks", []byte(shared.MustJSON(claim)))
	request.Wait = locks.Wait
	for {
		answer, err := locks.FetchAnswer[claimAnswer](ctx, request, "locks")
		if err != nil || answer.State == "held" {
			return answer.Locks, err
		}
		shared.Backoff(ctx, 0)
	}
}

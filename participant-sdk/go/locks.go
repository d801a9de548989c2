package concordat

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"os"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/locks"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const sessionsPerClaim = 2

// The errors of [Locks], for [errors.Is].
var (
	// ErrLockTaken means that another claim holds the lock or waits for it.
	ErrLockTaken = locks.ErrTaken
	// ErrLockDeadlock means that the lock's holder waits for a lock that the context holds.
	ErrLockDeadlock = locks.ErrDeadlock
	// ErrLockLost means that another process may hold the lock now.
	ErrLockLost = client.Outage("the lock is lost")
	// ErrLocksClosed means that [Locks.Close] has been called.
	ErrLocksClosed = client.Outage("the locks are closed")
)

// Exclusive names a lock for one holder. A name matches [A-Za-z0-9._:/-]{1,128}.
func Exclusive(name string) Lock { return Lock{Name: name} }

// Shared names a lock that any number of readers may hold together.
func Shared(name string) Lock { return Lock{Name: name, Mode: "shared"} }

// Slots names a lock for up to count holders.
func Slots(name string, count int) Lock { return Lock{Name: name, Slots: count} }

// LocksOptions configures [Locks]. Every field is optional.
type LocksOptions struct {
	// Owner names the process for operators and followers, with the characters of a lock's name. The default is the
	// name of the host.
	Owner string
	// TTL is the time without a renewal after which the locks are lost, from 1 to 60 s. The default is 15 s.
	TTL time.Duration
	// Delay keeps other processes from the locks for up to 60 s more, for resources that cannot compare tokens.
	Delay time.Duration
	// Metadata is shown with the locks, for example the URL of a leader.
	Metadata map[string]string
	// Under is [Hold.Claim] of a parent process that waits for this one. It lets the coordinators detect deadlocks.
	Under string
}

// Locks holds distributed locks in one session, which it renews in the background. After a loss it opens a new
// session. Any goroutine may use it.
type Locks struct {
	nodes  *client.Nodes
	ctx    context.Context // ends with Close
	cancel context.CancelCauseFunc

	turn    chan struct{} // guards session and options.Metadata; a context can end the wait for it
	options LocksOptions
	session *locks.Session
}

// Locks creates the locks of a process. It does not connect yet. Call [Locks.Close] before the process ends.
func (c *Client) Locks(options LocksOptions) *Locks {
	host, _ := os.Hostname()
	options.Owner, options.TTL = cmp.Or(options.Owner, host), cmp.Or(options.TTL, 15*time.Second)
	options.Metadata = maps.Collect(maps.All(options.Metadata))
	l := &Locks{nodes: c.nodes, options: options, turn: make(chan struct{}, 1)}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	return l
}

// Acquire waits until all locks are granted together. The context limits only that wait. The caller must release the
// hold. Like a mutex, a lock is not reentrant.
//
// The error matches the context's cause, [ErrLockDeadlock] or [ErrLocksClosed]. Other errors mean that the request is
// invalid, or that no coordinator has answered within the client's deadline.
func (l *Locks) Acquire(ctx context.Context, lock Lock, more ...Lock) (*Hold, error) {
	return l.acquire(ctx, claimRequest{Locks: append([]Lock{lock}, more...), Queue: true})
}

// TryAcquire is like [Locks.Acquire], but fails with [ErrLockTaken] instead of waiting.
func (l *Locks) TryAcquire(ctx context.Context, lock Lock, more ...Lock) (*Hold, error) {
	return l.acquire(ctx, claimRequest{Locks: append([]Lock{lock}, more...)})
}

func (l *Locks) acquire(ctx context.Context, claim claimRequest) (hold *Hold, err error) {
	for range sessionsPerClaim {
		if hold, err = l.claimInSession(ctx, claim); !errors.Is(err, locks.ErrSessionEnded) {
			return hold, err
		}
	}
	return nil, cmp.Or(context.Cause(l.ctx), err)
}

func (l *Locks) claimInSession(ctx context.Context, claim claimRequest) (*Hold, error) {
	var current *locks.Session
	err := l.exclusively(ctx, func(ctx context.Context) (err error) {
		if !l.session.IsAlive() {
			l.session, err = locks.OpenSession(ctx, l.nodes, l.options.TTL, map[string]any{
				"owner": l.options.Owner, "key": shared.RandomID(), "metadata": l.options.Metadata,
				"ttl": Duration(l.options.TTL), "delay": Duration(l.options.Delay),
			})
		}
		current = l.session
		return err
	})
	if err != nil {
		return nil, err
	}
	if claim.Queue {
		claim.Under = cmp.Or(keptClaim(ctx, current, claim.Locks), l.options.Under)
	}
	hold, err := claim.send(ctx, current)
	if claim.Under != "" && locks.HasCode(err, "claim-ended") { // the outer claim was released in the meantime
		claim.Under = ""
		return claim.send(ctx, current)
	}
	return hold, err
}

// exclusively runs a function that opens or changes the session. Close ends the function's context.
func (l *Locks) exclusively(ctx context.Context, change func(context.Context) error) error {
	ctx, cancel := locks.EndingWith(ctx, l.ctx)
	defer cancel()
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
		if l.ctx.Err() != nil {
			return ErrLocksClosed
		}
		return change(ctx)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// SetMetadata replaces LocksOptions.Metadata, for the locks that are held and for later ones. It fails if the
// coordinators reject the metadata or do not answer.
func (l *Locks) SetMetadata(ctx context.Context, metadata map[string]string) error {
	metadata = maps.Collect(maps.All(metadata))
	return l.exclusively(ctx, func(ctx context.Context) error {
		if l.session.IsAlive() {
			body := []byte(shared.MustJSON(map[string]any{"metadata": metadata}))
			request := l.nodes.NewRequest(http.MethodPost, l.session.Path()+"/metadata", body)
			_, err := locks.FetchAnswer[locks.SessionAnswer](ctx, request, "owner")
			if errors.Is(err, locks.ErrSessionEnded) {
				l.session.End()
			} else if err != nil {
				return err
			}
		}
		l.options.Metadata = metadata
		return nil
	})
}

// Close cancels all holders and frees their locks. It does not wait for their work, so end that first. Calls that
// wait, and later ones, fail with [ErrLocksClosed]. Close waits up to three seconds for the coordinators.
func (l *Locks) Close() {
	l.cancel(ErrLocksClosed)
	l.turn <- struct{}{}
	defer func() { <-l.turn }()
	if l.session != nil {
		l.session.Close()
	}
}

package tests

import (
	"context"
	"database/sql"
	"errors"
	"iter"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
)

func newLocks(t *testing.T) *concordat.Locks {
	locks := concordat.NewClient(node(t), concordat.ClientOptions{}).Locks(concordat.LocksOptions{TTL: time.Minute})
	t.Cleanup(locks.Close)
	return locks
}

func matches(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("got %v, want %v", err, target)
	}
}

// enqueue returns when a claim waits for the lock. The channel gets the end of that wait.
func enqueue(ctx context.Context, t *testing.T, locks *concordat.Locks, name string) <-chan error {
	ended := make(chan error, 1)
	go func() { ended <- errorOf(locks.Acquire(ctx, concordat.Exclusive(name))) }()
	awaitQueue(t, locks, name, 1)
	return ended
}

func awaitQueue(t *testing.T, locks *concordat.Locks, name string, length int) {
	eventually(t, "the queue has its length", func() bool {
		state, err := locks.State(t.Context(), name)
		return err == nil && state.Waiting == length
	})
}

func TestAFenceKeepsAFormerHolderOutOfAJoinedTransaction(t *testing.T) {
	ctx, service, client := t.Context(), newJoiner(t), concordat.NewClient(node(t), concordat.ClientOptions{})
	locks := client.Locks(concordat.LocksOptions{Owner: "billing-2", TTL: time.Minute})
	defer locks.Close()
	err := locks.Do(ctx, concordat.Exclusive("invoices"), func(ctx context.Context, hold *concordat.Hold) error {
		return service.WithTx(ctx, func(ctx context.Context, tx *sql.Tx) error {
			if err := concordat.CurrentBranch(ctx).Fence(ctx, "invoices", hold.Token()); err != nil {
				return err
			}
			return insert(ctx, tx, order)
		})
	})
	must(t, err)
	matches(t, service.Transaction(ctx, defaults, func(ctx context.Context, tx *sql.Tx) error {
		must(t, insert(ctx, tx, Order{"late", 1}))
		_ = concordat.CurrentBranch(ctx).Fence(ctx, "invoices", 1)
		return nil
	}), concordat.ErrLockLost)
	equal(t, placed(t, service.db), []string{"A-1 1"})
}

func TestNestedHoldsDetectADeadlockAndAreNotReentrant(t *testing.T) {
	one, other := newLocks(t), newLocks(t)
	a, err := one.Acquire(t.Context(), concordat.Exclusive("a"), concordat.Shared("0"))
	must(t, err)
	equal(t, []any{a.Slot(), a.Token(), a.TokenOf("0") > 0, a.TimeLeft() > 0}, []any{1, a.TokenOf("a"), true, true})
	b, err := other.Acquire(t.Context(), concordat.Exclusive("b"))
	must(t, err)
	nested := enqueue(a.Context(), t, one, "b")
	matches(t, errorOf(other.Acquire(b.Context(), concordat.Exclusive("a"))), concordat.ErrLockDeadlock)
	b.Release()
	must(t, <-nested)

	ctx, cancel := context.WithCancel(a.Context())
	again := enqueue(ctx, t, one, "a")
	cancel()
	matches(t, <-again, context.Canceled)
	awaitQueue(t, one, "a", 0)
	waiting := enqueue(t.Context(), t, other, "a")
	other.Close()
	matches(t, <-waiting, concordat.ErrLocksClosed)
}

func TestAFollowerSeesALeaderComeMoveAndGo(t *testing.T) {
	leader, follower := newLocks(t), newLocks(t)
	next, stop := iter.Pull2(follower.Follow(t.Context(), "office/eu"))
	defer stop()
	holders := func() []concordat.LockHolder {
		state, err, _ := next()
		must(t, err)
		return state.Holders
	}
	equal(t, len(holders()), 0)
	matches(t, leader.Lead(t.Context(), "office/eu", func(ctx context.Context, hold *concordat.Hold) error {
		equal(t, holders()[0].Token, hold.Token())
		must(t, leader.SetMetadata(ctx, map[string]string{"room": "2"}))
		equal(t, holders()[0].Metadata["room"], "2")
		return errOwn
	}), errOwn)
	equal(t, len(holders()), 0)
	follower.Close()
	_, err, _ := next()
	matches(t, err, concordat.ErrLocksClosed)
}

func TestWorkThatLosesItsLockIsNotDone(t *testing.T) {
	first := newLocks(t)
	_, err := first.Once(t.Context(), "job", "today", func(ctx context.Context, _ *concordat.Hold) error {
		first.Close()
		<-ctx.Done()
		matches(t, context.Cause(ctx), concordat.ErrLockLost)
		return nil
	})
	matches(t, err, concordat.ErrLockLost)
	succeed := func(context.Context, *concordat.Hold) error { return nil }
	ran, err := newLocks(t).Once(t.Context(), "job", "today", succeed)
	equal(t, []any{ran, err}, []any{true, nil})
}

func TestBadSettingsEndAnElection(t *testing.T) {
	lead := func(coordinators string, options concordat.LocksOptions) error {
		return concordat.NewClient(coordinators, concordat.ClientOptions{}).Locks(options).Lead(t.Context(), "x", nil)
	}
	contains(t, lead(node(t), concordat.LocksOptions{TTL: time.Hour}), "ttl")
	contains(t, lead("", concordat.LocksOptions{}), "no URL")
}

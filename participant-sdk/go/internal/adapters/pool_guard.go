package adapters

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"strings"
	"sync"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// PoolGuard judges what work does on a watched pool, beside its own transaction. A nil guard allows everything.
type PoolGuard struct {
	Judge                   func(PoolUse) error // its error prevents the use
	HasEnded                func() bool
	IsReadOnly              bool // the database must reject each write
	IsHandler, IsMiddleware bool // both are false for joined work
}

// PoolUse is what a pool knows about one use.
type PoolUse struct {
	Statement string
	Writes    bool // the database has rejected a write
	IsOpaque  bool // the guard will not see what happens on the connection
}

// PoolGuardKey is the key of a context's *PoolGuard. Any other value hides the guard of the goroutine too.
type PoolGuardKey struct{}

func Unguarded(ctx context.Context) context.Context {
	return context.WithValue(ctx, PoolGuardKey{}, true)
}

// GuardedByStack undoes Unguarded, for the context that GORM's handle passes to the application's hooks.
func GuardedByStack(ctx context.Context) context.Context {
	return context.WithValue(ctx, PoolGuardKey{}, nil)
}

var guards sync.Map // a *PoolGuard for each goroutine that is inside Run

// Run guards the work's context, and also its goroutine, whose statements may lack that context.
func (g *PoolGuard) Run(ctx context.Context, work func(context.Context) error) error {
	id := goroutineID()
	if outer, isNested := guards.Swap(id, g); isNested {
		defer guards.Store(id, outer)
	} else {
		defer guards.Delete(id)
	}
	return markStack(func() error { return work(context.WithValue(ctx, PoolGuardKey{}, g)) })
}

//go:noinline
func markStack(work func() error) error { return work() }

// stackMark is the return address in markStack. Searching for it costs much less than goroutineID.
var stackMark = func() (mark [1]uintptr) {
	_ = markStack(func() error { runtime.Callers(2, mark[:]); return nil })
	return mark
}()[0]

func goroutineID() string {
	var header [32]byte // "goroutine 17 [running]:"
	return strings.Fields(string(header[:runtime.Stack(header[:], false)]))[1]
}

// PoolGuardOf returns the guard of the context, or else that of the goroutine. It is nil if the work has ended.
func PoolGuardOf(ctx context.Context) *PoolGuard {
	found := shared.Lookup(ctx, PoolGuardKey{})
	if found == nil {
		var stack [128]uintptr
		if depth := runtime.Callers(2, stack[:]); depth == len(stack) || slices.Contains(stack[:depth], stackMark) {
			found, _ = guards.Load(goroutineID())
		}
	}
	if guard, exists := found.(*PoolGuard); exists && !guard.HasEnded() {
		return guard
	}
	return nil
}

func (g *PoolGuard) Check(use PoolUse) error {
	if g == nil || g.HasEnded() {
		return nil
	}
	return g.Judge(use)
}

func (g *PoolGuard) ForbidsWrites() bool { return g != nil && g.IsReadOnly }

// Explain turns the database's rejection of a write into the guard's error.
func (g *PoolGuard) Explain(err error) error {
	if g.ForbidsWrites() && (shared.SQLState(err) == "25006" || shared.MySQLErrorOf(err).Number == 1792) {
		return cmp.Or(g.Check(PoolUse{Writes: true}), err)
	}
	return err
}

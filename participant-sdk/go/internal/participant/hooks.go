package participant

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const MaxTrackedBranches = 10_000

// Hooks are those that one run of a function has registered.
type Hooks struct {
	Ctx                     context.Context
	IsJoined                bool // they are those of a joined part
	AfterCommit, AfterAbort []func(context.Context) error
}

func (h Hooks) IsEmpty() bool { return len(h.AfterCommit)+len(h.AfterAbort) == 0 }

// Add appends the hooks of a further request. They keep their own context.
func (h *Hooks) Add(more Hooks) {
	for _, hook := range more.AfterCommit {
		h.AfterCommit = append(h.AfterCommit, func(context.Context) error { return hook(more.Ctx) })
	}
	for _, hook := range more.AfterAbort {
		h.AfterAbort = append(h.AfterAbort, func(context.Context) error { return hook(more.Ctx) })
	}
}

type preparedBranch struct {
	Hooks
	preparedAt time.Time
}

// Tracker keeps the branches that this process has prepared until their outcome is known, and runs their hooks.
type Tracker struct {
	log      *slog.Logger
	mutex    sync.Mutex
	prepared map[BranchKey]preparedBranch
	perXID   map[string]int // counts these branches
	running  int            // branches whose hooks have not returned
	quiet    chan struct{}  // closed when running falls to 0
}

func NewTracker(log *slog.Logger) *Tracker {
	return &Tracker{log: log, prepared: map[BranchKey]preparedBranch{}, perXID: map[string]int{}}
}

func (t *Tracker) Keep(key BranchKey, hooks Hooks) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if _, isKept := t.prepared[key]; !isKept {
		t.perXID[key.XID]++
	}
	t.prepared[key] = preparedBranch{hooks, time.Now()}
}

func (t *Tracker) HasPart(key BranchKey) bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return t.prepared[key].IsJoined
}

func (t *Tracker) HasXID(xid string) bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return t.perXID[xid] > 0
}

func (t *Tracker) Has(key BranchKey) bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	_, isKept := t.prepared[key]
	return isKept
}

// Size counts the branches that wait for their outcome or run their hooks.
func (t *Tracker) Size() int {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return len(t.prepared) + t.running
}

// Due lists the branches that are older than minAge, or have hooks.
func (t *Tracker) Due(minAge time.Duration) (keys []BranchKey) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for key, branch := range t.prepared {
		if time.Since(branch.preparedAt) >= minAge || !branch.IsEmpty() {
			keys = append(keys, key)
		}
	}
	return keys
}

// Parts lists the joined parts of this age.
func (t *Tracker) Parts(minAge time.Duration) (keys []BranchKey) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for key, branch := range t.prepared {
		if branch.IsJoined && time.Since(branch.preparedAt) >= minAge {
			keys = append(keys, key)
		}
	}
	return keys
}

// Settle forgets a prepared branch, and starts its hooks for the outcome.
func (t *Tracker) Settle(key BranchKey, outcome string) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	branch, isKept := t.prepared[key]
	if !isKept {
		return
	}
	t.startLocked(key, branch.Hooks, outcome)
	delete(t.prepared, key)
	if t.perXID[key.XID]--; t.perXID[key.XID] == 0 {
		delete(t.perXID, key.XID)
	}
}

// Start runs the hooks for the outcome on a new goroutine.
func (t *Tracker) Start(key BranchKey, hooks Hooks, outcome string) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.startLocked(key, hooks, outcome)
}

func (t *Tracker) startLocked(key BranchKey, hooks Hooks, outcome string) {
	var chosen []func(context.Context) error
	switch outcome {
	case shared.Committed:
		chosen = hooks.AfterCommit
	case shared.Aborted:
		chosen = hooks.AfterAbort
	}
	if len(chosen) == 0 {
		return
	}
	if t.running++; t.running == 1 {
		t.quiet = make(chan struct{})
	}
	go func() {
		defer t.finished()
		for _, hook := range chosen {
			if err := shared.Recovering(func() error { return hook(hooks.Ctx) }); err != nil {
				LogFailure(hooks.Ctx, t.log, "a hook has failed", key, err)
			}
		}
	}()
}

func (t *Tracker) finished() {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.running--; t.running == 0 {
		close(t.quiet)
	}
}

// AwaitHooks returns when no hook is running, or when the context ends.
func (t *Tracker) AwaitHooks(ctx context.Context) {
	t.mutex.Lock()
	quiet := t.quiet
	t.mutex.Unlock()
	if quiet != nil {
		select {
		case <-quiet:
		case <-ctx.Done():
		}
	}
}

func LogFailure(ctx context.Context, log *slog.Logger, message string, key BranchKey, err error) {
	level, attributes := slog.LevelWarn, []any{"xid", key.XID, "branch", key.Branch, "error", err}
	if panicked, ok := errors.AsType[*shared.PanicError](err); ok {
		level, attributes = slog.LevelError, append(attributes, "stack", string(panicked.Stack))
	}
	log.Log(ctx, level, "concordat: "+message, attributes...)
}

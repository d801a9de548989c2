package concordat

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync"
	"time"
)

const maxTrackedBranches = 10_000

// hooks are those that one run of a function has registered.
type hooks struct {
	ctx                     context.Context
	afterCommit, afterAbort []func(context.Context) error
}

func (h hooks) isEmpty() bool { return len(h.afterCommit)+len(h.afterAbort) == 0 }

type preparedBranch struct {
	hooks
	preparedAt time.Time
}

// tracker keeps the branches that this process has prepared until their outcome is known, and runs their hooks.
type tracker struct {
	log      *slog.Logger
	mutex    sync.Mutex
	prepared map[branchKey]preparedBranch
	running  int           // branches whose hooks have not returned
	quiet    chan struct{} // closed when running falls to 0
}

func (t *tracker) keep(key branchKey, hooks hooks) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.prepared[key] = preparedBranch{hooks, time.Now()}
}

func (t *tracker) has(key branchKey) bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	_, isKept := t.prepared[key]
	return isKept
}

// size counts the branches that wait for their outcome or run their hooks.
func (t *tracker) size() int {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return len(t.prepared) + t.running
}

// due lists the branches that are older than minAge. With withHooks it also lists younger ones that have hooks.
func (t *tracker) due(minAge time.Duration, withHooks bool) (keys []branchKey) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for key, branch := range t.prepared {
		if time.Since(branch.preparedAt) >= minAge || withHooks && !branch.isEmpty() {
			keys = append(keys, key)
		}
	}
	return keys
}

// settle forgets a prepared branch, and starts its hooks for the outcome.
func (t *tracker) settle(key branchKey, outcome string) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.startLocked(key, t.prepared[key].hooks, outcome)
	delete(t.prepared, key)
}

// start runs the hooks for the outcome on a new goroutine.
func (t *tracker) start(key branchKey, hooks hooks, outcome string) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.startLocked(key, hooks, outcome)
}

func (t *tracker) startLocked(key branchKey, hooks hooks, outcome string) {
	var chosen []func(context.Context) error
	switch outcome {
	case committed:
		chosen = hooks.afterCommit
	case aborted:
		chosen = hooks.afterAbort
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
			if err := recovering(func() error { return hook(hooks.ctx) }); err != nil {
				logFailure(hooks.ctx, t.log, "a hook has failed", key, err)
			}
		}
	}()
}

func (t *tracker) finished() {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.running--; t.running == 0 {
		close(t.quiet)
	}
}

// awaitHooks returns when no hook is running, or when the context ends.
func (t *tracker) awaitHooks(ctx context.Context) {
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

// recovering calls a function of the application, and turns its panic into an error.
func recovering(function func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = &panicError{value, debug.Stack()}
		}
	}()
	return function()
}

// resumePanic continues a panic that recovering has stopped. It logs the original stack, which the new panic lacks.
func resumePanic(ctx context.Context, log *slog.Logger, err error) {
	if panicked := (*panicError)(nil); errors.As(err, &panicked) {
		if panicked.value != http.ErrAbortHandler {
			log.ErrorContext(ctx, "concordat: the work has failed", "error", err, "stack", string(panicked.stack))
		}
		panic(panicked.value)
	}
}

func logFailure(ctx context.Context, log *slog.Logger, message string, key branchKey, err error) {
	level, attributes := slog.LevelWarn, []any{"xid", key.XID, "branch", key.Branch, "error", err}
	if panicked := (*panicError)(nil); errors.As(err, &panicked) {
		level, attributes = slog.LevelError, append(attributes, "stack", string(panicked.stack))
	}
	log.Log(ctx, level, "concordat: "+message, attributes...)
}

package concordat

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync"

	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var errNoBranch = errors.New("concordat: no function of a participant is running with this context")

// ActiveBranch describes the branch for which a participant's function runs. The work of a joined transaction and of
// [Participants.WithTx] has one too. Any goroutine may use it.
type ActiveBranch struct {
	// XID identifies the transaction. It is empty in a local transaction.
	XID string
	// Number identifies the branch within the transaction. It is -1 in a joined or local transaction.
	Number int
	// Participant is the name under which the function is registered.
	Participant string
	// IsStep is true for a step of a saga.
	IsStep bool
	// IsUndo is true for the undo of a step.
	IsUndo bool
	// Results has the results of the steps that this step uses, by their names.
	Results map[string]json.RawMessage

	header   http.Header
	metadata map[string]string
	mutex    sync.Mutex
	hooks    participant.Hooks
	database branchDatabase // nil unless the function is running
}

// branchDatabase is the open transaction of a branch, without the type of its store.
type branchDatabase interface {
	publish(ctx context.Context, events []Event) error
	fence(ctx context.Context, lock string, token int64) error
}

type branchContextKey struct{}

// CurrentBranch returns the branch in the context of work on the service's database. It returns nil otherwise.
func CurrentBranch(ctx context.Context) *ActiveBranch {
	branch, _ := shared.Lookup(ctx, branchContextKey{}).(*ActiveBranch)
	return branch
}

// Header returns a header of the coordinator's call, or "". Confirm and Release get the prepare's mapped headers.
func (b *ActiveBranch) Header(name string) string {
	return b.header.Get(name)
}

// Metadata returns the transaction's value for a key of Options.Metadata, or "". Joined work has none.
func (b *ActiveBranch) Metadata(key string) string { return b.metadata[key] }

// AfterCommit registers a hook that runs once on another goroutine when the branch has committed. The error of the
// hook is logged. A crash loses the hook. Call AfterCommit before the participant's function returns.
// With GORM and pgx, the rollback of a savepoint drops the hooks that were registered after it.
func (b *ActiveBranch) AfterCommit(hook func(context.Context) error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.hooks.AfterCommit = append(b.hooks.AfterCommit, hook)
}

// AfterAbort is like [ActiveBranch.AfterCommit], but the hook runs when the work has been rolled back.
func (b *ActiveBranch) AfterAbort(hook func(context.Context) error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.hooks.AfterAbort = append(b.hooks.AfterAbort, hook)
}

// Publish writes an event to the outbox, in the transaction of the branch. It fails if the event is invalid, if the
// database reports an error, or if the participant's function has returned.
func (b *ActiveBranch) Publish(ctx context.Context, event Event) error {
	return b.PublishAll(ctx, []Event{event})
}

// PublishAll is like [ActiveBranch.Publish] for each event in turn, but needs few statements. If one event is invalid,
// it writes none.
func (b *ActiveBranch) PublishAll(ctx context.Context, events []Event) error {
	if database := b.running(); database != nil {
		return database.publish(ctx, events)
	}
	return errNoBranch
}

// running returns nil unless the function is running. b may be nil.
func (b *ActiveBranch) running() branchDatabase {
	if b == nil {
		return nil
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.database
}

// markHooks serves a savepoint. The result drops the commit hooks that are registered from now on. b may be nil.
func (b *ActiveBranch) markHooks() (drop func()) {
	if b == nil {
		return func() {}
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	earlier := slices.Clip(b.hooks.AfterCommit)
	return func() {
		b.mutex.Lock()
		defer b.mutex.Unlock()
		b.hooks.AfterCommit = earlier
	}
}

func (b *ActiveBranch) countHooks() int {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return len(b.hooks.AfterCommit) + len(b.hooks.AfterAbort)
}

// begin readies the branch for a run of its function.
func (b *ActiveBranch) begin(ctx context.Context, database branchDatabase) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	outside := joining.WithScope(context.WithoutCancel(ctx), joining.Outside{})
	b.database, b.hooks = database, participant.Hooks{Ctx: outside}
}

// end returns the hooks that the function has registered.
func (b *ActiveBranch) end() participant.Hooks {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.database = nil
	return b.hooks
}

func markSavepoint(ctx context.Context) (drop func()) { return CurrentBranch(ctx).markHooks() }

// describe returns what the participant's function may know of the call.
func describe(c *participant.Call, name string) *ActiveBranch {
	branch := &ActiveBranch{XID: c.XID, Number: c.Branch, Participant: name, header: make(http.Header, len(c.Header))}
	maps.Copy(branch.header, c.Header)
	branch.header.Del("Authorization")
	branch.header.Del(participant.SecretHeader)
	branch.IsUndo = c.Undo() != nil
	branch.IsStep = !branch.IsUndo && c.Header.Get("Concordat-Results") != ""
	var members map[string]json.RawMessage
	if branch.IsStep && json.Unmarshal(c.Payload(), &members) == nil && len(members) == 2 && members["payload"] != nil {
		_ = json.Unmarshal(members["results"], &branch.Results)
	}
	return branch
}

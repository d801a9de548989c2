package joining

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"time"
)

// ErrWorkEnded refuses a block that begins after the work has returned.
var ErrWorkEnded = errors.New("concordat: the transaction of this context has ended: " +
	"wait for the goroutine before the work returns, or give it concordat.Outside(ctx)")

// Blocks tracks what must succeed for some work to succeed: its nested transactions and its calls.
type Blocks struct {
	mutex    sync.Mutex
	open     map[*string]bool // the descriptions of the blocks that have not returned
	failure  error
	isClosed bool
	running  int           // blocks that have neither returned nor panicked
	drained  chan struct{} // set while Drain waits
}

// Run calls the block and remembers its error. A block that panics stays open.
func (b *Blocks) Run(description string, block func() error) error {
	if !b.enter(&description) {
		return ErrWorkEnded
	}
	defer b.leave()
	err := block()
	b.mutex.Lock()
	defer b.mutex.Unlock()
	delete(b.open, &description)
	if err != nil && b.failure == nil {
		b.failure = fmt.Errorf("%s has failed: %w", description, err)
		if errors.Is(err, sql.ErrNoRows) {
			b.failure = fmt.Errorf("%w: if a missing row is no failure, return nil from WithTx", b.failure)
		}
	}
	return err
}

func (b *Blocks) enter(description *string) bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.isClosed {
		return false
	}
	if b.open == nil {
		b.open = map[*string]bool{}
	}
	b.open[description] = true
	b.running++
	return true
}

func (b *Blocks) leave() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.running--; b.running == 0 && b.drained != nil {
		b.isClosed = true
		close(b.drained)
	}
}

// Drain waits until no block is running, but at most for the limit. From that moment on it refuses further blocks.
func (b *Blocks) Drain(limit time.Duration) {
	b.mutex.Lock()
	isIdle := b.running == 0
	b.isClosed, b.drained = isIdle, make(chan struct{})
	b.mutex.Unlock()
	if !isIdle {
		select {
		case <-b.drained:
		case <-time.After(limit):
		}
	}
}

// Mark returns a function that forgets the failures from now on, for work that was undone.
func (b *Blocks) Mark() (forget func()) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	before := b.failure
	return func() {
		b.mutex.Lock()
		defer b.mutex.Unlock()
		b.failure = before
	}
}

func (b *Blocks) HasEnded() bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.isClosed
}

// Close refuses further blocks. It returns nil if all blocks have succeeded.
func (b *Blocks) Close() error {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.isClosed = true
	for description := range b.open {
		b.failure = cmp.Or(b.failure, errors.New(*description+" was still under way when the work ended"))
	}
	return b.failure
}

package joining

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
)

var errWorkEnded = errors.New("concordat: the transaction of this context has ended: " +
	"wait for the goroutine before the work returns, or give it concordat.Outside(ctx)")

// Blocks tracks what must succeed for some work to succeed: its nested transactions and its calls.
type Blocks struct {
	mutex    sync.Mutex
	open     map[*string]bool // the descriptions of the blocks that have not returned
	failure  error
	isClosed bool
}

// Run calls the block and remembers its error. A block that panics stays open.
func (b *Blocks) Run(description string, block func() error) error {
	if !b.enter(&description) {
		return errWorkEnded
	}
	err := block()
	b.mutex.Lock()
	defer b.mutex.Unlock()
	delete(b.open, &description)
	if err != nil && b.failure == nil {
		b.failure = fmt.Errorf("%s has failed: %w", description, err)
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
	return true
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

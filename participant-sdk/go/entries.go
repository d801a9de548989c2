package concordat

import (
	"slices"
	"sync"
)

// entries lets the prepares that wait for a place share one statement and one commit for their records.
type entries struct {
	mutex   sync.Mutex
	waiting []*call // announced, and in no group yet
}

// entryGroup is one statement for several prepares. Its first member to get a place sends it.
type entryGroup struct {
	calls   []*call
	once    sync.Once
	entered []int // the positions of the calls whose work may begin
	err     error
}

// announce lets another prepare record this one. Call withdraw when the call is answered.
func (e *entries) announce(c *call) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	e.waiting = append(e.waiting, c)
}

func (e *entries) withdraw(c *call) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	if position := slices.Index(e.waiting, c); position >= 0 {
		e.waiting = slices.Delete(e.waiting, position, position+1)
	}
}

// enter records the call together with all that wait. It returns false if the call needs a statement of its own.
func (e *entries) enter(c *call, enterAll func([]*call) ([]int, error)) (bool, error) {
	group := e.groupOf(c)
	if group == nil || len(group.calls) == 1 {
		return false, nil
	}
	group.once.Do(func() { group.entered, group.err = enterAll(group.calls) })
	return slices.Contains(group.entered, slices.Index(group.calls, c)), group.err
}

// groupOf returns nil for a call that was not announced.
func (e *entries) groupOf(c *call) *entryGroup {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	if slices.Contains(e.waiting, c) {
		group := &entryGroup{calls: e.waiting}
		e.waiting = nil
		for _, member := range group.calls {
			member.group = group
		}
	}
	return c.group
}

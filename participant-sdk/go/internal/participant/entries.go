package participant

import (
	"slices"
	"sync"
)

// Entries lets the prepares that wait for a place share one statement and one commit for their records.
type Entries struct {
	mutex   sync.Mutex
	waiting []*Call // announced, and in no group yet
}

// entryGroup is one statement for several prepares. Its first member to get a place sends it.
type entryGroup struct {
	calls   []*Call
	once    sync.Once
	entered []int // the positions of the calls whose work may begin
	err     error
}

// Announce lets another prepare record these. It skips calls that it knows. Call Withdraw when a call is answered.
func (e *Entries) Announce(calls ...*Call) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	for _, c := range calls {
		if !c.isAnnounced {
			c.isAnnounced, e.waiting = true, append(e.waiting, c)
		}
	}
}

func (e *Entries) Withdraw(c *Call) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	if position := slices.Index(e.waiting, c); position >= 0 {
		e.waiting = slices.Delete(e.waiting, position, position+1)
	}
}

// Enter records the call together with all that wait. It returns false if the call needs a statement of its own.
func (e *Entries) Enter(c *Call, enterAll func([]*Call) ([]int, error)) (bool, error) {
	group := e.groupOf(c)
	if group == nil || len(group.calls) == 1 {
		return false, nil
	}
	group.once.Do(func() { group.entered, group.err = enterAll(group.calls) })
	return slices.Contains(group.entered, slices.Index(group.calls, c)), group.err
}

// IsFirstAttempt is false if the coordinator has sent the call before, or if EnterAll has found a record of it.
// Call it after Enter.
func (c *Call) IsFirstAttempt() bool {
	return string(c.Body["attempt"]) == "1" && (c.group == nil || len(c.group.calls) == 1)
}

// groupOf returns nil for a call that was not announced.
func (e *Entries) groupOf(c *Call) *entryGroup {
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

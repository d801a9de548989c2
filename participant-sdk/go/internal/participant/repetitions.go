package participant

import (
	"errors"
	"sync"
)

var errNoAnswer = errors.New("the first delivery of the call has ended without an answer")

// sameness has all that two deliveries of a prepare must have in common to get one answer.
type sameness struct {
	BranchKey
	participant, epoch, capability, use, payload string
}

type delivery struct {
	done   sync.WaitGroup
	answer string
	err    error
}

// Repetitions lets a repeated prepare wait for the same one that is queued or running.
type Repetitions struct {
	mutex   sync.Mutex
	running map[sameness]*delivery
}

// Answer calls the function, unless it is running for the same prepare.
func (r *Repetitions) Answer(c *Call, answer func() (string, error)) (string, error) {
	text := func(member string) string { return string(c.Body[member]) }
	key := sameness{c.BranchKey, text("participant"), text("epoch"), text("capability"), text("use"), text("payload")}
	first, isRepeated := r.join(key)
	if isRepeated {
		first.done.Wait()
	} else {
		defer r.end(key, first)
		first.answer, first.err = answer()
	}
	return first.answer, first.err
}

func (r *Repetitions) join(key sameness) (first *delivery, isRepeated bool) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if first, isRepeated = r.running[key]; !isRepeated {
		if r.running == nil {
			r.running = map[sameness]*delivery{}
		}
		first = &delivery{err: errNoAnswer}
		first.done.Add(1)
		r.running[key] = first
	}
	return first, isRepeated
}

func (r *Repetitions) end(key sameness, first *delivery) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	delete(r.running, key)
	first.done.Done()
}

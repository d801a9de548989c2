package joining

import "sync"

// Turns lets the further requests of an open part run one at a time, and each only once. Any goroutine may use it.
type Turns struct {
	mutex  sync.Mutex
	state  TurnState
	isOver bool
}

// TurnState describes the further requests of a part.
type TurnState struct {
	Further   int           // how many have begun
	Running   chan struct{} // nil if none runs. It is closed at the end of the turn
	HasFailed bool
}

// Take gives the turn to the request with the latest ticket.
func (t *Turns) Take(ticket *Ticket) error {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	switch {
	case t.isOver || t.state.HasFailed:
		return ErrPartLost
	case t.state.Running != nil || ticket.Count != t.state.Further+1:
		return errOutOfTurn
	}
	t.state.Further++
	t.state.Running = make(chan struct{})
	return nil
}

// Leave ends the turn. It returns false if the part has ended meanwhile.
func (t *Turns) Leave(hasFailed bool) (isOpen bool) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	close(t.state.Running)
	t.state.Running, t.state.HasFailed = nil, hasFailed
	return !t.isOver
}

// End refuses further requests.
func (t *Turns) End() TurnState {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.isOver = true
	return t.state
}

package participant

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	firstQuestionDelay = 10 * time.Millisecond
	lastQuestionDelay  = 80 * time.Millisecond
	briefWait          = 30 * time.Millisecond
	standstillWait     = 500 * time.Millisecond
	longestWait        = 5 * time.Second
	queuePause         = 2 * time.Second
)

// Room says how many calls the application's pool can serve beside those in the places.
type Room struct {
	HasSpare  bool
	MaxPassed int // of blockers and the call in the spare place together
}

// AmpleRoom is that of a pool without a limit.
var AmpleRoom = Room{HasSpare: true, MaxPassed: math.MaxInt}

// Place is the right to run a function or a joined request.
type Place int

const (
	NoPlace Place = iota
	ordinaryPlace
	sparePlace
	blockerPass
	openPlace   // an ordinary one that an open part has
	callerPlace // an ordinary one that a caller has
)

// patience says when a waiting call is refused.
type patience int

const (
	untilStandstill patience = iota
	brief                    // the call may not wait, but may be one that the work in the places waits for
	untilLongestWait
	ofCaller // the same, for work that this process has begun
)

type waiter struct {
	xid       string
	patience  patience
	arrivedAt time.Time
	granted   chan Place
}

// Places limits the functions that run at the same time, by the rules of docs/internals/places.md.
// Set its exported fields before the first call.
type Places struct {
	Count, MaxQueued int
	Room             Room
	IsHolder         func(xid string) bool // the transaction has a prepared branch in this process
	Ask              func() Blockers

	mutex    sync.Mutex
	taken    [blockerPass + 1]int
	queue    []*waiter
	queued   int       // waiters that count for MaxQueued
	open     int       // ordinary places that open parts have
	callers  int       // ordinary places that callers have
	openedAt time.Time // when such a part has last become open
	freedAt  time.Time // when an ordinary place has last come free
	failedAt time.Time // when a call has last waited in vain

	blockers Blockers // the latest answer
	timer    *time.Timer
	delay    time.Duration
	askAt    time.Time
	isAsking bool
}

// TakeForCall waits for a place for a coordinator's call. Release any result but NoPlace.
func (p *Places) TakeForCall(ctx context.Context, xid string) Place {
	return p.take(ctx, xid, untilStandstill)
}

// TakeForRequest does the same for a joined request. No coordinator repeats that, so it waits for the longest time,
// unless open parts have all places.
func (p *Places) TakeForRequest(ctx context.Context, xid string) Place {
	return p.take(ctx, xid, untilLongestWait)
}

// TakeForCaller does the same for a part that this process has begun.
func (p *Places) TakeForCaller(ctx context.Context, xid string) Place {
	place := p.take(ctx, xid, ofCaller)
	if place != ordinaryPlace {
		return place
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.callers++; p.callers == p.Count {
		p.serveQueue()
	}
	return callerPlace
}

func (p *Places) take(ctx context.Context, xid string, patience patience) Place {
	place, w := p.arrive(xid, patience)
	if w == nil {
		return place
	}
	timer := time.NewTimer(briefWait)
	defer timer.Stop()
	for {
		select {
		case place := <-w.granted:
			return place
		case <-timer.C:
		case <-ctx.Done():
		}
		left := p.leaveIfDue(w, ctx.Err() != nil)
		if left <= 0 {
			return <-w.granted
		}
		timer.Reset(min(left, standstillWait)) // open parts may have all places by then
	}
}

// arrive returns a place, or else the call's entry in the queue.
func (p *Places) arrive(xid string, patience patience) (Place, *waiter) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if place := p.claim(xid, patience); place != NoPlace {
		p.schedule()
		return place, nil
	}
	w := &waiter{xid, patience, time.Now(), make(chan Place, 1)}
	isPaused := p.failedAt.After(p.freedAt) && w.arrivedAt.Sub(p.failedAt) < queuePause
	if patience == untilStandstill && (p.queued >= p.MaxQueued || isPaused) {
		w.patience = brief
	} else if patience == untilStandstill {
		p.queued++
	}
	p.queue = append(p.queue, w)
	p.schedule()
	return NoPlace, w
}

// leaveIfDue returns how long the call may still wait. If that is not positive, w.granted has the result.
func (p *Places) leaveIfDue(w *waiter, isCancelled bool) time.Duration {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	position, limit := slices.Index(p.queue, w), longestWait
	if position < 0 {
		return 0
	}
	switch w.patience {
	case brief:
		limit = briefWait
	case untilStandstill:
		limit = min(limit, max(0, p.freedAt.Sub(w.arrivedAt))+standstillWait)
	case untilLongestWait, ofCaller:
		if p.open >= p.Count {
			limit = min(limit, p.openedAt.Sub(w.arrivedAt)+standstillWait)
		}
	}
	if left := limit - time.Since(w.arrivedAt); left > 0 && !isCancelled {
		return left
	}
	if w.patience == untilStandstill && !isCancelled {
		p.failedAt = time.Now()
	}
	p.queue = slices.Delete(p.queue, position, position+1)
	p.grant(w, NoPlace)
	p.schedule()
	return 0
}

// KeepOpen notes that an open part has the place. Release the result instead of the argument.
func (p *Places) KeepOpen(place Place) Place {
	if place != ordinaryPlace && place != callerPlace {
		return place
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if place == callerPlace {
		p.callers--
	}
	p.open, p.openedAt = p.open+1, time.Now()
	return openPlace
}

// AreAllOpen is true if open parts have all places.
func (p *Places) AreAllOpen() bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.open >= p.Count
}

func (p *Places) Release(place Place) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if place == callerPlace {
		p.callers, place = p.callers-1, ordinaryPlace
	}
	if place == openPlace {
		p.open, place = p.open-1, ordinaryPlace
	}
	if p.taken[place]--; place == ordinaryPlace {
		p.freedAt = time.Now()
		p.restartDelay()
	}
	p.serveQueue()
}

// InUse also counts the calls that have passed without an ordinary place.
func (p *Places) InUse() int {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.taken[ordinaryPlace] + p.taken[sparePlace] + p.taken[blockerPass]
}

// ask runs on the timer's goroutine.
func (p *Places) ask() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.isAsking || len(p.queue) == 0 || time.Now().Before(p.askAt) {
		return
	}
	dueAt := p.askAt
	p.isAsking = true
	p.mutex.Unlock()
	blockers := p.Ask()
	p.mutex.Lock()
	p.isAsking, p.blockers = false, blockers
	if p.askAt.Equal(dueAt) { // no place has come free meanwhile
		p.delay = min(2*p.delay, lastQuestionDelay)
		p.askAt = time.Now().Add(p.delay)
	}
	p.serveQueue()
}

// The remaining methods need the mutex.

// claim takes what a call of the transaction may have now. No ordinary place is free while calls wait.
func (p *Places) claim(xid string, patience patience) (place Place) {
	switch {
	case p.taken[ordinaryPlace] < p.Count:
		place = ordinaryPlace
	case p.taken[sparePlace]+p.taken[blockerPass] >= p.Room.MaxPassed:
		return NoPlace
	case p.blockers.IsExact && slices.Contains(p.blockers.XIDs, xid):
		place = blockerPass
	case p.Room.HasSpare && p.taken[sparePlace] == 0 && (p.IsHolder(xid) || slices.Contains(p.blockers.XIDs, xid)):
		place = sparePlace
	case p.taken[sparePlace] == 0 && patience == untilLongestWait && p.callers == p.Count:
		place = sparePlace // the callers may be waiting for the service that has sent this request
	default:
		return NoPlace
	}
	// A stream of calls that pass must not put the question off.
	if p.taken[place]++; place == ordinaryPlace || time.Until(p.askAt) > firstQuestionDelay {
		p.restartDelay()
	}
	return place
}

func (p *Places) serveQueue() {
	p.queue = slices.DeleteFunc(p.queue, func(w *waiter) bool {
		place := p.claim(w.xid, w.patience)
		if place != NoPlace {
			p.grant(w, place)
		}
		return place != NoPlace
	})
	p.schedule()
}

func (p *Places) grant(w *waiter, place Place) {
	if w.patience == untilStandstill {
		p.queued--
	}
	w.granted <- place
}

func (p *Places) restartDelay() {
	p.delay, p.askAt = firstQuestionDelay, time.Now().Add(firstQuestionDelay)
}

// schedule lets the timer run only while calls wait.
func (p *Places) schedule() {
	switch isWanted := len(p.queue) > 0 && !p.isAsking; {
	case isWanted && p.timer == nil:
		p.timer = time.AfterFunc(time.Until(p.askAt), p.ask)
	case isWanted:
		p.timer.Reset(time.Until(p.askAt))
	case p.timer != nil:
		p.timer.Stop()
	}
}

package participant

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	queueTimeout = 500 * time.Millisecond
	queuePause   = 2 * time.Second
)

// Places limits the functions that run at the same time. Waiting calls get a place in the order of their arrival.
type Places struct {
	taken     chan struct{}
	maxQueued int32
	queued    atomic.Int32
	timedOut  atomic.Pointer[time.Time] // when a call has last waited in vain
}

func NewPlaces(maxPrepares, maxQueued int) *Places {
	return &Places{taken: make(chan struct{}, maxPrepares), maxQueued: int32(maxQueued)}
}

// TakeSoon takes a place for a coordinator's call. After a wait in vain no call waits for a while: the service is
// overloaded, or the work waits for decisions that the waiting calls keep from arriving.
func (p *Places) TakeSoon(ctx context.Context) bool {
	select {
	case p.taken <- struct{}{}:
		return true
	default:
	}
	defer p.queued.Add(-1)
	if last := p.timedOut.Load(); p.queued.Add(1) > p.maxQueued || last != nil && time.Since(*last) < queuePause {
		return false
	}
	if p.Take(ctx, queueTimeout) {
		return true
	}
	now := time.Now()
	p.timedOut.Store(&now)
	return false
}

func (p *Places) Take(ctx context.Context, timeout time.Duration) bool {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case p.taken <- struct{}{}:
		return true
	case <-timer.C:
	case <-ctx.Done():
	}
	return false
}

func (p *Places) Release() { <-p.taken }

func (p *Places) InUse() int { return len(p.taken) }

package concordat

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	queueTimeout = 500 * time.Millisecond
	queuePause   = 2 * time.Second
)

// places limits the functions that run at the same time. Waiting calls get a place in the order of their arrival.
type places struct {
	taken     chan struct{}
	maxQueued int32
	queued    atomic.Int32
	timedOut  atomic.Pointer[time.Time] // when a call has last waited in vain
}

func newPlaces(options Options) *places {
	return &places{taken: make(chan struct{}, options.MaxPrepares), maxQueued: int32(options.MaxQueued)}
}

// takeSoon takes a place for a coordinator's call. After a wait in vain no call waits for a while: the service is
// overloaded, or the work waits for decisions that the waiting calls keep from arriving.
func (p *places) takeSoon(ctx context.Context) bool {
	select {
	case p.taken <- struct{}{}:
		return true
	default:
	}
	defer p.queued.Add(-1)
	if last := p.timedOut.Load(); p.queued.Add(1) > p.maxQueued || last != nil && time.Since(*last) < queuePause {
		return false
	}
	if p.take(ctx, queueTimeout) {
		return true
	}
	now := time.Now()
	p.timedOut.Store(&now)
	return false
}

func (p *places) take(ctx context.Context, timeout time.Duration) bool {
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

func (p *places) release() { <-p.taken }

func (p *places) inUse() int { return len(p.taken) }

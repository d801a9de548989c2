// Package lease has the rules by which a client keeps its locks. It does no I/O.
// participant-sdk/contract/lease-vectors.json specifies the rules.
package lease

import (
	"slices"
	"sync"
	"time"
)

// Lease is a session as its client sees it: how long it lasts at least, and which claims it has.
// Any goroutine may use it.
type Lease struct {
	now    func() time.Duration
	length time.Duration

	mutex  sync.Mutex
	ends   time.Duration
	claims map[string]func() // cancels the holder; nil while the claim is only asked for
}

// Renewal is the state of a lease when a renewal is sent.
type Renewal struct {
	sent time.Duration
	held []string
}

// New returns the lease of a session whose opening was sent when the clock showed 0. The lease is a sixth shorter
// than the ttl, because a clock that is being corrected runs up to a twelfth slower or faster.
func New(ttl time.Duration, now func() time.Duration) *Lease {
	length := ttl - ttl/6
	return &Lease{now: now, length: length, ends: length, claims: map[string]func(){}}
}

// AttemptTimeout returns how long a renewal waits for one node.
func AttemptTimeout(ttl time.Duration) time.Duration {
	return min(max(ttl/10, 200*time.Millisecond), 2*time.Second)
}

// Left returns how long the lease lasts without a renewal. Once it is 0, it stays 0.
func (l *Lease) Left() time.Duration {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.left()
}

func (l *Lease) left() time.Duration { return max(0, l.ends-l.now()) }

// Pause returns the time until the next renewal.
func (l *Lease) Pause() time.Duration { return l.Left() / 3 }

// Holds reports whether the claim counts as held.
func (l *Lease) Holds(claim string) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.claims[claim] != nil && l.left() > 0
}

// Request notes a claim before its request is sent, so that no renewal frees it.
func (l *Lease) Request(claim string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.claims[claim] = nil
}

// Grant notes that the claim is held, and returns false if the lease is over. The lease calls cancel when the claim is
// lost. That function must not use the lease.
func (l *Lease) Grant(claim string, cancel func()) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.left() == 0 {
		return false
	}
	l.claims[claim] = cancel
	return true
}

// Release forgets a claim, and reports whether the coordinators must be told.
func (l *Lease) Release(claim string) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	_, isKnown := l.claims[claim]
	delete(l.claims, claim)
	return isKnown
}

// Renew is called before a renewal is sent.
func (l *Lease) Renew() Renewal {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	renewal := Renewal{sent: l.now()}
	for claim, cancel := range l.claims {
		if cancel != nil {
			renewal.held = append(renewal.held, claim)
		}
	}
	return renewal
}

// Renewed takes the claims in the answer to a renewal. It cancels the holders of missing claims, and returns the
// unknown ones, which must be freed.
func (l *Lease) Renewed(renewal Renewal, listed []string) (unknown []string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.left() == 0 {
		return nil
	}
	l.ends = max(l.ends, renewal.sent+l.length)
	for _, claim := range renewal.held {
		if !slices.Contains(listed, claim) {
			l.lose(claim)
		}
	}
	for _, claim := range listed {
		if _, isKnown := l.claims[claim]; !isKnown {
			unknown = append(unknown, claim)
		}
	}
	return unknown
}

// End cancels all holders for good.
func (l *Lease) End() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.ends = 0
	for claim := range l.claims {
		l.lose(claim)
	}
}

func (l *Lease) lose(claim string) {
	if cancel := l.claims[claim]; cancel != nil {
		cancel()
	}
	delete(l.claims, claim)
}

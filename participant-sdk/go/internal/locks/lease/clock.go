package lease

import "time"

// The two clocks are not read at the same instant, so a smaller gap means nothing.
const shortestSleep = 50 * time.Millisecond

// Clock measures time that includes the sleep of the machine. Go's monotonic clock may stand still during it, so a
// leap of the wall clock counts too. The zero value is ready. One goroutine at a time may use it.
type Clock struct{ offset, slept time.Duration }

// Elapsed takes the time since the start by both clocks. Its result never falls.
func (c *Clock) Elapsed(monotonic, wall time.Duration) time.Duration {
	if leap := wall - monotonic - c.offset; leap >= shortestSleep {
		c.slept += leap
	}
	c.offset = wall - monotonic
	return monotonic + c.slept
}

// StartClock returns the clock for one [Lease]. It shows 0 now.
func StartClock() func() time.Duration {
	start, clock := time.Now(), Clock{}
	return func() time.Duration {
		now := time.Now()
		return clock.Elapsed(now.Sub(start), now.Round(0).Sub(start))
	}
}

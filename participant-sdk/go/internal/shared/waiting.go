package shared

import (
	"context"
	"math/rand/v2"
	"time"
)

const maxBackoff = 2 * time.Second

// Backoff waits for a random time whose limit doubles with each round, or until the context ends.
func Backoff(ctx context.Context, round int) {
	Pause(ctx, rand.N(min(maxBackoff, 50*time.Millisecond<<min(round, 10))))
}

// Pause waits for the delay, or until the context ends.
func Pause(ctx context.Context, delay time.Duration) {
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
}

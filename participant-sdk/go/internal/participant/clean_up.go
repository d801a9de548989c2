package participant

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	cleanUpInterval   = time.Hour
	cleanUpRetryPause = time.Minute
	cleanUpTimeout    = 30 * time.Second // for one batch, with the wait for its connection
	cleanUpWarnAfter  = time.Hour
)

// CleanUp deletes expired rows. One goroutine calls RunIfDue, and any may call Status.
type CleanUp struct {
	DB  Database
	Log *slog.Logger

	dueAt     time.Time
	hasWarned bool

	mutex       sync.Mutex // for writes to the members below, and for reads by other goroutines
	behindSince time.Time  // zero if the last run has finished
	lastError   string
}

// CleanUpStatus is the member clean_up of the facts.
type CleanUpStatus struct {
	BehindSeconds int64  `json:"behind_seconds"`
	Error         string `json:"error"`
}

func (c *CleanUp) Status() CleanUpStatus {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.behindSince.IsZero() {
		return CleanUpStatus{}
	}
	return CleanUpStatus{int64(time.Since(c.behindSince).Seconds()), c.lastError}
}

// RunIfDue deletes batches until none is left or one fails. It does nothing before the SQL functions are installed.
func (c *CleanUp) RunIfDue(ctx context.Context) {
	for c.DB.IsInstalled() && ctx.Err() == nil {
		if !c.hasWarned && !c.behindSince.IsZero() && time.Since(c.behindSince) > cleanUpWarnAfter {
			c.hasWarned = true
			c.Log.Warn("concordat: clean_up_behind: clean-up has not finished for more than an hour")
		}
		if time.Now().Before(c.dueAt) {
			return
		}
		c.deleteBatch(ctx)
	}
}

func (c *CleanUp) deleteBatch(ctx context.Context) {
	if c.behindSince.IsZero() {
		c.set(time.Now(), "")
	}
	limited, cancel := context.WithTimeout(ctx, cleanUpTimeout)
	defer cancel()
	switch hasMore, err := c.DB.Forget(limited); {
	case ctx.Err() != nil: // the service stops
	case err != nil:
		text := shared.FirstLine(err.Error())
		if text != c.lastError {
			c.Log.Warn("concordat: clean_up_failed: " + text)
		}
		c.dueAt = time.Now().Add(cleanUpRetryPause)
		c.set(c.behindSince, text)
	case hasMore:
		c.set(c.behindSince, "")
	default:
		c.dueAt, c.hasWarned = time.Now().Add(cleanUpInterval), false
		c.set(time.Time{}, "")
	}
}

func (c *CleanUp) set(behindSince time.Time, lastError string) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.behindSince, c.lastError = behindSince, lastError
}

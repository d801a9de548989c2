package events

import (
	"hash/maphash"
	"sync"
	"time"
)

const rememberedIDs = 1024

var seed = maphash.MakeSeed()

// Schedule lets one of many goroutines do a periodic task. Its zero value is due.
type Schedule struct {
	mutex sync.Mutex
	dueAt time.Time
}

// Claim reports whether the task is due. If so, it is due again after the interval.
func (s *Schedule) Claim(interval time.Duration) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	isDue := !time.Now().Before(s.dueAt)
	if isDue {
		s.dueAt = time.Now().Add(interval)
	}
	return isDue
}

// DueIn replaces the time at which the task is due.
func (s *Schedule) DueIn(delay time.Duration) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.dueAt = time.Now().Add(delay)
}

// Consumer is what the partitions of one consumer share. Any goroutine may use it.
type Consumer struct {
	Health, ConflictLog Schedule

	mutex    sync.Mutex
	contents map[uint64]Content // of the last handled records, by the hash of the id
	order    []uint64
}

// Content has the hashes of a record's key and payload.
type Content [2]uint64

func ContentOf(key, value []byte) Content {
	return Content{maphash.Bytes(seed, key), maphash.Bytes(seed, value)}
}

// Differs remembers a handled record. For a duplicate, it reports whether the handled record had another content.
func (c *Consumer) Differs(record Record, content Content, isHandled bool) bool {
	if record.ID() == "" {
		return false
	}
	id := maphash.String(seed, record.Topic+"\x00"+record.Headers["ce_source"]+"\x00"+record.ID())
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if earlier, isKnown := c.contents[id]; !isHandled {
		return isKnown && earlier != content
	}
	if c.contents == nil {
		c.contents = map[uint64]Content{}
	}
	if len(c.order) == rememberedIDs {
		delete(c.contents, c.order[0])
		c.order = c.order[1:]
	}
	c.contents[id], c.order = content, append(c.order, id)
	return false
}

package franz

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	pollTimeout    = 100 * time.Millisecond
	pollRecords    = 100
	commitInterval = time.Second
	resumeInterval = 5 * time.Second
	firstBackoff   = 100 * time.Millisecond
)

type partition[Tx any] struct {
	*concordat.Cursor[Tx]
	place      place
	hasResumed bool
	isReading  bool
	committed  string // a checkpoint
	resumeAt   time.Time
	backoff    time.Duration
}

// consumer has two clients: a member of the group that fetches nothing, and a reader outside the group. A member
// silently ignores a seek in a partition that it has not begun to read.
type consumer[Tx any] struct {
	Options
	service *concordat.Participants[Tx]
	handle  func(context.Context, Tx, *kgo.Record) error
	reader  *kgo.Client

	rebalances atomic.Int32 // callbacks that wait for the mutex
	mutex      sync.Mutex
	partitions map[place]*partition[Tx]
	commitAt   time.Time
}

func (c *consumer[Tx]) turn(ctx context.Context, member *kgo.Client) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for _, p := range c.partitions {
		if !c.mustYield(ctx) && time.Now().After(p.resumeAt) {
			if err := c.resume(ctx, p); err != nil && ctx.Err() == nil {
				c.backOff(p, err)
			}
		}
	}
	brief, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	c.reader.PollRecords(brief, pollRecords).EachPartition(func(fetched kgo.FetchTopicPartition) {
		if p := c.partitions[place{fetched.Topic, fetched.Partition}]; p != nil && p.isReading {
			c.process(ctx, p, fetched)
		}
	})
	if time.Now().After(c.commitAt) {
		c.commit(ctx, member)
		var noWait context.Context
		for _, failure := range member.PollFetches(noWait).Errors() {
			c.Log.Warn("concordat: the consumer group has failed", "topic", failure.Topic, "error", failure.Err)
		}
	}
}

func (c *consumer[Tx]) mustYield(ctx context.Context) bool {
	return ctx.Err() != nil || c.rebalances.Load() > 0
}

func (c *consumer[Tx]) resume(ctx context.Context, p *partition[Tx]) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if !p.hasResumed {
		if err := c.findStart(ctx, p); err != nil {
			return err
		}
	}
	before := p.Offset
	if err := p.Resume(ctx); err != nil {
		return err
	}
	p.hasResumed, p.resumeAt = true, time.Now().Add(resumeInterval)
	if p.isReading && p.Offset == before {
		return nil
	}
	return c.seek(ctx, p)
}

func (c *consumer[Tx]) findStart(ctx context.Context, p *partition[Tx]) (err error) {
	if p.Offset, p.Checkpoint, err = p.place.committed(ctx, c.reader, c.Group); err != nil || p.Offset >= 0 {
		return err
	}
	if !c.StartAtEnd {
		p.Offset, err = p.place.offsetAt(ctx, c.reader, earliest)
	} else if err = p.Resume(ctx); err == nil && p.Offset < 0 {
		p.Offset, err = p.place.offsetAt(ctx, c.reader, latest)
	}
	return err
}

func (c *consumer[Tx]) seek(ctx context.Context, p *partition[Tx]) error {
	c.stopReading(p)
	first, firstErr := p.place.offsetAt(ctx, c.reader, earliest)
	end, endErr := p.place.offsetAt(ctx, c.reader, latest)
	if err := cmp.Or(firstErr, endErr); err != nil {
		return err
	}
	start := first
	switch {
	case p.Offset < first:
		c.Log.Error(fmt.Sprintf("concordat: the consumer of %s cannot read offsets %d to %d: Kafka has deleted them",
			p.place, p.Offset, first-1))
	case p.Offset > end:
		c.Log.Error("concordat: the partition ends before the offset, so the consumer reads it from its start",
			"partition", p.place, "offset", p.Offset)
	default:
		start = p.Offset
	}
	at := map[int32]kgo.Offset{p.place.Partition: kgo.NewOffset().At(start)}
	c.reader.AddConsumePartitions(map[string]map[int32]kgo.Offset{p.place.Topic: at})
	p.isReading = true
	return nil
}

// stopReading also drops the records that the client has fetched.
func (c *consumer[Tx]) stopReading(p *partition[Tx]) {
	if p.isReading {
		c.reader.RemoveConsumePartitions(map[string][]int32{p.place.Topic: {p.place.Partition}})
	}
	p.isReading = false
}

func (c *consumer[Tx]) process(ctx context.Context, p *partition[Tx], fetched kgo.FetchTopicPartition) {
	for _, record := range fetched.Records {
		if c.mustYield(ctx) {
			c.stopReading(p)
			p.resumeAt = time.Now()
			return
		}
		handle := func(ctx context.Context, tx Tx) error { return c.handle(ctx, tx, record) }
		if err := p.Process(context.WithoutCancel(ctx), record, record.Key, record.Value, handle); err != nil {
			c.backOff(p, err)
			return
		}
		p.backoff = 0
	}
	if fetched.Err != nil {
		c.backOff(p, fetched.Err)
	}
}

func (c *consumer[Tx]) backOff(p *partition[Tx], err error) {
	c.stopReading(p)
	p.backoff = min(resumeInterval, max(firstBackoff, 2*p.backoff))
	p.resumeAt = time.Now().Add(p.backoff)
	c.Log.Warn("concordat: the consumer tries again", "partition", p.place, "offset", p.Offset, "error", err)
}

func (c *consumer[Tx]) commit(ctx context.Context, member *kgo.Client) {
	moved := map[place]position{}
	for _, p := range c.partitions {
		if p.hasResumed && p.Checkpoint != p.committed {
			moved[p.place] = position{p.Offset, p.Checkpoint}
		}
	}
	if err := commit(context.WithoutCancel(ctx), member, moved); err != nil {
		c.Log.Warn("concordat: Kafka has not stored the offsets", "error", err)
		clear(moved)
	}
	for place, position := range moved {
		c.partitions[place].committed = position.checkpoint
	}
	c.commitAt = time.Now().Add(commitInterval)
}

// interrupt takes the mutex after the current record.
func (c *consumer[Tx]) interrupt() {
	c.rebalances.Add(1)
	c.mutex.Lock()
	c.rebalances.Add(-1)
}

func (c *consumer[Tx]) assign(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
	c.interrupt()
	defer c.mutex.Unlock()
	c.forget(assigned)
	for topic, numbers := range assigned {
		for _, number := range numbers {
			p := &partition[Tx]{Cursor: c.service.Cursor(c.Name, topic, number), place: place{topic, number}}
			p.MaxAttempts, c.partitions[p.place] = c.MaxAttempts, p
		}
	}
}

func (c *consumer[Tx]) revoke(ctx context.Context, member *kgo.Client, revoked map[string][]int32) {
	c.interrupt()
	defer c.mutex.Unlock()
	c.commit(ctx, member)
	c.forget(revoked)
}

func (c *consumer[Tx]) lose(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
	c.interrupt()
	defer c.mutex.Unlock()
	c.forget(lost)
}

func (c *consumer[Tx]) forget(gone map[string][]int32) {
	for place, p := range c.partitions {
		if slices.Contains(gone[place.Topic], place.Partition) {
			c.stopReading(p)
			delete(c.partitions, place)
		}
	}
}

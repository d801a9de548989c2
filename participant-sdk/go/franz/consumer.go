package franz

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/twmb/franz-go/pkg/kerr"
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
	readTo     int64  // the offset after the last marker of a transaction, since the client began to read
	committed  string // a checkpoint
	resumeAt   time.Time
	backoff    time.Duration
	lookups    chan lookup // while one runs, or waits to be used
}

// consumer has two clients: a member of the group that fetches nothing, and a reader outside the group. A member
// silently ignores a seek in a partition that it has not begun to read.
type consumer[Tx any] struct {
	Options
	service *concordat.Participants[Tx]
	handle  func(context.Context, Tx, *kgo.Record) error

	rebalances    atomic.Int32 // callbacks that wait for the mutex
	isMemberStale atomic.Bool  // the member knows a topic by the id that it had before it was recreated
	mutex         sync.Mutex
	reader        *kgo.Client
	isReaderStale bool // it may know the id of a deleted topic
	partitions    map[place]*partition[Tx]
	hadOffset     map[place]bool // the group has had an offset there. It outlasts assignments
	commitAt      time.Time
	checkAt       time.Time
}

func (c *consumer[Tx]) turn(ctx context.Context, member *kgo.Client) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.isReaderStale {
		c.replaceReader()
		member.ForceMetadataRefresh()
	}
	wait := pollTimeout
	for _, p := range c.partitions {
		if !c.mustYield(ctx) && c.isDue(ctx, p) {
			if err := c.resume(ctx, p); err != nil && ctx.Err() == nil {
				p.StoreError(ctx, err)
				c.backOff(p, err)
			}
		}
		if !c.mustYield(ctx) && p.Retry(context.WithoutCancel(ctx), c.handleParked) {
			wait = time.Millisecond
		}
	}
	brief, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	fetches := c.reader.PollRecords(brief, max(pollRecords, c.BatchRecords))
	fetches.EachPartition(func(fetched kgo.FetchTopicPartition) {
		if p := c.partitions[place{fetched.Topic, fetched.Partition}]; p != nil && p.isReading {
			c.process(ctx, p, fetched)
		}
	})
	if time.Now().After(c.commitAt) {
		if len(c.moved()) > 0 || time.Now().After(c.checkAt) {
			c.commit(ctx, member)
		}
		c.commitAt = time.Now().Add(commitInterval)
		var noWait context.Context
		for _, failure := range member.PollFetches(noWait).Errors() {
			c.Log.Warn("concordat: the consumer group has failed", "topic", failure.Topic, "error", failure.Err)
		}
	}
}

func (c *consumer[Tx]) maintain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	c.service.MaintainInbox(ctx, c.Name)
}

func (c *consumer[Tx]) handleParked(ctx context.Context, tx Tx, parked concordat.ParkedRecord) error {
	return c.handle(ctx, tx, recordOf(parked))
}

// recordOf takes a *kgo.Record or a parked record. The latter gets no Attrs, because only franz-go can set them.
func recordOf(record any) *kgo.Record {
	parked, isParked := record.(concordat.ParkedRecord)
	if !isParked {
		return record.(*kgo.Record)
	}
	rebuilt := &kgo.Record{
		Topic: parked.Topic, Partition: parked.Partition, Offset: parked.Offset, Timestamp: parked.Time,
		Key: parked.Key, Value: parked.Value, Context: context.Background(),
	}
	for _, header := range parked.Headers {
		rebuilt.Headers = append(rebuilt.Headers, kgo.RecordHeader(header))
	}
	return rebuilt
}

// replaceReader is needed because a client never fetches from a topic whose id has changed.
func (c *consumer[Tx]) replaceReader() {
	reader, err := newReader(c.Kafka)
	if err != nil {
		c.Log.Error("concordat: the consumer cannot replace its Kafka client", "error", err)
		return
	}
	c.reader.Close()
	c.reader, c.isReaderStale = reader, false
	for _, p := range c.partitions {
		p.lookups = nil
		if p.isReading {
			p.isReading, p.resumeAt = false, time.Time{}
		}
	}
}

func (c *consumer[Tx]) mustYield(ctx context.Context) bool {
	return ctx.Err() != nil || c.rebalances.Load() > 0
}

func (c *consumer[Tx]) resume(ctx context.Context, p *partition[Tx]) (err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if p.isReading {
		if err := p.SkipTo(ctx, p.readTo); err != nil {
			return err
		}
	}
	before := p.Offset
	if p.isReading {
		err = p.Locate(ctx, nil)
	} else {
		err = c.locateInRange(ctx, p)
	}
	if err != nil {
		return err
	}
	p.hasResumed, p.resumeAt = true, time.Now().Add(resumeInterval)
	if !p.isReading || p.Offset != before {
		c.stopReading(p)
		at := map[int32]kgo.Offset{p.place.Partition: kgo.NewOffset().At(p.Offset)}
		c.reader.AddConsumePartitions(map[string]map[int32]kgo.Offset{p.place.Topic: at})
		p.isReading, p.readTo = true, 0
	}
	return nil
}

// isDue first starts a lookup if the partition needs one. That runs beside the loop, so that an unreachable broker
// delays no other.
func (c *consumer[Tx]) isDue(ctx context.Context, p *partition[Tx]) bool {
	if time.Now().Before(p.resumeAt) {
		return false
	}
	if !p.isReading && p.lookups == nil {
		wanted := lookup{place: p.place, needsGroup: !p.hasResumed, needsCount: !p.hasResumed && c.StartAtEnd}
		// The client asks any broker for metadata, also an unreachable one, so the first attempts give up soon.
		wanted.patience = min(requestTimeout, time.Second+10*p.backoff)
		reader, lookups := c.reader, make(chan lookup, 1)
		p.lookups = lookups
		go func() { lookups <- wanted.run(ctx, reader, c.Group) }()
	}
	return p.isReading || len(p.lookups) > 0
}

func (c *consumer[Tx]) locateInRange(ctx context.Context, p *partition[Tx]) error {
	found := <-p.lookups
	p.lookups = nil
	if found.err != nil {
		return found.err
	}
	hasVanished := false
	if found.needsGroup {
		p.Offset, p.Checkpoint = found.group.offset, found.group.checkpoint
		hasVanished = p.Offset < 0 && c.hadOffset[p.place]
		c.hadOffset[p.place] = c.hadOffset[p.place] || p.Offset >= 0
	}
	if hasVanished {
		found.offsets.LatestPartitions = 0
	}
	if p.Offset > found.offsets.End {
		c.Log.Error("concordat: the partition ends before the offset, so the consumer reads it from its start",
			"partition", p.place, "offset", p.Offset)
		p.Offset, found.offsets.LatestPartitions = -1, 0
	}
	err := p.Locate(ctx, &found.offsets)
	if err == nil && hasVanished {
		c.Log.Warn("concordat: the consumer starts again at the earliest offset: "+
			"the group's offset has vanished, as it does when a topic is recreated", "partition", p.place)
		delete(c.hadOffset, p.place)
	}
	return err
}

// stopReading also drops the records that the client has fetched.
func (c *consumer[Tx]) stopReading(p *partition[Tx]) {
	if p.isReading {
		c.reader.RemoveConsumePartitions(map[string][]int32{p.place.Topic: {p.place.Partition}})
	}
	p.isReading = false
}

func (c *consumer[Tx]) process(ctx context.Context, p *partition[Tx], fetched kgo.FetchTopicPartition) {
	var waiting []concordat.BatchRecord[Tx]
	for _, record := range fetched.Records {
		if record.Attrs.IsControl() {
			p.readTo = record.Offset + 1 // stopReading makes it void
			continue
		}
		handle := func(ctx context.Context, tx Tx) error { return c.handle(ctx, tx, record) }
		waiting = append(waiting,
			concordat.BatchRecord[Tx]{Record: record, Key: record.Key, Value: record.Value, Handle: handle})
	}
	for len(waiting) > 0 {
		if c.mustYield(ctx) {
			c.stopReading(p)
			p.resumeAt = time.Now()
			return
		}
		taken, err := p.ProcessBatch(context.WithoutCancel(ctx), waiting[:min(len(waiting), c.BatchRecords)])
		if err != nil {
			c.backOff(p, err)
			return
		}
		waiting, p.backoff = waiting[taken:], 0
	}
	if fetched.Err != nil {
		p.StoreError(ctx, fetched.Err)
		c.backOff(p, fetched.Err)
	}
}

func (c *consumer[Tx]) backOff(p *partition[Tx], err error) {
	c.stopReading(p)
	c.isReaderStale = c.isReaderStale || errors.Is(err, kerr.UnknownTopicID)
	p.backoff = min(resumeInterval, max(firstBackoff, 2*p.backoff))
	p.resumeAt = time.Now().Add(p.backoff)
	c.Log.Warn("concordat: the consumer tries again", "partition", p.place, "offset", p.Offset, "error", err)
}

func (c *consumer[Tx]) moved() map[place]position {
	moved := map[place]position{}
	for _, p := range c.partitions {
		if p.hasResumed && p.Offset >= 0 && p.Checkpoint != p.committed {
			moved[p.place] = position{p.Offset, p.Checkpoint}
		}
	}
	return moved
}

// dropStaleCursors finds recreated topics: Kafka deletes a group's offsets with their topic.
func (c *consumer[Tx]) dropStaleCursors(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var places []place
	for _, p := range c.partitions {
		if p.hasResumed && c.hadOffset[p.place] {
			places = append(places, p.place)
		}
	}
	found, err := committed(ctx, c.reader, c.Group, places...)
	if err != nil {
		return err
	}
	for _, place := range places {
		if found[place].offset < 0 {
			c.stopReading(c.partitions[place])
			c.add(place)
			c.isReaderStale = true
		}
	}
	return nil
}

// commit first checks the group's offsets, because it would hide that they have vanished.
func (c *consumer[Tx]) commit(ctx context.Context, member *kgo.Client) {
	if len(c.moved()) > 0 {
		ctx = context.WithoutCancel(ctx)
	}
	err := c.dropStaleCursors(ctx)
	moved := c.moved()
	if err == nil {
		err = commit(ctx, member, moved)
	}
	if err != nil && ctx.Err() == nil {
		c.Log.Warn("concordat: Kafka has not stored the offsets", "error", err)
		if errors.Is(err, kerr.UnknownTopicID) {
			c.isMemberStale.Store(true)
		}
		clear(moved)
	}
	for place, position := range moved {
		c.partitions[place].committed, c.hadOffset[place] = position.checkpoint, true
	}
	c.checkAt = time.Now().Add(resumeInterval)
}

// interrupt takes the mutex after the current transaction.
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
			c.add(place{topic, number})
		}
	}
}

func (c *consumer[Tx]) add(place place) {
	p := &partition[Tx]{Cursor: c.service.Cursor(c.Name, place.Topic, place.Partition), place: place}
	p.MaxAttempts, c.partitions[place] = c.MaxAttempts, p
	if c.IDOf != nil {
		p.IDOf = func(record any) string { return c.IDOf(recordOf(record)) }
	}
}

func (c *consumer[Tx]) revoke(ctx context.Context, member *kgo.Client, revoked map[string][]int32) {
	c.interrupt()
	defer c.mutex.Unlock()
	if len(c.moved()) > 0 {
		c.commit(ctx, member)
	}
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

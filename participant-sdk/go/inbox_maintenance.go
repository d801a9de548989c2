package concordat

import (
	"context"
	"encoding/json"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
)

const (
	healthInterval = 5 * time.Second
	trimInterval   = time.Minute
)

// MaintainInbox updates the consumer's gauges, and lets old ids expire if the database has a retention. An adapter that
// uses a [Cursor] calls it in each turn of its loop. It uses the database only when something is due.
func (p *Participants[Tx]) MaintainInbox(ctx context.Context, consumer string) {
	p.protocol.measureInbox(ctx, consumer)
	p.protocol.trimInbox(ctx)
}

// measureInbox logs nothing, because the partitions report a database that fails.
func (p *protocol[Tx]) measureInbox(ctx context.Context, consumer string) {
	if !p.consumerNamed(consumer).Health.Claim(healthInterval) {
		return
	}
	var health struct {
		Parked  float64 `json:"parked"`
		Blocked float64 `json:"blocked_seconds"`
		Lost    float64 `json:"lost_offsets"`
	}
	answer, err := p.callInbox(ctx, "inbox_health", consumer)
	if err == nil && json.Unmarshal([]byte(answer), &health) == nil {
		p.metrics.Set(participant.ParkedMetric, consumer, health.Parked)
		p.metrics.Set(participant.BlockedMetric, consumer, health.Blocked)
		p.metrics.Set(participant.LostMetric, consumer, health.Lost)
	}
}

func (p *protocol[Tx]) trimInbox(ctx context.Context) {
	if !p.trimming.Claim(trimInterval) {
		return
	}
	switch answer, err := p.callInbox(ctx, "inbox_trim"); {
	case err == nil && answer != "0":
		p.trimming.DueIn(0)
	case err != nil && ctx.Err() == nil:
		p.options.Log.Warn("concordat: the inbox cannot delete old ids, and tries again in a minute", "error", err)
	}
}

func (p *protocol[Tx]) consumerNamed(name string) *events.Consumer {
	found, _ := p.consumers.LoadOrStore(name, &events.Consumer{})
	return found.(*events.Consumer)
}

// callInbox calls a function in a transaction of its own.
func (p *protocol[Tx]) callInbox(ctx context.Context, function string, values ...any) (answer string, err error) {
	err = p.transactInbox(ctx, func(tx adapters.Transaction[Tx]) (err error) {
		answer, err = p.db.CallInbox(ctx, adapters.Limited(tx.Query), function, values...)
		return err
	})
	return answer, err
}

func (p *protocol[Tx]) transactInbox(ctx context.Context, work func(adapters.Transaction[Tx]) error) error {
	if err := p.db.Refresh(ctx, p.pool); err != nil {
		return err
	}
	return transact(ctx, p.store, p.options.PoolTimeout, work)
}

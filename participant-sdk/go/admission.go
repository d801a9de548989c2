package concordat

import (
	"context"
	"errors"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/joining"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// admit lets new work wait for a place, or puts it off. It lets all other calls through.
func (p *Participants[Tx]) admit(ctx context.Context, c *participant.Call) (string, error) {
	switch {
	case !p.needsPlace(c):
		return p.protocol.Answer(ctx, c)
	case c.Operation == shared.Prepare:
		return p.repetitions.Answer(c, func() (string, error) { return p.answerInPlace(ctx, c) })
	}
	return p.answerInPlace(ctx, c)
}

// needsPlace is false for the repeated prepare of a prepared branch: the work in all places may wait for its locks.
func (p *Participants[Tx]) needsPlace(c *participant.Call) bool {
	return c.IsWork() && !c.IsJoined() && (c.Operation != shared.Prepare || !p.protocol.tracker.Has(c.BranchKey))
}

func (p *Participants[Tx]) answerInPlace(ctx context.Context, c *participant.Call) (string, error) {
	if !p.takesWork() {
		return "", participant.Busy()
	}
	if p.protocol.canShareEntry(c) {
		p.protocol.entries.Announce(c)
		defer p.protocol.entries.Withdraw(c)
	}
	if place := p.places.TakeForCall(ctx, c.XID); place != participant.NoPlace {
		defer p.places.Release(place)
		if p.takesWork() { // checked in the place, so that Stop sees all work that passes
			return p.protocol.Answer(ctx, c)
		}
	}
	return "", participant.Busy()
}

// placeForPart waits for the place of a joined part. A stop refuses only the requests of other services, because the
// application may still be draining the requests and records for which it begins parts itself.
func (p *Participants[Tx]) placeForPart(ctx context.Context, part *joining.Part) (participant.Place, error) {
	take := p.places.TakeForRequest
	if part.IsLocal {
		take = p.places.TakeForCaller
	}
	if place := take(ctx, part.XID); place != participant.NoPlace {
		if p.takesWork() || part.IsLocal && p.canTrackMore() {
			return place, nil
		}
		p.places.Release(place)
	} else if ctx.Err() != nil {
		return place, joining.PartUnavailable(context.Cause(ctx))
	}
	p.protocol.metrics.Count(participant.NotDoneMetric, "overloaded")
	const remedy = ": try again, or raise MaxPrepares and the size of the pool"
	cause := "the service is busy" + remedy
	if p.isStopping.Load() && !part.IsLocal {
		cause = "the service is stopping"
	} else if p.places.AreAllOpen() {
		cause = "the service is busy with open parts" + remedy
	}
	return participant.NoPlace, joining.PartUnavailable(errors.New(cause))
}

func (p *Participants[Tx]) takesWork() bool {
	return !p.isStopping.Load() && p.canTrackMore()
}

func (p *Participants[Tx]) canTrackMore() bool {
	return p.protocol.tracker.Size() < participant.MaxTrackedBranches
}

// roomOfPool keeps a connection for decisions, and then one for a blocker. The spare place comes last, because its
// call may wait for a row. On MySQL no blocker passes without it.
func (p *Participants[Tx]) roomOfPool() participant.Room {
	if p.options.MaxPrepares == 1 { // the service may rely on one function at a time
		return participant.Room{}
	}
	room, connections := participant.AmpleRoom, connectionsOf(p.protocol.store)
	if connections == 0 || p.mysqlDecisions != nil {
		return room
	}
	left := connections - p.options.MaxPrepares
	if !p.hasSecondPool && (p.lender == nil || p.lender.IsPinning) {
		if left--; p.lender == nil || adapters.IsTooSmallToPin(connections) {
			room.MaxPassed = left
		}
	}
	room.HasSpare = left >= 2
	return room
}

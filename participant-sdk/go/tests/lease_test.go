package tests

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/locks/lease"
)

func TestTheLeaseKeepsToItsVectors(t *testing.T) {
	var vectors struct {
		Attempts []struct{ TTL, Timeout time.Duration }
		Cases    []struct {
			Name   string
			TTL    time.Duration
			Events []json.RawMessage
		}
	}
	text, err := os.ReadFile("../../contract/lease-vectors.json")
	must(t, err)
	must(t, json.Unmarshal(text, &vectors))
	equal(t, len(vectors.Attempts) > 0 && len(vectors.Cases) > 0, true)
	for _, one := range vectors.Attempts {
		equal(t, lease.AttemptTimeout(one.TTL*time.Millisecond), one.Timeout*time.Millisecond)
	}
	for _, one := range vectors.Cases {
		player := &leasePlayer{}
		player.Lease = lease.New(one.TTL*time.Millisecond, func() time.Duration { return player.now })
		for _, event := range one.Events {
			for name, got := range player.play(t, event) {
				if want := member(t, event, name); want != nil && fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("%s: %s is %v after %s", one.Name, name, got, event)
				}
			}
		}
	}
}

type leasePlayer struct {
	*lease.Lease
	now            time.Duration
	renewal        lease.Renewal
	asked, cancels []string
}

// play returns all that a vector can expect after the event.
func (p *leasePlayer) play(t *testing.T, text json.RawMessage) map[string]any {
	var event struct {
		At        time.Duration
		Do, Claim string
		Claims    []string
	}
	must(t, json.Unmarshal(text, &event))
	p.now, p.cancels = event.At*time.Millisecond, nil
	var frees []string
	var accepted bool
	switch event.Do {
	case "ask":
		p.Request(event.Claim)
		p.asked = append(p.asked, event.Claim)
	case "grant":
		accepted = p.Grant(event.Claim, func() { p.cancels = append(p.cancels, event.Claim) })
	case "release":
		if p.Release(event.Claim) {
			frees = []string{event.Claim}
		}
	case "renew":
		p.renewal = p.Renew()
	case "renewed":
		frees = p.Renewed(p.renewal, event.Claims)
	case "end":
		p.End()
	default:
		equal(t, event.Do, "wait")
	}
	sorted := func(claims []string) []string { return slices.Sorted(slices.Values(claims)) }
	return map[string]any{
		"left": p.Left().Milliseconds(), "pause": p.Pause().Milliseconds(), "accepted": accepted,
		"frees": sorted(frees), "cancels": sorted(p.cancels),
		"held": slices.DeleteFunc(sorted(p.asked), func(claim string) bool { return !p.Holds(claim) }),
	}
}

func TestTheClockCountsSleepAndNeverRunsBack(t *testing.T) {
	var clock lease.Clock
	for _, seconds := range [][3]time.Duration{{1, 1, 1}, {2, 62, 62}, {3, -500, 63}, {4, -489, 74}} {
		equal(t, clock.Elapsed(seconds[0]*time.Second, seconds[1]*time.Second), seconds[2]*time.Second)
	}
}

package joining

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	addStepTimeout   = 10 * time.Second // an election fits in
	reportTimeout    = 3 * time.Second  // soon afterwards the leader gives a closed part up by itself
	shortestPoll     = 20 * time.Millisecond
	maxEndpointBytes = 200

	carryVote = "carry-vote"
	stayOpen  = "carry-vote, stay-open"
)

// Step sends the requests about the step of one part.
type Step struct {
	Name     string // also the receipt
	nodes    *client.Nodes
	xid      string
	members  map[string]any
	body     []byte
	deadline atomic.Pointer[time.Time] // of the transaction, if the part is open
}

// NewStep follows the part's work. The caller's own step closes the open parts.
func NewStep(part *Part, participant string) *Step {
	s := &Step{Name: shared.RandomID(), nodes: part.Nodes, xid: part.XID}
	s.members = map[string]any{
		"name": s.Name, "participant": participant,
		"joined": map[string]any{
			"callers":  append([]string{}, part.Callers...),
			"endpoint": shared.Shortened(part.Endpoint, maxEndpointBytes),
		},
	}
	if counts := part.Tickets.Counts(); part.IsCaller && len(counts) > 0 {
		s.members["counts"] = counts
	}
	s.body = []byte(shared.MustJSON(s.members))
	return s
}

// Add returns when the step is durable. The answer has a Part if the part stays open.
func (s *Step) Add(ctx context.Context, staysOpen bool) (*client.Document, error) {
	ctx, cancel := context.WithTimeout(ctx, addStepTimeout)
	defer cancel()
	prefer := carryVote
	if staysOpen {
		prefer = stayOpen
	}
	found, err := s.nodes.SendStep(ctx, s.xid, s.body, 0, prefer)
	if err := StepFailure(found, err); err != nil {
		return nil, err
	}
	if !staysOpen {
		found.Part = nil
	} else if found.Part != nil {
		s.noteDeadline(found.Part)
	}
	return found, nil
}

func (s *Step) noteDeadline(part *client.OpenPart) {
	deadline := time.Now().Add(time.Duration(part.RemainingMS) * time.Millisecond)
	s.deadline.Store(&deadline)
}

// TimeLeft is that of an open part.
func (s *Step) TimeLeft() time.Duration { return time.Until(*s.deadline.Load()) }

// AwaitCount returns the answer that closes an open part. It returns nil if the context or the transaction has ended.
func (s *Step) AwaitCount(ctx context.Context) *client.Document {
	for ctx.Err() == nil && s.TimeLeft() > 0 {
		sentAt := time.Now()
		limited, cancel := context.WithTimeout(ctx, s.TimeLeft())
		found, err := s.nodes.PollStep(limited, s.xid, s.body, stayOpen)
		cancel()
		switch {
		case err != nil:
		case found.IsRejection() || found.Part == nil:
			return nil
		case found.Part.Count > 0:
			return found
		default:
			s.noteDeadline(found.Part)
		}
		shared.Pause(ctx, shortestPoll-time.Since(sentAt)) // only a node that does not wait answers so fast
	}
	return nil
}

// ReportFailure aborts the transaction of an open part. The reason must have no data of the application.
func (s *Step) ReportFailure(reason string) {
	ctx, cancel := context.WithTimeout(context.Background(), reportTimeout)
	defer cancel()
	members := maps.Clone(s.members)
	members["failure"] = reason
	_, _ = s.nodes.SendStep(ctx, s.xid, []byte(shared.MustJSON(members)), 0, stayOpen)
}

// AwaitVote returns nil when the leader knows that the step is prepared.
func (s *Step) AwaitVote(ctx context.Context, prefer string) error {
	found, err := s.nodes.AwaitStep(ctx, s.xid, s.body, prefer)
	if err = StepFailure(found, err); err == nil && found.Phase != "prepared" {
		return TransactionClosed(errors.New(cmp.Or(found.LastError, "the step is "+found.Phase)))
	}
	return err
}

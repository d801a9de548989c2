// Package locks keeps the session in which a process holds its locks.
package locks

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/locks/lease"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	leaseCheckInterval = 250 * time.Millisecond // timers do not count the sleep of the machine
	releaseTimeout     = 3 * time.Second
)

// Session renews the lease of all claims of one Locks.
type Session struct {
	Nodes   *client.Nodes
	ID      string
	Lease   *lease.Lease
	attempt time.Duration
	Ctx     context.Context // ends with the lease
	cancel  context.CancelCauseFunc
	loops   sync.WaitGroup
}

type SessionAnswer struct {
	Session string
	Claims  []struct{ Claim string }
}

func OpenSession(ctx context.Context, nodes *client.Nodes, ttl time.Duration, body map[string]any) (*Session, error) {
	s := &Session{Nodes: nodes, attempt: lease.AttemptTimeout(ttl)}
	s.Lease = lease.New(ttl, lease.StartClock())
	request := nodes.NewRequest(http.MethodPost, "/v1/sessions", []byte(shared.MustJSON(body)))
	opened, err := FetchAnswer[SessionAnswer](ctx, request, "session")
	if err != nil {
		return nil, err
	}
	s.ID = opened.Session
	s.Ctx, s.cancel = context.WithCancelCause(context.Background())
	s.loops.Go(s.watch)
	s.loops.Go(s.keepRenewing)
	return s, nil
}

func (s *Session) Path() string { return "/v1/sessions/" + s.ID }

// IsAlive is false for nil.
func (s *Session) IsAlive() bool { return s != nil && s.Lease.Left() > 0 }

// watch cancels the holders when the lease runs out, whatever the renewal does.
func (s *Session) watch() {
	for s.IsAlive() {
		shared.Pause(s.Ctx, min(s.Lease.Left(), leaseCheckInterval))
	}
	s.End()
}

func (s *Session) End() {
	s.Lease.End()
	s.cancel(ErrSessionEnded)
}

func (s *Session) keepRenewing() {
	for s.IsAlive() {
		shared.Pause(s.Ctx, s.Lease.Pause())
		s.renew()
	}
}

func (s *Session) renew() {
	request, renewal := s.Nodes.NewRequest(http.MethodPost, s.Path()+"/renew", nil), s.Lease.Renew()
	request.Attempt = s.attempt
	answer, err := FetchAnswer[SessionAnswer](s.Ctx, request, "session")
	if errors.Is(err, ErrSessionEnded) {
		s.End()
	}
	if err != nil {
		return
	}
	var listed []string
	for _, one := range answer.Claims {
		listed = append(listed, one.Claim)
	}
	for _, claim := range s.Lease.Renewed(renewal, listed) {
		s.loops.Go(func() { s.free(claim) })
	}
}

// Release gives a claim up, whatever has become of it.
func (s *Session) Release(claim string) {
	if s.Lease.Release(claim) {
		s.free(claim)
	}
}

func (s *Session) free(claim string) { s.delete(s.Ctx, "/v1/claims/"+claim+"?session="+s.ID) }

// Close leaves a lease that has run out to the coordinators, because the session's delay must then pass.
func (s *Session) Close() {
	wasAlive := s.IsAlive()
	s.End()
	if wasAlive {
		s.delete(context.Background(), s.Path())
	}
	s.loops.Wait()
}

// delete may fail: a claim is freed again after the next renewal, and a session ends with its ttl.
func (s *Session) delete(ctx context.Context, path string) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	request := s.Nodes.NewRequest(http.MethodDelete, path, nil)
	request.Attempt = s.attempt
	_, _ = request.Fetch(ctx, func(*client.Document) bool { return true })
}

package locks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/client"
)

const Wait = 5 * time.Second // short enough to notice a dead node

var (
	ErrTaken        = errors.New("the lock is taken")
	ErrDeadlock     = errors.New("the wait for the lock would be a deadlock")
	ErrSessionEnded = client.Outage("the session was not renewed in time")

	lockErrors = map[string]error{
		"lock-taken": ErrTaken, "lock-deadlock": ErrDeadlock, "session-ended": ErrSessionEnded,
	}
)

// lockRejection is an answer that no repetition of the request changes.
type lockRejection struct {
	code, detail string
	isOutage     bool
}

func (e lockRejection) Error() string { return "concordat: " + e.detail }

func (e lockRejection) Unwrap() error { return lockErrors[e.code] }

func (e lockRejection) Is(target error) bool { return target == client.ErrOutage && e.isOutage }

func HasCode(err error, codes ...string) bool {
	var rejection lockRejection
	return errors.As(err, &rejection) && slices.Contains(codes, rejection.code)
}

// IsLasting is true for an error that waiting does not end, such as an invalid name or a missing right.
func IsLasting(err error) bool {
	return errors.As(err, new(lockRejection)) && !HasCode(err, "session-ended", "claim-ended")
}

// FetchAnswer decodes the first answer that has the member. An answer without it is the page of a proxy.
func FetchAnswer[Answer any](ctx context.Context, request *client.Exchange, member string) (answer Answer, err error) {
	if len(request.Nodes.Coordinators) == 0 {
		return answer, lockRejection{detail: client.NoCoordinators}
	}
	found, err := request.Fetch(ctx, func(found *client.Document) bool {
		var members map[string]json.RawMessage
		return json.Unmarshal(found.Text, &members) == nil && members[member] != nil
	})
	switch {
	case err != nil:
		return answer, fmt.Errorf("concordat: %w", err)
	case found.IsRejection():
		return answer, lockRejection{found.Code, found.Rejection(), found.IsOutage()}
	}
	err = json.Unmarshal(found.Text, &answer)
	return answer, err
}

func Path(name string) string { return "/v1/locks/" + url.PathEscape(name) }

// EndingWith returns a child of the parent that also ends with the other context, and with its cause.
func EndingWith(parent, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	end := func() { cancel(context.Cause(other)) }
	stop := context.AfterFunc(other, end)
	if other.Err() != nil {
		end()
	}
	return ctx, func() { stop(); cancel(nil) }
}

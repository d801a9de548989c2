package concordat

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/client"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	defaultCutAttempts = 5
	cutOpeningTimeout  = 15 * time.Second // a request waits up to 10 s for its turn, and 2 s for the participants
	cutReleaseTimeout  = 3 * time.Second  // after this time the hold has ended without the request
)

// CutOptions configures [Client.Cut]. Every field is optional.
type CutOptions struct {
	// Participants has registered names. The default is all participants.
	Participants []string
	// Limit is how long commits may be held, at most 2 s. After that the cut is broken. The default is 500 ms.
	Limit time.Duration
	// Attempts is the number of cuts that are tried. The default is 5.
	Attempts int
}

// Cut is a short time in which no transaction is half committed at the chosen participants.
type Cut struct {
	// ID identifies the cut.
	ID string `json:"cut"`
	// Sagas has the xids of unfinished sagas, which the snapshots may show in part.
	Sagas []string `json:"sagas"`
	// Restored is true if the group was restored, so branches may commit without it. Then list the prepared branches
	// before the snapshots, and discard the snapshots if only some show one of these xids as committed.
	Restored bool `json:"restored"`
}

// CutError means that no cut was confirmed: discard the snapshots.
type CutError struct {
	// Code is that of the coordinators, such as "cut-broken", "cut-busy" or "participant-behind". It is "unavailable"
	// if none has answered.
	Code string
	// Reason is a text for people.
	Reason   string
	status   int
	cause    error
	isOutage bool
}

// Error returns the code and the reason.
func (e *CutError) Error() string { return e.Code + ": " + e.Reason }

// Unwrap returns why no coordinator has answered, such as the error of the context.
func (e *CutError) Unwrap() error { return e.cause }

// Cut runs the function during a cut. The function starts one snapshot in each database. Commits wait meanwhile, so
// read the snapshots afterwards, and only if Cut returns nil. After a broken cut the function runs again, and must
// first end its earlier snapshots.
//
// An error or a panic of the function releases the hold and passes unchanged. Other errors are a [*CutError].
func (c *Client) Cut(ctx context.Context, options CutOptions, run func(ctx context.Context, cut Cut) error) error {
	if options.Attempts < 0 {
		return &CutError{Code: "invalid-request", Reason: "Attempts must not be negative"}
	}
	body := shared.MustJSON(struct {
		Participants []string `json:"participants,omitempty"`
		Limit        Duration `json:"limit,omitempty"`
	}{options.Participants, Duration(options.Limit)})
	for attempt := 1; ; attempt++ {
		opening := c.nodes.NewRequest(http.MethodPost, "/v1/cuts", []byte(body))
		opening.Attempt = cutOpeningTimeout
		cut, failure := requestCut(ctx, opening)
		if failure == nil {
			ending := c.nodes.NewRequest(http.MethodDelete, "/v1/cuts/"+cut.ID, nil)
			if err := releasingOnFailure(ctx, ending, func() error { return run(ctx, cut) }); err != nil {
				return err
			}
			_, failure = requestCut(ctx, ending)
		}
		if failure == nil {
			return nil
		}
		if failure.status != http.StatusConflict || attempt == cmp.Or(options.Attempts, defaultCutAttempts) {
			return failure
		}
		shared.Backoff(ctx, attempt+1)
	}
}

// releasingOnFailure sends the request that ends the cut if the function fails or panics, or the context has ended.
func releasingOnFailure(ctx context.Context, ending *client.Exchange, run func() error) (err error) {
	hasReturned := false
	defer func() {
		if !hasReturned || err != nil || ctx.Err() != nil {
			detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), cutReleaseTimeout)
			defer cancel()
			_, _ = requestCut(detached, ending)
		}
	}()
	err = run()
	hasReturned = true
	return err
}

// requestCut returns the first answer that names a cut. An answer without one is the page of a proxy.
func requestCut(ctx context.Context, request *client.Exchange) (cut Cut, failure *CutError) {
	found, err := request.Fetch(ctx, func(found *client.Document) bool {
		cut = Cut{}
		return json.Unmarshal(found.Text, &cut) == nil && cut.ID != ""
	})
	switch {
	case err != nil:
		failure = &CutError{Code: "unavailable", Reason: err.Error(), cause: err}
	case found.IsRejection():
		failure = &CutError{
			Code: cmp.Or(found.Code, "unavailable"), Reason: found.Rejection(), status: found.HTTPStatus,
			isOutage: found.IsOutage(),
		}
	}
	return cut, failure
}

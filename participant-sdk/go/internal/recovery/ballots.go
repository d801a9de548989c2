package recovery

import (
	"context"
	"encoding/json"
	"net/http"

	"example.org/concordat.git/participant-sdk/go/internal/participant"
)

// runBallot carries the messages of one ballot of three-phase commit. It returns "" if the ballot has no outcome.
func (r *Recovery) runBallot(ctx context.Context, branch participant.Doubt) (string, error) {
	step, err := r.db.Propose(ctx, branch.BranchKey, branch.Age()-r.options.Grace)
	if step.Ballot != "" {
		r.metrics.Count(participant.BallotsMetric)
	}
	for err == nil && step.Ballot != "" {
		votes := []participant.Vote{}
		for _, request := range step.Requests {
			if answer := r.queryAcceptor(ctx, branch, request); answer != nil {
				votes = append(votes, participant.Vote{Acceptor: request.Acceptor, Answer: answer})
			}
		}
		step, err = r.db.Tally(ctx, branch.BranchKey, step.Ballot, votes)
	}
	return step.Outcome, err
}

// queryAcceptor returns nil if there is no valid answer. Only coordinators get the token.
func (r *Recovery) queryAcceptor(
	ctx context.Context, branch participant.Doubt, request participant.BallotRequest,
) json.RawMessage {
	baseURLs, header := []string{request.BaseURL}, participant.NameDatabase(http.Header{}, request.Database)
	if request.BaseURL == "" {
		baseURLs, header = r.coordinatorsOf(branch), r.groupHeader(branch)
	}
	for _, baseURL := range baseURLs {
		response := r.request(ctx, http.MethodPost, baseURL+request.Path, header, []byte(request.Body))
		if response.Status == http.StatusOK && json.Valid(response.Body) {
			return response.Body
		}
	}
	return nil
}

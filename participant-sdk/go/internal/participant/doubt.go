package participant

import (
	"encoding/json"
	"time"
)

// BallotStep is a result of concordat_propose() or concordat_tally(). These functions make all decisions of a ballot.
type BallotStep struct {
	Outcome, Ballot string
	Requests        []BallotRequest
}

type BallotRequest struct {
	Acceptor             int
	BaseURL              string `json:"base_url"` // empty for the group of coordinators
	Path, Body, Database string
}

// Vote is the answer of an acceptor.
type Vote struct {
	Acceptor int             `json:"acceptor"`
	Answer   json.RawMessage `json:"answer"`
}

// Doubt is a branch as concordat_in_doubt() lists it.
type Doubt struct {
	BranchKey
	AgeMS   int64 `json:"age_ms"`
	Outcome string
	Context *struct { // nil for a joined branch that has not voted
		Participant, Capability, Protocol, Use string
		Coordinators                           []string
		Participants                           []struct {
			Branch   int
			Database string
			BaseURL  string `json:"base_url"`
		}
	}
}

func (d Doubt) Age() time.Duration { return time.Duration(d.AgeMS) * time.Millisecond }

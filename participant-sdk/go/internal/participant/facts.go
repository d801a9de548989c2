package participant

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	factsTimeout = 3 * time.Second
	probeTimeout = 2 * time.Second
	factsAreLate = "the database has not answered within 3 s: check the server and its connections"
	factsMissing = "concordat_facts() is missing or not granted: " +
		"run `concordat schema apply --database URL --grant service=ROLE`"
)

// ServiceFacts is what a service reports about itself.
type ServiceFacts struct {
	Library   string `json:"library"`
	Strict    bool   `json:"strict"`
	HasSecret bool   `json:"has_secret"`
	Groups    int    `json:"groups"`
}

// Facts answers GET /v1/branches/facts, from which `concordat check` judges a service and its database. Requests share
// the read that is under way, so a silent database costs one connection for decisions.
type Facts struct {
	DB           Database
	Service      ServiceFacts
	CleanUp      *CleanUp
	Client       shared.HTTPClient // for probes
	SharesPooler atomic.Bool

	mutex sync.Mutex
	open  *factsRead // nil while no read is under way
}

type factsRead struct {
	done   chan struct{}
	answer factsAnswer
}

type factsAnswer struct {
	Status   int             `json:"status"`
	Service  ServiceFacts    `json:"service"`
	Database json.RawMessage `json:"database,omitempty"`
	Problem  string          `json:"problem,omitempty"`

	Registers           bool                  `json:"registers"`
	FailedRegistrations []*failedRegistration `json:"failed_registrations,omitempty"`
	Unreachable         map[string]string     `json:"unreachable"`
	SharesPooler        bool                  `json:"shares_pooler"`
	CleanUp             CleanUpStatus         `json:"clean_up"`
}

// Answer returns the body within factsTimeout.
func (f *Facts) Answer(request *http.Request, registrations []*Registration) string {
	answer, read := factsAnswer{Problem: factsAreLate}, f.share()
	late := time.After(factsTimeout)
	unreachable := f.probe(request.Context(), strings.Fields(request.Header.Get("Concordat-Probe")))
	select {
	case <-read.done:
		answer = read.answer
	case <-late:
	}
	answer.Status, answer.Service = http.StatusOK, f.Service
	answer.Unreachable, answer.SharesPooler = unreachable, f.SharesPooler.Load()
	answer.Registers, answer.CleanUp = len(registrations) > 0, f.CleanUp.Status()
	for _, one := range registrations {
		if failure := one.failure.Load(); failure != nil {
			answer.FailedRegistrations = append(answer.FailedRegistrations, failure)
		}
	}
	return shared.MustJSON(answer)
}

// probe requests the URLs of nodes and peers at once, and returns the errors by URL.
func (f *Facts) probe(ctx context.Context, urls []string) map[string]string {
	failures := map[string]string{}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	responses := make([]shared.HTTPResponse, len(urls))
	var probes sync.WaitGroup
	for index, url := range urls {
		probes.Go(func() {
			responses[index] = f.Client.Request(ctx, http.MethodGet, url, http.Header{}, nil)
		})
	}
	probes.Wait()
	for index, response := range responses {
		if response.Status == 0 || response.Status >= http.StatusInternalServerError {
			failures[urls[index]] = response.Description
		}
	}
	return failures
}

func (f *Facts) share() *factsRead {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if f.open == nil {
		f.open = &factsRead{done: make(chan struct{})}
		go f.finish(f.open)
	}
	return f.open
}

// finish ends with the time-out of the connections for decisions, at the latest.
func (f *Facts) finish(read *factsRead) {
	text, err := f.DB.Facts(context.Background())
	if err == nil && !json.Valid([]byte(text)) {
		err = errors.New("the result is no JSON")
	}
	switch number, state := shared.MySQLErrorOf(err).Number, shared.SQLState(err); {
	case err == nil:
		read.answer.Database = json.RawMessage(text)
	case number == shared.MySQLNoProcedure || number == shared.MySQLNoRightToExecute, state == "42883", state == "42501":
		read.answer.Problem = factsMissing
	default:
		read.answer.Problem = "the facts cannot be read: " + shared.FirstLine(err.Error())
	}
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.open = nil
	close(read.done)
}

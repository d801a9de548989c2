package participant

import (
	"context"
	"sync"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Blockers lists transactions for whose rows other work waits.
type Blockers struct {
	XIDs    []string
	IsExact bool // otherwise they only may hold such rows, and there may be others
}

// Question is one request for the blockers. Its Answer is valid when Done is closed.
type Question struct {
	Done   chan struct{}
	Answer Blockers
}

// Questions sends one question at a time, because decisions need the same connections.
type Questions struct {
	DB Database

	mutex   sync.Mutex
	current *Question
}

// Start returns the question that is under way, or else a new one. An error gives an empty answer that is not exact.
func (q *Questions) Start() *Question {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	if q.current == nil {
		q.current = &Question{Done: make(chan struct{})}
		go q.send(q.current)
	}
	return q.current
}

func (q *Questions) Ask() Blockers {
	question := q.Start()
	<-question.Done
	return question.Answer
}

func (q *Questions) send(question *Question) {
	_ = shared.Recovering(func() error { // the store may be the application's, and recovery logs its errors
		blockers, err := q.DB.Blockers(context.Background())
		if err == nil {
			question.Answer = blockers
		}
		return err
	})
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.current = nil
	close(question.Done)
}

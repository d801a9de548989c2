package tests

// The clock of these tests is synctest's, so they measure exact times without waiting.

import (
	"context"
	"crypto/rand"
	"database/sql"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
)

// fullPlaces has one place, which is taken.
type fullPlaces struct {
	*participant.Places
	first participant.Place
	begun time.Time

	mutex   sync.Mutex
	answer  participant.Blockers
	askedAt []int64
}

// admission is the end of a wait, in milliseconds since the start of the test.
type admission struct {
	IsAdmitted bool
	At         int64
}

func withFullPlaces(t *testing.T, maxQueued int, test func(*testing.T, *fullPlaces)) {
	synctest.Test(t, func(t *testing.T) {
		p := &fullPlaces{begun: time.Now()}
		p.Places = &participant.Places{Count: 1, MaxQueued: maxQueued, Room: participant.AmpleRoom}
		p.IsHolder = func(xid string) bool { return xid == "holder" }
		p.Ask = func() participant.Blockers {
			p.mutex.Lock()
			defer p.mutex.Unlock()
			p.askedAt = append(p.askedAt, p.now())
			return p.answer
		}
		p.first = p.TakeForCall(t.Context(), "first")
		defer time.Sleep(time.Minute) // lets all calls end, also after a failure
		test(t, p)
	})
}

func (p *fullPlaces) now() int64 { return time.Since(p.begun).Milliseconds() }

// call keeps the place that it gets for a while.
func (p *fullPlaces) call(xid string, work time.Duration) <-chan admission {
	ended := make(chan admission, 1)
	go func() {
		place := p.TakeForCall(context.Background(), xid)
		if ended <- (admission{place != participant.NoPlace, p.now()}); place != participant.NoPlace {
			time.Sleep(work)
			p.Release(place)
		}
	}()
	synctest.Wait()
	return ended
}

func TestAStandstillAsksLessOftenAndThenRefuses(t *testing.T) {
	withFullPlaces(t, 1, func(t *testing.T, p *fullPlaces) {
		equal(t, <-p.call("a", 0), admission{false, 500})
		equal(t, <-p.call("after a wait in vain", 0), admission{false, 530})
		time.Sleep(3 * time.Second)
		p.mutex.Lock()
		equal(t, p.askedAt, []int64{10, 30, 70, 150, 230, 310, 390, 470})
		p.mutex.Unlock()
		equal(t, p.TakeForRequest(t.Context(), "joined"), participant.NoPlace)
		equal(t, p.now(), 8530)
	})
}

func TestAMovingQueueKeepsItsOrderForFiveSeconds(t *testing.T) {
	withFullPlaces(t, 64, func(t *testing.T, p *fullPlaces) {
		var calls []<-chan admission
		for range 14 {
			calls = append(calls, p.call(rand.Text(), 400*time.Millisecond))
		}
		p.Release(p.first)
		for position, call := range calls {
			equal(t, <-call, admission{position < 13, min(5000, 400*int64(position))})
		}
	})
}

func TestABlockerPassesAFullQueueAndATakenSparePlace(t *testing.T) {
	withFullPlaces(t, -1, func(t *testing.T, p *fullPlaces) {
		p.answer = participant.Blockers{XIDs: []string{"blocker"}, IsExact: true}
		equal(t, <-p.call("holder", time.Second), admission{true, 0})
		equal(t, <-p.call("blocker", time.Second), admission{true, 10})
		equal(t, <-p.call("blocker", time.Second), admission{true, 10})
		equal(t, <-p.call("holder", 0), admission{false, 40})
		equal(t, p.InUse(), 4)
	})
}

func TestAGuessOnlyGivesTheSparePlace(t *testing.T) {
	withFullPlaces(t, 64, func(t *testing.T, p *fullPlaces) {
		p.answer = participant.Blockers{XIDs: []string{"a", "b"}}
		a, b := p.call("a", 100*time.Millisecond), p.call("b", 0)
		equal(t, []admission{<-a, <-b}, []admission{{true, 10}, {true, 110}})
	})
}

func TestCallsThatPassLeaveDecisionsTheirConnection(t *testing.T) {
	withFullPlaces(t, 64, func(t *testing.T, p *fullPlaces) {
		p.Room, p.answer = participant.Room{MaxPassed: 1}, participant.Blockers{XIDs: []string{"a"}, IsExact: true}
		holder, first, second := p.call("holder", 0), p.call("a", 100*time.Millisecond), p.call("a", 0)
		equal(t, []admission{<-first, <-second, <-holder}, []admission{{true, 10}, {true, 110}, {false, 500}})
	})
}

func TestOnlyTheSamePrepareWaitsForTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repetitions participant.Repetitions
		answerTo := func(members string, delay time.Duration) string {
			c := &participant.Call{}
			_ = participant.ParseBody(c, []byte("{"+members+"}"))
			answer, _ := repetitions.Answer(c, func() (string, error) { time.Sleep(delay); return members, nil })
			return answer
		}
		defer time.Sleep(time.Minute)
		go answerTo(`"attempt": 1`, time.Second)
		synctest.Wait()
		for _, member := range []string{"epoch", "capability", "use", "payload", "participant"} {
			equal(t, answerTo(`"`+member+`": 7`, 0), `"`+member+`": 7`)
		}
		equal(t, answerTo(`"attempt": 2`, 0), `"attempt": 1`)
		equal(t, answerTo(`"attempt": 3`, 0), `"attempt": 3`)
	})
}

func TestNoCallPassesASinglePlace(t *testing.T) {
	db, holder := database(t), rand.Text()
	service := newService(concordat.SQL(db), concordat.Options{MaxPrepares: 1, MaxQueued: -1, SecretFile: secretFile(t)})
	send := func(operation, xid, branch string) int {
		response := httptest.NewRecorder()
		body := strings.NewReader(`{"operation": "` + operation + `", "epoch": 1, "payload": "` + xid + `"}`)
		request := httptest.NewRequest(http.MethodPost, "/"+xid+"/"+branch+"/"+operation, body)
		service.ServeHTTP(response, asCoordinator(request))
		return response.Code
	}
	service.On("p", concordat.Work(func(_ context.Context, _ *sql.Tx, xid string) error {
		if xid != holder {
			equal(t, send("commit-one-phase", holder, "1"), http.StatusServiceUnavailable)
		}
		return nil
	}))
	defer send("abort", holder, "0")
	equal(t, send("prepare", holder, "0"), http.StatusOK)
	equal(t, send("commit-one-phase", rand.Text(), "0"), http.StatusOK)
}

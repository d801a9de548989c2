package participant

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// metric describes a family of time series. A name that ends in _total is a counter, and any other is a gauge.
type metric struct {
	name, help string
	labels     []string
	values     []string // of the only label; these series exist from the start
}

var (
	VotesMetric = &metric{"concordat_branch_votes_total", "Votes on branches.",
		[]string{"vote"}, []string{"yes", "no"}}
	OutcomesMetric = &metric{"concordat_branch_outcomes_total", "Branches that have been committed or aborted.",
		[]string{"outcome"}, []string{shared.Committed, shared.Aborted}}
	NotDoneMetric = &metric{"concordat_branch_calls_not_done_total", "Calls that were not carried out.",
		[]string{"why"}, []string{"refused", "later", "unknown", "overloaded"}}
	RecoveredMetric = &metric{"concordat_branch_recovered_total", "Branches in doubt that recovery has ended.",
		[]string{"by"}, []string{"coordinator", "peers", "ballot"}}
	InquiriesMetric = &metric{name: "concordat_branch_inquiries_total", help: "Requests for the outcome of a branch."}
	BallotsMetric   = &metric{name: "concordat_branch_ballots_total", help: "Ballots that this service has started."}
	AlarmsMetric    = &metric{name: "concordat_branch_alarms_total", help: "Alarms that need an operator."}
	RecordsMetric   = &metric{"concordat_inbox_records_total", "Kafka records.", []string{"consumer", "result"}, nil}
	RewindsMetric   = &metric{"concordat_inbox_rewinds_total", "Rewinds after the database has lost commits.",
		[]string{"consumer"}, nil}
	IDConflictsMetric = &metric{"concordat_inbox_id_conflicts_total", "Duplicates with another key or payload.",
		[]string{"consumer"}, nil}
	ParkedMetric = &metric{"concordat_inbox_parked_records", "Parked records that wait for an operator.",
		[]string{"consumer"}, nil}
	BlockedMetric = &metric{"concordat_inbox_blocked_seconds", "Longest time that a partition has been failing.",
		[]string{"consumer"}, nil}
	LostMetric = &metric{"concordat_inbox_lost_offsets", "Offsets that Kafka deleted before they were read.",
		[]string{"consumer"}, nil}
	DoubtsMetric = &metric{"concordat_doubts_total", "Doubts that work does what it would do alone.",
		[]string{"kind"}, nil}

	families = []*metric{VotesMetric, OutcomesMetric, NotDoneMetric, RecoveredMetric, InquiriesMetric, BallotsMetric,
		AlarmsMetric, RecordsMetric, RewindsMetric, IDConflictsMetric, ParkedMetric, BlockedMetric, LostMetric,
		DoubtsMetric}
)

// The kinds of branches in doubt.
const (
	PreparedKind = iota
	ReservedKind
)

type labelValues [2]string

type Metrics struct {
	cleanUp *CleanUp
	mutex   sync.Mutex
	counts  map[*metric]map[labelValues]float64
	inDoubt [2]int // by kind, in the last round of recovery
	oldest  [2]time.Duration
}

func NewMetrics(cleanUp *CleanUp) *Metrics {
	m := &Metrics{cleanUp: cleanUp, counts: map[*metric]map[labelValues]float64{}}
	for _, family := range families {
		m.counts[family] = map[labelValues]float64{}
		for _, value := range family.values {
			m.counts[family][labelValues{value}] = 0
		}
		if family.labels == nil {
			m.counts[family][labelValues{}] = 0
		}
	}
	return m
}

func (m *Metrics) Count(family *metric, values ...string) {
	var key labelValues
	copy(key[:], values)
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.counts[family][key]++
}

// Set sets a gauge that has one label.
func (m *Metrics) Set(family *metric, label string, value float64) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.counts[family][labelValues{label}] = value
}

func (m *Metrics) CountStatus(status int, isOverload bool) {
	switch {
	case isOverload:
		m.Count(NotDoneMetric, "overloaded")
	case status == http.StatusConflict:
		m.Count(NotDoneMetric, "refused")
	case status == http.StatusServiceUnavailable:
		m.Count(NotDoneMetric, "later")
	case status == http.StatusInternalServerError:
		m.Count(NotDoneMetric, "unknown")
	}
}

// SetInDoubt takes the branches with the oldest first.
func (m *Metrics) SetInDoubt(kind int, branches []Doubt) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.inDoubt[kind], m.oldest[kind] = len(branches), 0
	if len(branches) > 0 {
		m.oldest[kind] = branches[0].Age()
	}
}

func (m *Metrics) HasBranchesInDoubt() bool {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	return m.inDoubt[PreparedKind]+m.inDoubt[ReservedKind] > 0
}

// sample has the fields of the public Metric, to which it converts.
type sample struct {
	Name, Help string
	IsCounter  bool
	Labels     map[string]string
	Value      float64
}

func (m *Metrics) Samples() (all []sample) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	byValues := func(a, b labelValues) int { return slices.Compare(a[:], b[:]) }
	for _, family := range families {
		for _, values := range slices.SortedFunc(maps.Keys(m.counts[family]), byValues) {
			labels := map[string]string{}
			for i, label := range family.labels {
				labels[label] = values[i]
			}
			isCounter := strings.HasSuffix(family.name, "_total")
			all = append(all, sample{family.name, family.help, isCounter, labels, m.counts[family][values]})
		}
	}
	return append(all,
		sample{Name: "concordat_branches_in_doubt", Help: "Prepared branches that wait for their outcome.",
			Value: float64(m.inDoubt[PreparedKind] + m.inDoubt[ReservedKind])},
		sample{Name: "concordat_branch_oldest_in_doubt_seconds", Help: "Age of the oldest branch in doubt.",
			Value: slices.Max(m.oldest[:]).Seconds()},
		sample{Name: "concordat_clean_up_behind_seconds",
			Help:  "How long clean-up has been failing or working off a backlog.",
			Value: float64(m.cleanUp.Status().BehindSeconds)})
}

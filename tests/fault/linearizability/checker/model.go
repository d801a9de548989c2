package main

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

// Stage of a transaction, as clients can tell them apart.
const (
	absent = iota
	undecided
	decided
	finished
)

const (
	committed = "committed"
	aborted   = "aborted"
)

// transaction is the register that the API promises for each xid.
type transaction struct {
	stage     int
	requested bool // somebody asked for the commit: submitted, or interactive and committed
	outcome   string
	branches  int
}

// request is what a client asked for.
type request struct {
	Kind     string `json:"kind"`     // submit, begin, enlist, commit, abort, get
	Branches int    `json:"branches"` // of submit and begin
}

// answer is what the client heard, or what it can conclude.
type answer struct {
	Kind     string `json:"kind"` // seen: a transaction; missing, closed, contradicted; nothing: no effect; unknown; accepted: it took effect
	Stage    int    `json:"stage"`
	Outcome  string `json:"outcome"`
	Branches int    `json:"branches"`
}

// tombstone is what an inquiry about an unknown xid leaves: no later request can begin it.
func tombstone() transaction { return transaction{stage: finished, outcome: aborted} }

// takeEffect is what a request does to a transaction when it does anything.
func takeEffect(before transaction, asked request) transaction {
	after := before
	switch {
	case asked.Kind == "submit" && before.stage == absent:
		return transaction{stage: undecided, requested: true, branches: asked.Branches}
	case asked.Kind == "begin" && before.stage == absent:
		return transaction{stage: undecided, branches: asked.Branches}
	case asked.Kind == "enlist" && before.stage == undecided:
		after.branches++
	case asked.Kind == "commit" && before.stage == undecided:
		after.requested = true
	}
	return after
}

// endings are the states in which a transaction can have this outcome, whether it had it or gets it now.
func endings(before transaction, outcome string) []transaction {
	switch {
	case before.stage >= decided && before.outcome == outcome:
		return []transaction{before}
	case before.stage == absent && outcome == aborted:
		return []transaction{tombstone()}
	case before.stage == undecided && (outcome == aborted || before.requested):
		before.stage, before.outcome = decided, outcome
		return []transaction{before}
	}
	return nil
}

// observe returns the states in which a client can have seen this. The coordinator decides and finishes by itself, never
// backwards.
func observe(before transaction, seen answer) []transaction {
	if seen.Stage < before.stage {
		return nil
	}
	if seen.Stage == undecided {
		if before.stage == undecided && before.branches == seen.Branches {
			return []transaction{before}
		}
		return nil
	}
	var possible []transaction
	for _, after := range endings(before, seen.Outcome) {
		if after.branches == seen.Branches && seen.Stage >= after.stage {
			after.stage = seen.Stage
			possible = append(possible, after)
		}
	}
	return possible
}

func step(before transaction, asked request, heard answer) []transaction {
	switch heard.Kind {
	case "nothing":
		return []transaction{before}
	case "accepted":
		if asked.Kind == "enlist" && before.stage != undecided {
			return nil
		}
		return []transaction{takeEffect(before, asked)}
	case "unknown":
		// It may also have had no effect: then it takes its place behind all others, where none shows.
		return []transaction{takeEffect(before, asked)}
	case "missing":
		if before.stage == absent {
			return []transaction{before}
		}
		return nil
	case "closed":
		// A commit that its leader did not survive closes the transaction for a while, and may have to be asked for again.
		if before.stage == absent {
			return []transaction{tombstone()}
		}
		return []transaction{before}
	case "contradicted":
		if asked.Kind == "commit" {
			return endings(before, aborted)
		}
		return endings(before, committed)
	case "seen":
		return observe(before, heard)
	}
	panic("no such answer: " + heard.Kind)
}

func model() porcupine.Model {
	nondeterministic := porcupine.NondeterministicModel{
		Init: func() []interface{} { return []interface{}{transaction{}} },
		Step: func(state, input, output interface{}) []interface{} {
			var after []interface{}
			for _, possible := range step(state.(transaction), input.(request), output.(answer)) {
				after = append(after, possible)
			}
			return after
		},
		DescribeOperation: func(input, output interface{}) string { return describe(input.(request), output.(answer)) },
	}
	return nondeterministic.ToModel()
}

func describe(asked request, heard answer) string {
	stages := [...]string{"absent", "undecided", "decided", "finished"}
	what := asked.Kind
	if asked.Branches > 0 {
		what += fmt.Sprintf(" with %d branches", asked.Branches)
	}
	if heard.Kind != "seen" {
		return what + " → " + heard.Kind
	}
	return fmt.Sprintf("%s → %s %s, %d branches", what, stages[heard.Stage], heard.Outcome, heard.Branches)
}

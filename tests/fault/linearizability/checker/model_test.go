package main

import (
	"testing"

	"github.com/anishathalye/porcupine"
)

// story makes a history in which each request is answered before the next one is made.
func story(lines ...operation) []operation {
	for i := range lines {
		lines[i].Client, lines[i].Call, lines[i].Return = i, int64(10*i), int64(10*i+5)
	}
	return lines
}

func does(kind string, branches int, heard answer) operation {
	return operation{Asked: request{kind, branches}, Heard: heard}
}

func seen(stage int, outcome string, branches int) answer {
	return answer{"seen", stage, outcome, branches}
}

var (
	nothing = answer{Kind: "nothing"}
	unknown = answer{Kind: "unknown"}
	missing = answer{Kind: "missing"}
	closed  = answer{Kind: "closed"}
)

func TestPossibleHistories(t *testing.T) {
	for name, history := range map[string][]operation{
		"committed": story(does("submit", 2, seen(decided, committed, 2)), does("get", 0, seen(finished, committed, 2))),
		"undecided while it is submitted": {
			{Client: 0, Call: 0, Return: 90, Asked: request{"submit", 2}, Heard: seen(decided, committed, 2)},
			{Client: 1, Call: 10, Return: 20, Asked: request{Kind: "get"}, Heard: seen(undecided, "", 2)},
		},
		"two branches in one entry of the log": {
			{Client: 0, Call: 0, Return: 50, Asked: request{"begin", 0}, Heard: seen(undecided, "", 2)},
			{Client: 1, Call: 10, Return: 50, Asked: request{Kind: "enlist"}, Heard: seen(undecided, "", 2)},
			{Client: 2, Call: 10, Return: 50, Asked: request{Kind: "enlist"}, Heard: seen(undecided, "", 2)},
		},
		"lost answer, began":   story(does("submit", 2, unknown), does("get", 0, missing), does("get", 0, seen(undecided, "", 2))),
		"lost answer, did not": story(does("submit", 2, unknown), does("get", 0, missing)),
		"late enlistment": story(does("begin", 0, seen(undecided, "", 0)), does("enlist", 0, unknown),
			does("get", 0, seen(undecided, "", 0)), does("enlist", 0, seen(undecided, "", 2))),
		"inquiry first": story(does("get", 0, missing), does("submit", 2, seen(finished, aborted, 0))),
		"lost commit closes for a while": story(does("begin", 1, seen(undecided, "", 1)), does("commit", 0, unknown),
			does("enlist", 0, closed), does("enlist", 0, seen(undecided, "", 2))),
	} {
		if result := check(history); result != porcupine.Ok {
			t.Errorf("%s: %s", name, result)
		}
	}
}

// Each of these answers would be a lie of the coordinators.
func TestImpossibleHistories(t *testing.T) {
	for name, history := range map[string][]operation{
		"no effect, and committed": story(does("submit", 2, nothing), does("get", 0, seen(decided, committed, 2))),
		"no effect of a commit": story(does("begin", 1, seen(undecided, "", 1)), does("commit", 0, nothing),
			does("get", 0, seen(decided, committed, 1))),
		"two outcomes":       story(does("submit", 2, seen(decided, committed, 2)), does("get", 0, seen(decided, aborted, 2))),
		"forgotten":          story(does("submit", 2, seen(decided, committed, 2)), does("get", 0, missing)),
		"stale read":         story(does("submit", 2, seen(decided, committed, 2)), does("get", 0, seen(undecided, "", 2))),
		"finished no longer": story(does("submit", 2, seen(finished, committed, 2)), does("get", 0, seen(decided, committed, 2))),
		"enlisted in vain": story(does("begin", 0, seen(undecided, "", 0)), does("abort", 0, seen(decided, aborted, 0)),
			does("enlist", 0, seen(decided, aborted, 0))),
		"enlisted twice": story(does("begin", 0, seen(undecided, "", 0)), does("enlist", 0, seen(undecided, "", 1)),
			does("get", 0, seen(undecided, "", 2))),
		"committed unasked": story(does("begin", 1, seen(undecided, "", 1)), does("get", 0, seen(decided, committed, 1))),
	} {
		if result := check(history); result != porcupine.Illegal {
			t.Errorf("%s: %s", name, result)
		}
	}
}

package participant

import (
	"slices"
	"sync"
)

const commitsInARoundTrip = 4

// commitGroup has commits of one batch. Its first member to reach the database sends all of them.
type commitGroup struct {
	keys        []BranchKey
	once        sync.Once
	isCommitted bool
}

// GroupCommits lets the calls share round trips. None of them may have started.
func GroupCommits(calls []*Call) {
	for some := range slices.Chunk(calls, commitsInARoundTrip) {
		group := &commitGroup{}
		for _, c := range some {
			group.keys, c.commits = append(group.keys, c.BranchKey), group
		}
	}
}

// CommitWithGroup returns false if the call needs a statement of its own. Its branch may then be committed or not.
func (c *Call) CommitWithGroup(commitAll func([]BranchKey) error) bool {
	group := c.commits
	if group == nil || len(group.keys) == 1 {
		return false
	}
	group.once.Do(func() { group.isCommitted = commitAll(group.keys) == nil })
	return group.isCommitted
}

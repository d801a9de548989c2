// Package shared has what all other packages need: the protocol's words, HTTP, and the errors of drivers.
package shared

import "regexp"

// Operations and outcomes, as the protocol spells them.
const (
	Prepare        = "prepare"
	Commit         = "commit"
	Abort          = "abort"
	CommitOnePhase = "commit-one-phase"

	Committed = "committed"
	Aborted   = "aborted"
)

const InvalidXID = "an xid has 1 to 64 letters, digits, '.', '_' and '-', including the suffix of a repetition"

const Undecided = "undecided"

var OperationFor = map[string]string{Committed: Commit, Aborted: Abort}

const (
	MaxBodyBytes = 1 << 20
	XIDPattern   = `[A-Za-z0-9._-]{1,64}`
)

var ValidXID = regexp.MustCompile(`^` + XIDPattern + `$`)

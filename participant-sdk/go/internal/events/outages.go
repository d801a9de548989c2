package events

import (
	"errors"
	"regexp"
	"slices"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var (
	outageStates = regexp.MustCompile(`^((08|53|57|58)...|4000[13]|40P01|55P03|25006|25P0[34]|IN410)$`)

	// MySQL lacks disk, memory or connections, is read-only, shuts down, or has met a conflict or an interruption.
	outageNumbers = []uint16{
		3, 1020, 1021, 1030, 1037, 1040, 1041, 1053, 1114, 1180, 1203, 1205, 1206, 1226, 1290, 1317,
		1792, 1836, 1927, 1969, 3024, 3100, 3101, 3572,
	}
)

// IsOutage is true if the code of the error blames the database, and not the statement.
func IsOutage(err error) bool {
	if server, ok := errors.AsType[shared.ServerError](err); ok {
		return outageStates.MatchString(server.SQLState()) || shared.IsStalePlan(server)
	}
	found := shared.MySQLErrorOf(err)
	return outageStates.MatchString(found.State) || slices.Contains(outageNumbers, found.Number)
}

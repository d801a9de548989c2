package concordat

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	groupNamePattern = `[a-z0-9-]{1,16}`
	longestStem      = 42 // leaves room for a suffix
)

var (
	validGroupName = regexp.MustCompile(`^` + groupNamePattern + `$`)
	// The number is that of a run after a conflict.
	groupSuffix = regexp.MustCompile(`\._(` + groupNamePattern + `)(?:\.[0-9]+)?$`)
)

// Group is a group of coordinators.
type Group struct {
	// Name matches [a-z0-9-]{1,16}. It decides which keys the group gets, so it must never change.
	Name string
	// Coordinators has the base URLs of the group's nodes, separated by commas.
	Coordinators string
}

// groupList has the rules by which an xid belongs to a group.
type groupList []Group

func (l groupList) check() error {
	if len(l) == 0 {
		return errors.New("the list needs at least one group")
	}
	owners := map[string]int{}
	for index, group := range l {
		urls := shared.URLsOf(group.Coordinators)
		if !validGroupName.MatchString(group.Name) {
			return fmt.Errorf("the group's name %q does not match %s", group.Name, groupNamePattern)
		} else if len(urls) == 0 {
			return fmt.Errorf("the group %s needs the URL of a coordinator", group.Name)
		}
		for _, word := range append(urls, group.Name) {
			if owner, isTaken := owners[word]; isTaken && owner != index {
				return fmt.Errorf("%s is listed twice: give each group its own name and nodes", word)
			}
			owners[word] = index
		}
	}
	return nil
}

// ranked returns the groups by falling score. The first owns the key.
func (l groupList) ranked(key string) groupList {
	return slices.SortedFunc(slices.Values(l), func(one, other Group) int {
		first, second := sha256.Sum256([]byte(one.Name+":"+key)), sha256.Sum256([]byte(other.Name+":"+key))
		return bytes.Compare(second[:], first[:])
	})
}

// placed returns the xid under which the group runs a request.
//
// Groups never share an xid. A leader that fails can leave a prepared branch, which its group aborts later. The
// participant would take that branch for the work of another group with the same xid.
func (l groupList) placed(group Group, xid string) string {
	if group == l[0] {
		return xid
	}
	if len(xid) > longestStem {
		digest := sha256.Sum256([]byte(xid))
		xid = hex.EncodeToString(digest[:])[:longestStem]
	}
	return xid + "._" + group.Name
}

// groupNameIn returns the name in the xid's suffix, or "".
func groupNameIn(xid string) string {
	if suffix := groupSuffix.FindStringSubmatch(xid); suffix != nil {
		return suffix[1]
	}
	return ""
}

package participant

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const maxBranch = 65535

var (
	// Only coordinators send these operations.
	Orders = []string{shared.Prepare, shared.Commit, shared.Abort, shared.CommitOnePhase, "learn", "seal", "pre-commit"}
	route  = regexp.MustCompile(`/(` + shared.XIDPattern + `)/(0|[1-9][0-9]{0,4})` +
		`(?:/(` + strings.Join(Orders, "|") + `|ballots/promise|ballots/accept))?$`)
)

func ReadBody(response http.ResponseWriter, request *http.Request) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(response, request.Body, shared.MaxBodyBytes))
	if err != nil {
		return nil, HTTPError{Status: http.StatusRequestEntityTooLarge, Reason: err.Error()}
	}
	return body, nil
}

func ParsePath(method, path string, header http.Header) (*Call, error) {
	c := &Call{Body: map[string]json.RawMessage{}, Header: header}
	parts := route.FindStringSubmatch(path)
	if parts != nil {
		c.XID, c.Operation = parts[1], strings.TrimPrefix(parts[3], "ballots/")
		c.Branch, _ = strconv.Atoi(parts[2])
	}
	if parts == nil || c.Branch > maxBranch {
		return nil, HTTPError{Status: http.StatusNotFound, Reason: "no such path"}
	}
	needed := http.MethodPost
	if c.Operation == "" {
		c.Operation, needed = "status", http.MethodGet
	}
	if method != needed {
		return nil, HTTPError{Status: http.StatusMethodNotAllowed, Reason: "this path needs the method " + needed}
	}
	return c, nil
}

func ParseBody(c *Call, body []byte) error {
	isOrder := slices.Contains(Orders, c.Operation)
	if len(body) > 0 && json.Unmarshal(body, &c.Body) != nil || c.Body == nil || isOrder && !isValidOrder(c) {
		reason := "the body is no JSON object, lacks operation or epoch, or names another operation than the path"
		return HTTPError{Status: http.StatusBadRequest, Reason: reason}
	}
	return nil
}

func isValidOrder(c *Call) bool {
	var epoch *uint64
	return c.Member("operation") == c.Operation && json.Unmarshal(c.Body["epoch"], &epoch) == nil && epoch != nil
}

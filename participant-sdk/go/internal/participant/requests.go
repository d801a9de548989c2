package participant

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const (
	BatchOperation = "batch"
	FactsOperation = "facts"

	maxBranch = 65535
)

// Route is a kind of request that a service answers.
type Route struct {
	Method, Operation string
	// Path follows /v1/branches if IsOfService is set. Otherwise it follows /v1/branches/{xid}/{branch}.
	Path        string
	IsOfService bool
	// Other participants do not know the secret. They show the capability, which the database compares.
	IsForPeers bool
}

// Routes lists all routes. Each needs the coordinators' secret, unless it is for peers.
var Routes = []Route{
	{Method: http.MethodPost, Operation: BatchOperation, Path: "/batch", IsOfService: true},
	{Method: http.MethodGet, Operation: FactsOperation, Path: "/facts", IsOfService: true},
	{Method: http.MethodPost, Operation: shared.Prepare, Path: "/prepare"},
	{Method: http.MethodPost, Operation: shared.Commit, Path: "/commit"},
	{Method: http.MethodPost, Operation: shared.Abort, Path: "/abort"},
	{Method: http.MethodPost, Operation: shared.CommitOnePhase, Path: "/commit-one-phase"},
	{Method: http.MethodPost, Operation: "learn", Path: "/learn"},
	{Method: http.MethodPost, Operation: "seal", Path: "/seal"},
	{Method: http.MethodPost, Operation: "pre-commit", Path: "/pre-commit"},
	{Method: http.MethodGet, Operation: "status", Path: "", IsForPeers: true},
	{Method: http.MethodPost, Operation: "promise", Path: "/ballots/promise", IsForPeers: true},
	{Method: http.MethodPost, Operation: "accept", Path: "/ballots/accept", IsForPeers: true},
}

// branchPath matches the end of a path without the Path of its route.
var branchPath = regexp.MustCompile(`/(` + shared.XIDPattern + `)/(0|[1-9][0-9]{0,4})$`)

func ReadBody(response http.ResponseWriter, request *http.Request) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(response, request.Body, shared.MaxBodyBytes))
	if err != nil {
		return nil, HTTPError{Status: http.StatusRequestEntityTooLarge, Reason: err.Error()}
	}
	return body, nil
}

// ParsePath finds the route of a request. The application may have changed or removed the prefix of the path.
func ParsePath(method, path string, header http.Header, takesBatches bool) (*Call, error) {
	for _, route := range Routes {
		rest, matches := strings.CutSuffix(path, route.Path)
		if !matches || route.Operation == BatchOperation && !takesBatches {
			continue
		}
		var key BranchKey
		if route.IsOfService {
			matches = method == route.Method && (rest == "" || strings.HasSuffix(rest, "/branches"))
		} else {
			key, matches = parseBranch(rest)
		}
		if !matches {
			continue
		} else if method != route.Method {
			reason := "this path needs the method " + route.Method
			return nil, HTTPError{Status: http.StatusMethodNotAllowed, Reason: reason}
		}
		return &Call{
			BranchKey: key, Operation: route.Operation, IsOfPeer: route.IsForPeers,
			Body: map[string]json.RawMessage{}, Header: header,
		}, nil
	}
	return nil, HTTPError{Status: http.StatusNotFound, Reason: "no such path"}
}

func parseBranch(path string) (key BranchKey, isValid bool) {
	parts := branchPath.FindStringSubmatch(path)
	if parts == nil {
		return key, false
	}
	number, _ := strconv.Atoi(parts[2])
	return BranchKey{XID: parts[1], Branch: number}, number <= maxBranch
}

func ParseBody(c *Call, body []byte) error {
	if len(body) > 0 && json.Unmarshal(body, &c.Body) != nil || c.Body == nil || !c.IsOfPeer && !isValidOrder(c) {
		reason := "the body is no JSON object, lacks operation or epoch, or names another operation than the path"
		return HTTPError{Status: http.StatusBadRequest, Reason: reason}
	}
	return nil
}

func isValidOrder(c *Call) bool {
	var epoch *uint64
	return c.Member("operation") == c.Operation && json.Unmarshal(c.Body["epoch"], &epoch) == nil && epoch != nil
}

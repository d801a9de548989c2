package participant

import (
	"context"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	DatabaseHeader  = "Concordat-Database"
	mostIDsInHeader = 16
	idsLifetime     = 4 * time.Second
	probeID         = "ffffffffffffffff" // no database has it, so the leader asks for the ids with it
)

var validID = regexp.MustCompile(`^[0-9a-f]{16}$`)

// Identity keeps the ids of the service's database, and rejects requests that are meant for another database.
type Identity struct {
	DB Database

	mutex  sync.Mutex
	ids    []string // nil until the database has answered
	readAt time.Time
}

// NameDatabase adds the ids to a header, if there are any.
func NameDatabase(header http.Header, ids string) http.Header {
	if ids != "" {
		header.Set(DatabaseHeader, ids)
	}
	return header
}

func (i *Identity) cached() []string {
	i.mutex.Lock()
	defer i.mutex.Unlock()
	return i.ids
}

// Header returns the value of the header. It is empty until the ids are known.
func (i *Identity) Header() (value string, isKnown bool) {
	ids := i.cached()
	return strings.Join(ids[:min(len(ids), mostIDsInHeader)], ","), ids != nil
}

// Poll reads the ids if they are unknown or old. After an error they stay as they are.
func (i *Identity) Poll(ctx context.Context) error {
	if i.cached() == nil {
		return i.refresh(ctx, 0)
	}
	return i.refresh(ctx, idsLifetime)
}

// Has tells whether the id is known as one of this database.
func (i *Identity) Has(id string) bool { return slices.Contains(i.cached(), id) }

// Check returns an HTTPError unless the request names this database, or none.
func (i *Identity) Check(response http.ResponseWriter, request *http.Request) error {
	wanted := request.Header.Get(DatabaseHeader)
	if wanted == "" || i.Has(wanted) {
		return nil
	}
	theirs := "database " + wanted
	if !validID.MatchString(wanted) {
		theirs = "an invalid database id"
	} else if wanted != probeID {
		_ = i.refresh(context.WithoutCancel(request.Context()), time.Second) // recovery logs the errors
	}
	ids, isKnown := i.Header()
	switch {
	case !isKnown:
		return Later(UnavailableDelay, "the database is not available")
	case i.Has(wanted):
		return nil
	}
	NameDatabase(response.Header(), ids)
	reason := "the call is for " + theirs + ", and this is database " + ids
	return HTTPError{Status: http.StatusMisdirectedRequest, Reason: reason}
}

func (i *Identity) takeTurn(maxAge time.Duration) bool {
	i.mutex.Lock()
	defer i.mutex.Unlock()
	if time.Since(i.readAt) < maxAge {
		return false
	}
	i.readAt = time.Now()
	return true
}

func (i *Identity) refresh(ctx context.Context, maxAge time.Duration) error {
	if !i.takeTurn(maxAge) {
		return nil
	}
	if _, err := SchemaInfoOf(ctx, i.DB); err != nil {
		return nil // the start and readiness report the problem
	}
	earlier, _ := i.Header()
	text, err := i.DB.Identify(ctx, earlier)
	if text == "" {
		return err
	}
	i.mutex.Lock()
	defer i.mutex.Unlock()
	i.ids = strings.Split(text, ",")
	return nil
}

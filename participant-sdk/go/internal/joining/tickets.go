package joining

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// docs/internals/open-parts.md specifies tickets.

const (
	maxTickets   = 64
	noTickets    = "-"
	ownerPattern = `https?://[A-Za-z0-9._:\[\]-]{1,200}`
)

var (
	validOwner  = regexp.MustCompile(`^` + ownerPattern + `$`)
	validTicket = regexp.MustCompile(
		`^([a-z0-9-]{1,63})~([a-z0-9-]{1,32})~([1-9][0-9]{0,8})~(` + ownerPattern + `)~([0-9a-f]{32})$`)
)

// IsOwner is true for a URL that a ticket can name.
func IsOwner(address string) bool {
	parts, err := url.Parse(address)
	return validOwner.MatchString(address) && err == nil && parts.Hostname() != ""
}

// Ticket lets one further request continue an open part.
type Ticket struct {
	Participant, ID string
	Count           int // of the requests that the part has run
	Owner, mac      string
}

func (t Ticket) fields() string {
	return t.Participant + "~" + t.ID + "~" + strconv.Itoa(t.Count) + "~" + t.Owner
}

func (t Ticket) macWith(secret, xid string) string {
	digest := func(key []byte, text string) []byte {
		hash := hmac.New(sha256.New, key)
		hash.Write([]byte(text))
		return hash.Sum(nil)
	}
	return hex.EncodeToString(digest(digest([]byte(secret), "concordat-ticket"), xid+"~"+t.fields())[:16])
}

// ticketsOf returns nil only if the header is absent or malformed.
func ticketsOf(header http.Header) ([]Ticket, error) {
	if header.Values(openHeader) == nil {
		return nil, nil
	}
	items, tickets := listOf(header, openHeader), []Ticket{}
	if slices.Equal(items, []string{noTickets}) {
		return tickets, nil
	}
	for _, item := range items {
		fields := validTicket.FindStringSubmatch(item)
		if fields == nil || len(items) > maxTickets {
			return nil, errInvalidTicket
		}
		count, _ := strconv.Atoi(fields[3])
		tickets = append(tickets, Ticket{fields[1], fields[2], count, fields[4], fields[5]})
	}
	return tickets, nil
}

// Tickets has the latest ticket of each open part. Any goroutine may use it. A nil pointer stays empty.
type Tickets struct {
	mutex sync.Mutex
	byID  map[string]Ticket
}

func NewTickets(tickets ...Ticket) *Tickets {
	t := &Tickets{byID: map[string]Ticket{}}
	t.Merge(tickets...)
	return t
}

func (t *Tickets) Merge(tickets ...Ticket) {
	if t == nil {
		return
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for _, ticket := range tickets {
		if ticket.Count > t.byID[ticket.ID].Count {
			t.byID[ticket.ID] = ticket
		}
	}
}

func (t *Tickets) all() []Ticket {
	if t == nil {
		return nil
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return slices.SortedFunc(maps.Values(t.byID), func(a, b Ticket) int { return cmp.Compare(a.ID, b.ID) })
}

func (t *Tickets) Counts() map[string]int {
	counts := map[string]int{}
	for _, ticket := range t.all() {
		counts[ticket.ID] = ticket.Count
	}
	return counts
}

func (t *Tickets) header() string {
	var texts []string
	for _, ticket := range t.all() {
		texts = append(texts, ticket.fields()+"~"+ticket.mac)
	}
	return cmp.Or(strings.Join(texts, ","), noTickets)
}

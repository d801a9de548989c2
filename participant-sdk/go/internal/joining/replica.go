package joining

import (
	"cmp"
	"crypto/hmac"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
)

var (
	errNoSecret     = errors.New("the secret file is empty")
	errOtherReplica = errors.New("concordat: another replica has the transaction's earlier work on this database: " +
		"give this service the InstanceURL of the one whose Join has served the request")

	// servers has a *Replica for each serverKey. Services with the same InstanceURL are behind the same HTTP server.
	servers sync.Map
)

type serverKey struct{ url, participant string }

// Replica signs and checks the tickets of one service in this process. Any goroutine may use it.
type Replica struct {
	Name, URL string // the URL is empty if no part stays open here
	secrets   func() ([]string, error)
	transport *http.Transport
	log       *slog.Logger

	chunkedOnce sync.Once
}

// NewReplica takes the URL of this process, and that of the whole service. Both may be empty.
func NewReplica(
	name, ownURL, serviceURL string, settings *tls.Config, secrets func() ([]string, error), log *slog.Logger,
) *Replica {
	r := &Replica{Name: name, URL: ownURL, secrets: secrets, transport: newForwarder(serviceURL, settings), log: log}
	if ownURL != "" {
		servers.Store(serverKey{ownURL, name}, r)
	}
	return r
}

func (r *Replica) Close() {
	servers.CompareAndDelete(serverKey{r.URL, r.Name}, r)
	r.transport.CloseIdleConnections()
}

// Sign returns the ticket of a part that this replica has.
func (r *Replica) Sign(xid, id string, count int) (Ticket, error) {
	secrets, err := r.secrets()
	if len(secrets) == 0 {
		return Ticket{}, PartUnavailable(fmt.Errorf("the ticket cannot be signed: %w", cmp.Or(err, errNoSecret)))
	}
	ticket := Ticket{Participant: r.Name, ID: id, Count: count, Owner: r.URL}
	ticket.mac = ticket.macWith(secrets[0], xid)
	return ticket, nil
}

// ticketIn returns the checked ticket of this service, or nil if there is none.
func (r *Replica) ticketIn(xid string, tickets []Ticket) (*Ticket, error) {
	own := slices.DeleteFunc(slices.Clone(tickets), func(ticket Ticket) bool { return ticket.Participant != r.Name })
	if len(own) == 0 {
		return nil, nil
	}
	secrets, err := r.secrets()
	if err != nil {
		return nil, PartUnavailable(fmt.Errorf("the ticket cannot be checked: %w", err))
	}
	hasSigned := func(secret string) bool { return hmac.Equal([]byte(own[0].macWith(secret, xid)), []byte(own[0].mac)) }
	if len(own) > 1 || !slices.ContainsFunc(secrets, hasSigned) {
		return nil, errInvalidTicket
	}
	return &own[0], nil
}

// route returns this service's ticket, and the owner if that is another replica. Without such a ticket, that of another
// service behind the same server decides, because the handler may use its database. r may be nil.
func (r *Replica) route(request *http.Request, tickets []Ticket) (own *Ticket, owner string, err error) {
	xid := request.Header.Get(transactionHeader)
	var deciding *Ticket
	if r != nil {
		own, err = r.ticketIn(xid, tickets)
		deciding = own
		for i := 0; i < len(tickets) && deciding == nil && err == nil; i++ {
			if other, exists := servers.Load(serverKey{r.URL, tickets[i].Participant}); exists {
				deciding, err = other.(*Replica).ticketIn(xid, tickets)
			}
		}
	}
	switch {
	case err != nil, deciding != nil && deciding.Owner == r.URL:
		return own, "", err
	case request.Header.Values(forwardedHeader) != nil:
		return nil, "", ErrPartLost
	case deciding != nil:
		return nil, deciding.Owner, nil
	}
	return nil, "", nil
}

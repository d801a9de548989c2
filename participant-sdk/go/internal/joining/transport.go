package joining

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var (
	validReceipt       = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)
	errForeignRedirect = errors.New("concordat: a transaction follows no redirect to another server: call it directly")
)

// Call sends a request that needs a receipt.
func (p *Part) Call(base http.RoundTripper, request *http.Request) (response *http.Response, err error) {
	isSent, onlyReads, name := false, IsRead(request.Method), request.Method+" "+request.URL.Path
	attempt := func() error {
		if HasLeftOrigin(request) {
			return errForeignRedirect
		}
		isSent = true
		if response, err = p.send(base, request); err != nil {
			return fmt.Errorf("there is no receipt: %w", err)
		}
		if response.StatusCode == http.StatusServiceUnavailable {
			p.HasUnavailableCallee.Store(true)
		}
		return p.collectFrom(response, onlyReads)
	}
	var failure error
	if !onlyReads {
		p.HasCalled.Store(true)
		failure = p.Blocks.Run(name, attempt)
	} else {
		failure = p.read(name, attempt)
	}
	if !isSent {
		return nil, Unsent(request, failure)
	}
	return response, err
}

// read turns a missing receipt into a doubt.
func (p *Part) read(name string, attempt func() error) error {
	p.reads.Add(1)
	defer p.reads.Add(-1)
	if err := attempt(); err != nil {
		return p.Doubt(noReceipt(name + " has failed: " + err.Error()))
	}
	return nil
}

func noReceipt(cause string) *shared.Doubt {
	return &shared.Doubt{Kind: "no-receipt", Text: cause + ": give an optional read concordat.Outside(ctx)"}
}

func (p *Part) send(base http.RoundTripper, request *http.Request) (*http.Response, error) {
	request = request.Clone(request.Context())
	if request.Header == nil {
		request.Header = http.Header{}
	}
	request.Header.Set(transactionHeader, p.XID)
	if chain := p.Chain(); len(chain) > 0 {
		request.Header.Set(callersHeader, strings.Join(chain, ","))
	}
	if request.Header.Get("traceparent") == "" {
		for name, value := range p.Nodes.Trace(request.Context()) {
			request.Header.Set(name, value)
		}
	}
	if p.Tickets != nil {
		request.Header.Set(openHeader, p.Tickets.header())
	}
	return base.RoundTrip(request)
}

// WithoutTickets removes the headers that an application has copied from its own request.
func WithoutTickets(request *http.Request) *http.Request {
	if request.Header.Values(openHeader) != nil || request.Header.Values(forwardedHeader) != nil {
		request = request.Clone(request.Context())
		request.Header.Del(openHeader)
		request.Header.Del(forwardedHeader)
	}
	return request
}

// collectFrom returns an error if the response has no receipt.
func (p *Part) collectFrom(response *http.Response, onlyReads bool) error {
	tickets, malformed := ticketsOf(response.Header)
	receipts, err := receiptsOf(response, onlyReads && len(tickets) > 0)
	if err != nil {
		return err
	} else if malformed != nil {
		return fmt.Errorf("the answer %d has no receipt, because its %s is malformed", response.StatusCode, openHeader)
	}
	p.Tickets.Merge(tickets...)
	p.Collect(receipts...)
	return nil
}

// receiptsOf takes a 404 without steps, and that of a read which may have continued an open part.
func receiptsOf(response *http.Response, mayContinue bool) ([]string, error) {
	receipts := listOf(response.Header, stepsHeader)
	isInvalid := func(receipt string) bool { return !validReceipt.MatchString(receipt) }
	isHarmless := response.StatusCode == http.StatusNotFound &&
		(slices.Equal(receipts, []string{noReceipts}) || mayContinue && !slices.ContainsFunc(receipts, isInvalid))
	switch {
	case response.StatusCode >= http.StatusBadRequest && !isHarmless:
		return nil, fmt.Errorf("the answer %d has no receipt, and its body says why", response.StatusCode)
	case response.StatusCode >= http.StatusMultipleChoices && slices.ContainsFunc(receipts, isInvalid):
		return nil, fmt.Errorf("the answer %d has no receipt: a redirect without a write may lead to a login page",
			response.StatusCode)
	case slices.ContainsFunc(receipts, isInvalid):
		return nil, fmt.Errorf("the answer %d has no receipt, so the endpoint may have committed by itself: "+
			"call only endpoints that join", response.StatusCode)
	}
	return slices.DeleteFunc(receipts, func(receipt string) bool { return receipt == noReceipts }), nil
}

// listOf splits a header at its commas. An absent header has one empty item.
func listOf(header http.Header, name string) []string {
	items := strings.Split(strings.Join(header.Values(name), ","), ",")
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return items
}

func IsRead(method string) bool {
	return method == "" || method == http.MethodGet || method == http.MethodHead
}

// HasLeftOrigin is true if redirects have led to another server than the one that the application has named.
func HasLeftOrigin(request *http.Request) bool {
	for hop := request; hop.Response != nil; {
		hop = hop.Response.Request
		if hop == nil || hop.URL.Host != request.URL.Host || hop.URL.Scheme != request.URL.Scheme {
			return true
		}
	}
	return false
}

// Unsent closes the body, as a RoundTripper must, and returns the error.
func Unsent(request *http.Request, err error) error {
	if request.Body != nil {
		_ = request.Body.Close()
	}
	return err
}

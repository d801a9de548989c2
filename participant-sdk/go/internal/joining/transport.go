package joining

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

var (
	validReceipt       = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)
	errForeignRedirect = errors.New("concordat: a transaction follows no redirect to another server: call it directly")
)

// Write sends a request without whose receipt the part fails.
func (p *Part) Write(base http.RoundTripper, request *http.Request) (response *http.Response, err error) {
	isSent := false
	failure := p.Blocks.Run(request.Method+" "+request.URL.Path, func() error {
		if HasLeftOrigin(request) {
			return errForeignRedirect
		}
		isSent = true
		p.HasCalled.Store(true)
		if response, err = p.Send(base, request); err != nil {
			return fmt.Errorf("there is no receipt: %w", err)
		}
		_, missing := receiptsOf(response)
		return missing
	})
	if !isSent {
		return nil, Unsent(request, failure)
	}
	return response, err
}

func (p *Part) Send(base http.RoundTripper, request *http.Request) (*http.Response, error) {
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
	response, err := base.RoundTrip(request)
	if err == nil {
		receipts, _ := receiptsOf(response)
		p.Collect(receipts...)
	}
	return response, err
}

func receiptsOf(response *http.Response) ([]string, error) {
	receipts := listOf(response.Header, stepsHeader)
	isInvalid := func(receipt string) bool { return !validReceipt.MatchString(receipt) }
	switch {
	case response.StatusCode >= http.StatusBadRequest:
		return nil, fmt.Errorf("the answer %d has no receipt", response.StatusCode)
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

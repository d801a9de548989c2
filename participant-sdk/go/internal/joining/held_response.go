package joining

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

var (
	ErrFailureStatus    = errors.New("the handler has answered with an error")
	errResponseTooLarge = partError{http.StatusInternalServerError, "response-too-large", errors.New(
		"the response of an endpoint that joins has more than 1 MiB: fetch large data outside the transaction")}
	errInsideFramework = errors.New("the middleware has not seen the response: wrap the whole router of Echo or Gin")

	// A middleware that gets one of these runs inside the framework, which answers an error only afterwards.
	frameworkWriters = []string{"*echo.Response", "*gin.responseWriter"}
)

// heldResponse is the http.ResponseWriter of a joined handler. It keeps the response until the work has its vote.
// It has no Unwrap, because nothing may reach the connection before.
type heldResponse struct {
	target     http.ResponseWriter
	header     http.Header
	status     int
	body       bytes.Buffer
	isTooLarge bool
}

func holdResponse(target http.ResponseWriter) *heldResponse {
	return &heldResponse{target: target, header: target.Header().Clone()}
}

func (r *heldResponse) Header() http.Header { return r.header }

func (r *heldResponse) WriteHeader(status int) {
	if r.status == 0 && status >= http.StatusOK {
		r.status = status
	}
}

func (r *heldResponse) Write(data []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	if r.isTooLarge = r.isTooLarge || r.body.Len()+len(data) > shared.MaxBodyBytes; r.isTooLarge {
		return 0, errResponseTooLarge
	}
	return r.body.Write(data)
}

// Flush sends nothing. Frameworks panic without this method.
func (r *heldResponse) Flush() {}

// failure returns nil if the response lets the work commit.
func (r *heldResponse) failure() error {
	switch {
	case r.isTooLarge:
		return errResponseTooLarge
	case r.status >= http.StatusBadRequest:
		return ErrFailureStatus
	case r.status == 0 && slices.Contains(frameworkWriters, reflect.TypeOf(r.target).String()):
		return errInsideFramework
	}
	return nil
}

func (r *heldResponse) releaseWith(receipts []string, tickets *Tickets) {
	r.header.Del(openHeader)
	if len(tickets.all()) > 0 {
		r.header.Set(openHeader, tickets.header())
	}
	r.header.Set(stepsHeader, cmp.Or(strings.Join(receipts, ","), noReceipts))
	r.header.Set("Cache-Control", "no-store")
	r.release()
}

func (r *heldResponse) releaseFailure() {
	r.header.Del(stepsHeader)
	r.header.Del(openHeader)
	r.release()
}

func (r *heldResponse) release() {
	clear(r.target.Header())
	maps.Copy(r.target.Header(), r.header)
	r.target.WriteHeader(cmp.Or(r.status, http.StatusOK))
	_, _ = r.body.WriteTo(r.target)
}

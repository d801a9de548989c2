package joining

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
)

const (
	connectTimeout = 2 * time.Second
	ownerTimeout   = 10 * time.Minute
	idleTimeout    = 4 * time.Second // below that of usual servers, because no request is repeated
	maxCheckedBody = 64 << 20
)

var (
	errOwnerSilent = PartUnavailable(errors.New("the replica with the transaction's earlier work does not answer"))
	errBodyIsRead  = PartUnavailable(errors.New("the request belongs to another replica, but a middleware has read " +
		"its body: put Forward of the service around that middleware"))
)

// newForwarder demands a certificate for the service's host, because replicas rarely have one for their own address.
func newForwarder(serviceURL string, settings *tls.Config) *http.Transport {
	settings = cmp.Or(settings.Clone(), &tls.Config{})
	settings.ServerName, settings.NextProtos = "", nil
	if parts, err := url.Parse(serviceURL); err == nil {
		settings.ServerName = parts.Hostname()
	}
	return &http.Transport{
		DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSClientConfig: settings,
		TLSHandshakeTimeout: connectTimeout, ResponseHeaderTimeout: ownerTimeout,
		IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: 64, DisableCompression: true,
	}
}

// Wrap only forwards. It leaves faults in the headers to the Middleware. It calls judge when a request that
// continues an open part uses the pool outside the Middleware.
func (r *Replica) Wrap(next http.Handler, judge func(adapters.PoolUse) error) http.Handler {
	return http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		tickets, _ := ticketsOf(request.Header)
		if own, owner, _ := r.route(request, tickets); own != nil {
			hasEnded := func() bool { return request.Context().Err() != nil }
			guard := &adapters.PoolGuard{Judge: judge, HasEnded: hasEnded, IsMiddleware: true}
			serveWithContext(context.WithValue(request.Context(), adapters.PoolGuardKey{}, guard), next, response, request)
		} else if owner == "" {
			next.ServeHTTP(response, request)
		} else if request.ContentLength > 0 && checkBody(request) != nil {
			writeProblem(response, errBodyIsRead)
		} else {
			r.forward(response, request, owner)
		}
	})
}

// checkBody keeps the owner from getting the rest of a body that was read here. Without a length,
// it notices only a body that was read to its end.
func checkBody(request *http.Request) error {
	if request.ContentLength == 0 || request.Body == nil {
		return nil
	}
	var first bytes.Buffer
	if _, err := io.CopyN(&first, request.Body, min(max(request.ContentLength, 1), maxCheckedBody)); err != nil {
		return errBodyIsRead
	}
	request.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(&first, request.Body), request.Body}
	return nil
}

func (r *Replica) forward(response http.ResponseWriter, request *http.Request, owner string) {
	fail := func(response http.ResponseWriter, _ *http.Request, err error) {
		r.log.WarnContext(request.Context(), "concordat: a request cannot be forwarded",
			"xid", request.Header.Get(transactionHeader), "owner", owner, "error", err)
		writeProblem(response, errOwnerSilent)
	}
	address, err := url.Parse(owner)
	if err != nil {
		fail(response, request, err)
		return
	}
	proxy := httputil.ReverseProxy{
		Transport: r.transport, ErrorHandler: fail, ErrorLog: slog.NewLogLogger(r.log.Handler(), slog.LevelWarn),
		Rewrite: func(hop *httputil.ProxyRequest) { rewrite(hop.Out, hop.In, address) },
		ModifyResponse: func(answer *http.Response) error {
			for name := range answer.Header { // the same middleware has set them here too
				response.Header().Del(name)
			}
			return nil
		},
	}
	proxy.ServeHTTP(response, request)
}

// rewrite restores what a router has cut from the target, and what httputil removes.
func rewrite(out, in *http.Request, owner *url.URL) {
	target, err := url.ParseRequestURI(in.RequestURI)
	if err != nil {
		target = in.URL
	}
	*out.URL = *target
	out.URL.Scheme, out.URL.Host, out.URL.User = owner.Scheme, owner.Host, nil
	if !strings.HasPrefix(target.RawPath, "//") {
		out.URL.Opaque = target.RawPath // net/url would encode some paths anew
	}
	for name, values := range in.Header {
		if name == "Forwarded" || strings.HasPrefix(name, "X-Forwarded-") || strings.HasPrefix(name, "Concordat-") {
			out.Header[name] = values
		}
	}
	out.Header.Set(forwardedHeader, "1")
	// After a lost connection, net/http repeats such a request unless it has a body.
	hasKey := in.Header.Values("Idempotency-Key") != nil || in.Header.Values("X-Idempotency-Key") != nil
	if out.Body == nil && (IsRead(in.Method) || in.Method == http.MethodOptions || hasKey) {
		out.Body = io.NopCloser(&bytes.Reader{})
	}
}

package shared

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"strings"
	"time"
)

// HTTPClient sends requests to coordinators and to other participants. It uses no proxy and follows no redirect.
type HTTPClient struct{ client *http.Client }

func NewHTTPClient(settings *tls.Config) HTTPClient {
	return HTTPClient{&http.Client{
		Transport: &http.Transport{ // each open part has a request waiting
			TLSClientConfig: settings, IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: 64,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

type HTTPResponse struct {
	Status      int // 0 if there was no answer
	Body        json.RawMessage
	Description string // the error or the status, for messages
	IsSent      bool   // false if the request cannot have had an effect
}

// Decode reads the members that the body has, and leaves the others as they are.
func (r HTTPResponse) Decode(members any) { _ = json.Unmarshal(r.Body, members) }

func (r HTTPResponse) Accepted() bool { return r.Status >= 200 && r.Status < 300 }

func (c HTTPClient) Request(ctx context.Context, method, url string, header http.Header, body []byte) HTTPResponse {
	var result HTTPResponse
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { result.IsSent = true }}
	ctx = httptrace.WithClientTrace(ctx, trace)
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return HTTPResponse{Description: err.Error()}
	}
	maps.Copy(request.Header, header)
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := c.client.Do(request)
	if err == nil {
		defer response.Body.Close()
		body, err = io.ReadAll(response.Body)
	}
	if err != nil {
		result.Description = err.Error()
		return result
	}
	result.Status, result.Body = response.StatusCode, body
	result.Description = fmt.Sprintf("%s answered %d", request.URL.Host, response.StatusCode)
	return result
}

// URLsOf splits a list of base URLs at its commas.
func URLsOf(text string) []string {
	urls := []string{}
	for url := range strings.SplitSeq(text, ",") {
		if url = strings.TrimRight(strings.TrimSpace(url), "/"); url != "" {
			urls = append(urls, url)
		}
	}
	return urls
}

// IsRefusal is false for the statuses of a group that is down or busy.
func IsRefusal(status int) bool {
	return status > 0 && status < 500 && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests
}

// Lossy spreads calls over the replicas of a service, and loses every twentieth answer that has a yes.
// Its arguments are its own port and those of the replicas. hot_rows.py builds it.
package main

import (
	"bytes"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"os"
	"sync/atomic"
	"time"
)

const lostEach = 20

func main() {
	replicas := os.Args[2:]
	var votes atomic.Int64
	proxy := &httputil.ReverseProxy{
		Rewrite: func(request *httputil.ProxyRequest) {
			request.Out.URL.Scheme, request.Out.URL.Host = "http", "127.0.0.1:"+replicas[rand.IntN(len(replicas))]
		},
		ModifyResponse: func(response *http.Response) error {
			body, err := io.ReadAll(response.Body)
			_ = response.Body.Close()
			response.Body = io.NopCloser(bytes.NewReader(body))
			if bytes.Contains(body, []byte(`"yes"`)) && votes.Add(1)%lostEach == 0 {
				return errors.New("lost")
			}
			return err
		},
		Transport: &http.Transport{MaxIdleConnsPerHost: 256, IdleConnTimeout: 2 * time.Second},
		ErrorLog:  log.New(io.Discard, "", 0),
	}
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[1], proxy))
}

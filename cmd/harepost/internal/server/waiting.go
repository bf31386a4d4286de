package server

import (
	"crypto/rand"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/harepost/harepost/api"
)

// refuseMeanwhile responds to every request with 503 and a reason, in the format of /v1, until stop is
// called. The listeners stay open. It is for the time before the API can exist.
func (ls listeners) refuseMeanwhile(reason string) (stop func()) {
	refuser := &http.Server{
		ReadTimeout: handshakeTimeout, WriteTimeout: handshakeTimeout, ErrorLog: log.New(io.Discard, "", 0),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("X-Request-Id", rand.Text())
			if r.URL.Path == "/v1/openapi.json" { // commands recognize a server by it
				_, _ = w.Write(api.OpenAPI())
				return
			}
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusServiceUnavailable)
			_ = json.NewEncoder(w).Encode(map[string]string{"error": "not ready", "detail": reason}) // the client may be gone
		}),
	}
	refuser.SetKeepAlivesEnabled(false)
	var serving sync.WaitGroup
	for _, ln := range ls.all() {
		serving.Go(func() { _ = refuser.Serve(lentListener{ln}) }) // it ends with ErrServerClosed
	}
	return func() {
		refuser.Close()
		serving.Wait()
		for _, ln := range ls.all() {
			setAcceptDeadline(ln, time.Time{})
		}
	}
}

// A lentListener stays open for its owner.
type lentListener struct{ net.Listener }

// Close only ends the call of Accept.
func (l lentListener) Close() error {
	setAcceptDeadline(l.Listener, time.Unix(1, 0))
	return nil
}

func setAcceptDeadline(ln net.Listener, t time.Time) {
	if secure, ok := ln.(*tlsListener); ok {
		ln = secure.Listener
	}
	_ = ln.(interface{ SetDeadline(time.Time) error }).SetDeadline(t) // it fails only for a closed listener
}

package customer

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
)

// The kinds of the noisy customer's endpoints. Each names a path, a channel and the start of uids.
const (
	working  = "working"  // responds with 200
	refusing = "refusing" // responds with 400 and a large body
	hanging  = "hanging"  // fails a message's first attempt, and never responds to later ones
)

// responseBytes is the most that an attempt stores of a response.
const responseBytes = 20_000

// A receiver serves the noisy customer's endpoints. Unlike target.Receiver it counts no single
// message, and does not read large payloads, which would take CPU from the server.
type receiver struct {
	url      string
	attempts atomic.Int64 // at the working and the refusing endpoint
	seen     sync.Map     // the messages that each hanging endpoint has failed
	close    func() error
}

func newReceiver() (*receiver, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("start the noisy customer's receiver: %w", err)
	}
	r := &receiver{url: "http://" + l.Addr().String()}
	closing := make(chan struct{})
	mux := http.NewServeMux()
	mux.HandleFunc("/"+working+"/", func(http.ResponseWriter, *http.Request) { r.attempts.Add(1) })
	mux.HandleFunc("/"+refusing+"/", func(w http.ResponseWriter, _ *http.Request) {
		r.attempts.Add(1)
		w.Header().Set("Content-Length", fmt.Sprint(responseBytes))
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, text(responseBytes)) // the server may have disconnected
	})
	mux.HandleFunc("/"+hanging+"/", func(w http.ResponseWriter, q *http.Request) {
		if _, again := r.seen.LoadOrStore(q.URL.Path+q.Header.Get("Webhook-Id"), true); again {
			<-closing
		}
		w.WriteHeader(http.StatusInternalServerError)
	})
	server := &http.Server{Handler: mux}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) }) // fails once it is closed
	r.close = sync.OnceValue(func() error {
		defer serving.Wait()
		close(closing)
		return server.Close()
	})
	return r, nil
}

// randomText is the source of all texts. The server cannot compress them much.
var randomText = sync.OnceValue(func() string {
	b := make([]byte, 3<<20)
	rand.Read(b)
	return base64.RawURLEncoding.EncodeToString(b)
})

// text returns random letters and digits, at most 4 MiB.
func text(bytes int) string { return randomText()[mathrand.N(len(randomText())-bytes):][:bytes] }

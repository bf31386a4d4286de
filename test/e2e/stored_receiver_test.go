package e2e

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// A fixedReceiver records the bodies of the requests to an address that stored data names.
type fixedReceiver struct {
	mu     sync.Mutex
	bodies []string
}

// startFixedReceiver responds with status at address until the test ends.
func startFixedReceiver(t *testing.T, address string, status int) *fixedReceiver {
	r := &fixedReceiver{}
	newFixedServer(t, address, func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		r.add(string(body))
		w.WriteHeader(status)
	}).Start()
	return r
}

// newFixedServer returns a server that is not started. It waits for the address, which a concurrent
// run of the test may have.
func newFixedServer(t *testing.T, address string, handler http.HandlerFunc) *httptest.Server {
	var listener net.Listener
	var listenErr error
	if harness.Poll(cmdtest.Context(t), 100*time.Millisecond, func() (bool, error) {
		listener, listenErr = net.Listen("tcp", address)
		return listenErr == nil, nil
	}) != nil {
		harnesstest.Missing(t, "free the address %s, which the stored deliveries name: %v", address, listenErr)
	}
	server := httptest.NewUnstartedServer(handler)
	server.Listener.Close()
	server.Listener = listener
	t.Cleanup(server.Close)
	return server
}

func (r *fixedReceiver) add(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bodies = append(r.bodies, text)
}

func (r *fixedReceiver) received() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.bodies)
}

func (r *fixedReceiver) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bodies = nil
}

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

// startFixedReceiver responds with status at address until the test ends. It waits for the
// address, which a concurrent run of the test may have.
func startFixedReceiver(t *testing.T, address string, status int) *fixedReceiver {
	var listener net.Listener
	var listenErr error
	if harness.Poll(cmdtest.Context(t), 100*time.Millisecond, func() (bool, error) {
		listener, listenErr = net.Listen("tcp", address)
		return listenErr == nil, nil
	}) != nil {
		harnesstest.Missing(t, "free the address %s, which the stored deliveries name: %v", address, listenErr)
	}
	r := &fixedReceiver{}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		r.mu.Lock()
		r.bodies = append(r.bodies, string(body))
		r.mu.Unlock()
		w.WriteHeader(status)
	}))
	server.Listener.Close()
	server.Listener = listener
	server.Start()
	t.Cleanup(server.Close)
	return r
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

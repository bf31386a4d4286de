package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// A Receiver is a target of deliveries: an HTTP server that counts its connections, so
// that Settle can tell when it has handled everything that a killed server sent.
type Receiver struct {
	server  http.Server
	addr    *net.TCPAddr
	open    atomic.Int64 // connections
	serving sync.WaitGroup
}

// settlePath is requested by Settle.
const settlePath = "/harness/settle"

// NewReceiver starts a receiver on a free port of host.
func NewReceiver(host string, handler http.Handler) (*Receiver, error) {
	ln, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return nil, fmt.Errorf("harness: receiver: %w", err)
	}
	r := &Receiver{addr: ln.Addr().(*net.TCPAddr)}
	r.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == settlePath {
			w.Header().Set("Connection", "close")
			return
		}
		handler.ServeHTTP(w, req)
	})
	r.server.ConnState = func(_ net.Conn, s http.ConnState) {
		switch s {
		case http.StateNew:
			r.open.Add(1)
		case http.StateClosed, http.StateHijacked:
			r.open.Add(-1)
		}
	}
	r.serving.Go(func() { _ = r.server.Serve(ln) }) // returns after Close
	return r, nil
}

// URL returns the receiver's URL, without a final slash.
func (r *Receiver) URL() string { return "http://" + r.addr.String() }

// Port returns the port on which the receiver listens.
func (r *Receiver) Port() int { return r.addr.Port }

// Settle waits until all requests from exited servers have been handled. Connections are accepted
// in order, so a response to a new one proves that theirs were accepted. Settle then waits for all
// to close.
func (r *Receiver) Settle(ctx context.Context) error {
	if err := probe(ctx, r.URL()+settlePath); err != nil {
		return fmt.Errorf("harness: receiver: %w", err)
	}
	err := Poll(ctx, time.Millisecond, func() (bool, error) { return r.open.Load() == 0, nil })
	if err != nil {
		return fmt.Errorf("harness: receiver: %d connections of ended servers are open: %w", r.open.Load(), err)
	}
	return nil
}

// Close ends the receiver and waits for its goroutine. Requests being handled are cut off.
func (r *Receiver) Close() error {
	err := r.server.Close()
	r.serving.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

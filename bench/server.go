package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

// A server serves HTTP on free ports of 127.0.0.1.
type server struct {
	http      *fasthttp.Server
	listeners []net.Listener
	serving   sync.WaitGroup
	failed    chan error // results of Serve, one per listener
}

// closeWait bounds how long a closing server waits for active requests.
const closeWait = 10 * time.Second

// newHTTP returns a fasthttp server without timeouts: each would cost a timer update per request,
// and all clients are ours.
func newHTTP(name string, handler fasthttp.RequestHandler) *fasthttp.Server {
	return &fasthttp.Server{
		Handler: handler, Name: name, Concurrency: 1 << 16, MaxRequestBodySize: 16 << 20,
		NoDefaultContentType: true, DisablePreParseMultipartForm: true, Logger: quiet{},
	}
}

// serve serves handler on the given number of ports.
func serve(name string, ports int, handler fasthttp.RequestHandler) (*server, error) {
	s := &server{http: newHTTP(name, handler), failed: make(chan error, ports)}
	for range ports {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, errors.Join(fmt.Errorf("bench: %s: %w", name, err), s.close())
		}
		s.listeners = append(s.listeners, l)
		s.serving.Go(func() { s.failed <- s.http.Serve(l) })
	}
	return s, nil
}

// close stops listening and waits for active requests. It may be called twice.
func (s *server) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	err := s.http.ShutdownWithContext(ctx)
	for _, l := range s.listeners {
		// Shutdown closes only the listeners whose Serve has started.
		err = errors.Join(err, notClosed(l.Close()))
	}
	s.serving.Wait()
	for {
		select {
		case serveErr := <-s.failed:
			err = errors.Join(err, notClosed(serveErr))
		default:
			return err
		}
	}
}

// notClosed returns err, or nil if it is net.ErrClosed.
func notClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// quiet discards fasthttp's log, which mostly reports connections closed by the peer.
type quiet struct{}

func (quiet) Printf(string, ...any) {}

// addr returns the address of the nth port.
func (s *server) addr(n int) string { return s.listeners[n].Addr().String() }

// trivialAnswer resembles the engine's response to a send.
const trivialAnswer = `{"queue_id":"hr_01k0000000000000000000000000","status":"queued","created_at":"2026-01-01T00:00:00.000Z"}` + "\n"

// serveTrivial starts a server that responds with 202 to everything, to find the generator's limit.
func serveTrivial() (*server, error) {
	return serve("trivial", 1, func(ctx *fasthttp.RequestCtx) {
		ctx.SetStatusCode(fasthttp.StatusAccepted)
		ctx.SetContentType("application/json")
		ctx.SetBodyString(trivialAnswer)
	})
}

// Package loopback runs the plain HTTP servers of a benchmark.
package loopback

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

// A Server serves HTTP on free ports of 127.0.0.1.
type Server struct {
	HTTP      *fasthttp.Server
	listeners []net.Listener
	serving   sync.WaitGroup
	failed    chan error // results of Serve, one per listener
}

// CloseWait bounds how long a closing server waits for active requests.
const CloseWait = 10 * time.Second

// NewHTTP returns a fasthttp server without timeouts: each would cost a timer update per request,
// and all clients are ours.
func NewHTTP(name string, handler fasthttp.RequestHandler) *fasthttp.Server {
	return &fasthttp.Server{
		Handler: handler, Name: name, Concurrency: 1 << 16, MaxRequestBodySize: 16 << 20,
		NoDefaultContentType: true, DisablePreParseMultipartForm: true, Logger: discardLogger{},
	}
}

// Serve serves handler on the given number of ports.
func Serve(name string, ports int, handler fasthttp.RequestHandler) (*Server, error) {
	s := &Server{HTTP: NewHTTP(name, handler), failed: make(chan error, ports)}
	for range ports {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, errors.Join(fmt.Errorf("bench: %s: %w", name, err), s.Close())
		}
		s.listeners = append(s.listeners, l)
		s.serving.Go(func() { s.failed <- s.HTTP.Serve(l) })
	}
	return s, nil
}

// Close stops listening and waits for active requests. It may be called twice.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), CloseWait)
	defer cancel()
	err := s.HTTP.ShutdownWithContext(ctx)
	for _, l := range s.listeners {
		// Shutdown closes only the listeners whose Serve has started.
		err = errors.Join(err, IgnoreClosed(l.Close()))
	}
	s.serving.Wait()
	for {
		select {
		case serveErr := <-s.failed:
			err = errors.Join(err, IgnoreClosed(serveErr))
		default:
			return err
		}
	}
}

// IgnoreClosed returns err, or nil if it is net.ErrClosed.
func IgnoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// discardLogger discards fasthttp's log, which mostly reports connections closed by the peer.
type discardLogger struct{}

func (discardLogger) Printf(string, ...any) {}

// Addr returns the address of the nth port.
func (s *Server) Addr(n int) string { return s.listeners[n].Addr().String() }

// trivialResponse resembles the engine's response to a send.
const trivialResponse = `{"queue_id":"hr_01k0000000000000000000000000","status":"queued","created_at":"2026-01-01T00:00:00.000Z"}` + "\n"

// ServeTrivial starts a server that responds with 202 to everything, to find the generator's limit.
func ServeTrivial() (*Server, error) {
	return Serve("trivial", 1, func(ctx *fasthttp.RequestCtx) {
		ctx.SetStatusCode(fasthttp.StatusAccepted)
		ctx.SetContentType("application/json")
		ctx.SetBodyString(trivialResponse)
	})
}

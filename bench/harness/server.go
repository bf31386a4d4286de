package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"time"

	"github.com/harepost/harepost/client"
)

// requestTimeout bounds one request to a server.
const requestTimeout = 10 * time.Second

// A Server is one `harepost serve` over all its restarts. The exported fields may be
// changed while no process runs. Its methods are for one goroutine at a time, except
// Running, URL, Client and the methods of Process.
type Server struct {
	ID      string   // in errors; the node id in a cluster
	Program []string // the program, with arguments before "serve"
	Address string   // API address, HOST:PORT
	Peer    string   // cluster address, HOST:PORT; empty for a standalone server
	DataDir string
	Flags   []string // extra flags for every start
	Env     []string

	AdminToken string // must be among Flags too
	Log        io.Writer
	Launch     func(*exec.Cmd) error // see Command
	Group      bool                  // see Command

	// Process is the newest process; nil before the first start.
	Process *Process
	paused  bool
}

// NewServer returns a server on a free loopback address that has not been started.
func NewServer(program []string, dataDir string, flags ...string) (*Server, error) {
	address, err := FreeAddress("127.0.0.1")
	if err != nil {
		return nil, err
	}
	return &Server{ID: "server", Program: program, Address: address, DataDir: dataDir, Flags: flags}, nil
}

// URL returns the URL of the server's API.
func (s *Server) URL() string { return "http://" + s.Address }

// Begin starts a process and returns without waiting until it serves. Flags are for this
// start alone. Of a flag with one value, the last occurrence counts.
func (s *Server) Begin(flags ...string) error {
	if s.Running() {
		return fmt.Errorf("harness: start %s: it is running", s.ID)
	}
	own := []string{"serve", "--listen", s.Address, "--data-dir", s.DataDir}
	args := slices.Concat(s.Program, Override(slices.Concat(own, s.Flags, flags)))
	p, err := Start(Command{Name: s.ID, Args: args, Env: s.Env, Log: s.Log, Launch: s.Launch, Group: s.Group})
	if err != nil {
		return err
	}
	s.Process, s.paused = p, false
	return nil
}

// Start is Begin and waits until the server serves.
func (s *Server) Start(ctx context.Context, flags ...string) error {
	if err := s.Begin(flags...); err != nil {
		return err
	}
	_, err := s.Process.Serving(ctx)
	return err
}

// Ready waits until the server responds to /readyz with 200.
func (s *Server) Ready(ctx context.Context) error { return s.Process.Ready(ctx, s.URL()) }

// Running reports whether the server has a process.
func (s *Server) Running() bool { return s.Process != nil && s.Process.Running() }

// Paused reports whether the server is paused.
func (s *Server) Paused() bool { return s.paused }

// Stop ends the server with SIGTERM; see [Process.Stop]. It does nothing to a server
// that was never started.
func (s *Server) Stop(ctx context.Context) error {
	if s.Process == nil {
		return nil
	}
	return s.Process.Stop(ctx)
}

// Kill ends the server with SIGKILL. It does nothing to one that is not running.
func (s *Server) Kill() {
	if s.Process != nil {
		s.Process.Kill()
	}
}

// Pause freezes the server with SIGSTOP until Resume.
func (s *Server) Pause() error {
	s.paused = true
	return s.Process.pause()
}

// Resume continues a paused server.
func (s *Server) Resume() error {
	s.paused = false
	return s.Process.resume()
}

// Client returns a client of the server with an account's key; with an empty one it
// has the operator's token alone. Close its idle connections after use.
func (s *Server) Client(key string) (*client.Client, error) {
	c, err := client.New(s.URL(), key, client.Options{AdminToken: s.AdminToken, Timeout: requestTimeout})
	if err != nil {
		return nil, fmt.Errorf("harness: client of %s: %w", s.ID, err)
	}
	return c, nil
}

// operate calls f with a client that has the operator's token.
func (s *Server) operate(f func(*client.Client) error) error {
	c, err := s.Client("")
	if err != nil {
		return err
	}
	defer c.CloseIdleConnections()
	return f(c)
}

// CreateAccount creates an account, and retries while the server is not ready for it,
// as when a cluster is electing a leader. If the name is in use, as after a try with an unknown outcome,
// it adds a "+".
func (s *Server) CreateAccount(ctx context.Context, name string) (account client.NewAccount, err error) {
	last := errors.New("not asked yet")
	err = Poll(ctx, 20*time.Millisecond, func() (bool, error) {
		if !s.Running() {
			return false, s.Process.explain("has ended: " + s.Process.State())
		}
		last = s.operate(func(c *client.Client) (err error) {
			account, err = c.CreateAccount(ctx, name)
			return err
		})
		switch answer, refused := errors.AsType[*client.Error](last); {
		case refused && answer.Status == http.StatusConflict:
			name += "+"
		case refused && !answer.Temporary():
			return false, last
		}
		return last == nil, nil
	})
	if err != nil {
		return account, fmt.Errorf("harness: create an account on %s: %w", s.ID, errors.Join(err, last))
	}
	return account, nil
}

package api

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// Shutdown refuses new connections and lets a running request finish.
func TestShutdownCompletesRunningRequests(t *testing.T) {
	t.Parallel()
	entered, leave := make(chan struct{}), make(chan struct{})
	s := startServer(t, Options{Metrics: func(io.Writer) { close(entered); <-leave }}, nil)
	c := s.dial()
	defer c.Close()
	fmt.Fprintf(c, "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n")
	<-entered
	down := make(chan error, 1)
	go func() { down <- s.Shutdown(context.Background()) }()
	eventually(t, "the listener is closed", func() bool {
		c, err := net.Dial("tcp", s.addr)
		if err == nil {
			c.Close()
		}
		return err != nil
	})
	select {
	case err := <-down:
		t.Fatalf("shut down with a request running: %v", err)
	default:
	}
	close(leave)
	resp, _ := readResponse(t, "GET /metrics", bufio.NewReader(c))
	if resp.StatusCode != 200 || !resp.Close {
		t.Errorf("status %d, close %v", resp.StatusCode, resp.Close)
	}
	if err := <-down; err != nil {
		t.Errorf("shut down: %v", err)
	}
	if err := s.Shutdown(context.Background()); err != nil {
		t.Errorf("shut down again: %v", err)
	}
}

func TestShutdownClosesIdleConnectionButReadsBegunRequest(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{IdleTimeout: time.Hour}, nil)
	key, idle, uploading := s.account(), s.dial(), s.dial()
	defer idle.Close()
	defer uploading.Close()
	fmt.Fprint(idle, "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n")
	readResponse(t, "GET /healthz", bufio.NewReader(idle))
	const size = 20_000
	fmt.Fprintf(uploading, "POST /v1/send HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n", key, size)
	s.awaitBodyBytes("the upload has begun", size)

	down := make(chan error, 1)
	go func() { down <- s.Shutdown(context.Background()) }()
	if got := readAll(t, idle); got != "" {
		t.Errorf("the idle connection got %q", got)
	}
	fmt.Fprint(uploading, strings.Repeat(" ", size-2)+"{}")
	if resp, body := readResponse(t, "POST /v1/send", bufio.NewReader(uploading)); !strings.Contains(body, "target") || !resp.Close {
		t.Errorf("got %s, close %v; want a refusal for the missing target", body, resp.Close)
	}
	if err := <-down; err != nil {
		t.Errorf("shut down: %v", err)
	}
}

// A Shutdown that times out closes the remaining connections.
func TestShutdownRunsOutOfTime(t *testing.T) {
	t.Parallel()
	entered, leave := make(chan struct{}), make(chan struct{})
	s := startServer(t, Options{Metrics: func(io.Writer) { close(entered); <-leave }}, nil)
	defer close(leave)
	c := s.dial()
	defer c.Close()
	fmt.Fprintf(c, "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n")
	<-entered
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := s.Shutdown(ctx); err == nil {
		t.Error("no error")
	}
	if got := readAll(t, c); got != "" {
		t.Errorf("got %q", got)
	}
	if s.env.Context.Err() == nil {
		t.Error("calls into the engine were not canceled")
	}
}

func TestOptions(t *testing.T) {
	t.Parallel()
	f := func(o Options, word string) {
		t.Helper()
		if _, err := New(nil, o); err == nil || !strings.Contains(err.Error(), word) {
			t.Errorf("%+v: %v, want %s in it", o, err, word)
		}
	}
	f(Options{Connections: -1}, "Connections")
	f(Options{ReadTimeout: -1}, "ReadTimeout")
	f(Options{MetadataBytes: 2 << 20}, "MetadataBytes")
	f(Options{ReadBufferBytes: 100}, "ReadBufferBytes")
	f(Options{PublicURL: "example.com"}, "PublicURL")
	f(Options{AdminToken: " x"}, "AdminToken")
}

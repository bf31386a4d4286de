package harness

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// roleVariable makes the test's own binary play a server.
const roleVariable = "HARNESS_TEST_ROLE"

func TestMain(m *testing.M) {
	if role := os.Getenv(roleVariable); role != "" {
		os.Exit(playServer(role))
	}
	goleak.VerifyTestMain(m)
}

// playServer imitates the log output and exit of `harepost serve`.
func playServer(role string) (status int) {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	fmt.Fprintln(os.Stderr, "not a line of JSON")
	if role == "broken" {
		fmt.Fprintln(os.Stderr, `{"msg":"the storage failed"}`)
		return 3
	}
	address := os.Args[slices.Index(os.Args, "--listen")+1]
	ln, err := net.Listen("tcp", address)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	go http.Serve(ln, http.NotFoundHandler()) // until the process ends
	fmt.Fprintf(os.Stderr, "{\"msg\":\"serving\",\"url\":\"http://%s\"}\n", address)
	fmt.Println("HAREPOST_TEST_LEAK=" + os.Getenv("HAREPOST_TEST_LEAK"))
	<-stop
	if role == "stubborn" {
		select {}
	}
	return 0
}

const testPatience = time.Minute

func newTestServer(t *testing.T, role string) (*Server, context.Context) {
	t.Helper()
	s, err := NewServer([]string{os.Args[0]}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	s.Env = []string{roleVariable + "=" + role}
	t.Cleanup(s.Kill)
	ctx, cancel := context.WithTimeout(t.Context(), testPatience)
	t.Cleanup(cancel)
	return s, ctx
}

func TestServerStartsAgainOnItsAddress(t *testing.T) {
	t.Setenv("HAREPOST_TEST_LEAK", "a developer's own setting")
	s, ctx := newTestServer(t, "server")
	for range 2 {
		if err := s.Start(ctx); err != nil {
			t.Fatal(err)
		}
		if url, err := s.Process.Serving(ctx); err != nil || url != s.URL() {
			t.Errorf("the process serves at %q, want %q: %v", url, s.URL(), err)
		}
		if err := s.Start(ctx); err == nil {
			t.Error("a running server was started again")
		}
		if err := s.Stop(ctx); err != nil {
			t.Error(err)
		}
		if s.Running() || s.Process.ExitCode() != 0 {
			t.Errorf("after Stop its state is %q", s.Process.State())
		}
		if got := s.Process.Stdout.String(); got != "HAREPOST_TEST_LEAK=\n" {
			t.Errorf("the child printed %q: it inherited HAREPOST_ variables", got)
		}
	}
}

func TestServingReportsWhyAServerEnded(t *testing.T) {
	s, ctx := newTestServer(t, "broken")
	err := s.Start(ctx)
	if err == nil || !strings.Contains(err.Error(), "exit status 3") || !strings.Contains(err.Error(), "the storage failed") {
		t.Errorf("Start returned %v, want the exit status and the last output", err)
	}
}

func TestStopKillsAProcessThatDoesNotEnd(t *testing.T) {
	s, ctx := newTestServer(t, "stubborn")
	if err := s.Start(ctx); err != nil {
		t.Fatal(err)
	}
	now, cancel := context.WithCancel(ctx)
	cancel()
	if err := s.Stop(now); err == nil {
		t.Error("Stop reports success for a process that was killed")
	}
	if s.Running() || s.Process.ExitCode() != -1 {
		t.Errorf("its state is %q, want killed", s.Process.State())
	}
}

func TestPausedServerIsNotAvailable(t *testing.T) {
	s, ctx := newTestServer(t, "server")
	c := ClusterOf(s)
	if err := c.Start(ctx); err != nil {
		t.Fatal(err)
	}
	if got := len(c.Available()); got != 1 {
		t.Errorf("%d servers are available, want 1", got)
	}
	if err := s.Pause(); err != nil {
		t.Fatal(err)
	}
	if got := len(c.Available()); got != 0 {
		t.Errorf("%d servers are available while it is paused, want 0", got)
	}
	if err := s.Resume(); err != nil {
		t.Fatal(err)
	}
	if err := c.Stop(ctx); err != nil {
		t.Error(err)
	}
}

func TestOutputTail(t *testing.T) {
	var o Output
	for _, text := range []string{"one\ntw", "o\n", "three\n"} {
		if _, err := o.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	for lines, want := range map[int]string{1: "three", 2: "two\nthree", 3: "one\ntwo\nthree", 9: "one\ntwo\nthree"} {
		if got := o.Tail(lines); got != want {
			t.Errorf("Tail(%d) = %q, want %q", lines, got, want)
		}
	}
	if got := o.After("one\n"); got != "two\nthree\n" {
		t.Errorf("After returned %q", got)
	}
}

func TestOutputKeepsItsEnd(t *testing.T) {
	var o Output
	line := []byte(strings.Repeat("x", 1<<20) + "\n")
	for range 12 {
		if _, err := o.Write(line); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := o.Write([]byte("last\n")); err != nil {
		t.Fatal(err)
	}
	if got := len(o.String()); got < maxOutputBytes || got > 3*maxOutputBytes {
		t.Errorf("the output buffer keeps %d bytes, want %d to three times that", got, maxOutputBytes)
	}
	if got := o.Tail(1); got != "last" {
		t.Errorf("the last line is %q", got)
	}
}

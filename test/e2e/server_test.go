package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// A serverProcess is a harness.Server that is killed when the test ends. Its methods fail the test
// on error.
type serverProcess struct {
	*harness.Server
	URL string // API URL that the latest process logged; may be https or a Unix socket

	t       testing.TB
	cluster *harness.Cluster // contains only this server, unless it is a node of a testCluster
}

// newServer returns a server that has not been started. Many test receivers fail on purpose, so
// breakers are off unless flags turn them on.
func newServer(t testing.TB, flags ...string) *serverProcess {
	t.Helper()
	server, err := harness.NewServer([]string{harnesstest.Program(t)}, filepath.Join(t.TempDir(), "data"))
	if err != nil {
		t.Fatal(err)
	}
	server.Flags = append([]string{"--breaker-failures", "0"}, flags...)
	for name, value := range map[string]*string{"--listen": &server.Address, "--data-dir": &server.DataDir} {
		if i := slices.Index(flags, name); i >= 0 {
			*value = flags[i+1]
		}
	}
	t.Cleanup(server.Kill)
	return &serverProcess{Server: server, t: t, cluster: harness.ClusterOf(server)}
}

// startServer starts `harepost serve` and waits until it is serving. It uses a free loopback port
// and a new directory unless flags override them. Use [runProcess] for a start that should fail.
func startServer(t testing.TB, flags ...string) *serverProcess {
	t.Helper()
	s := newServer(t, flags...)
	s.start()
	return s
}

// start starts or restarts the server and waits until it is serving.
func (s *serverProcess) start() {
	s.t.Helper()
	ctx := cmdtest.Context(s.t)
	err := s.cluster.Start(ctx, s.Server)
	if err == nil {
		s.URL, err = s.Process.Serving(ctx)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// launch starts the server and returns without waiting until it serves.
func (s *serverProcess) launch() {
	s.t.Helper()
	if err := s.cluster.Launch(s.Server); err != nil {
		s.t.Fatal(err)
	}
}

// startAndKill starts the server and kills it after a delay, whether or not it is ready. The test
// fails if the server exits first.
func (s *serverProcess) startAndKill(after time.Duration) {
	s.t.Helper()
	s.launch()
	harnesstest.InjectDelay(after)
	s.Kill()
	if status := s.Process.ExitCode(); status != -1 {
		s.t.Fatalf("a start after a kill exited by itself with status %d:\n%s", status, s.logs())
	}
}

// stop ends the server with SIGTERM. Its exit status must be 0.
func (s *serverProcess) stop() {
	s.t.Helper()
	if err := s.Server.Stop(cmdtest.Context(s.t)); err != nil {
		s.t.Error(err)
	}
}

// wait waits for the process to exit and returns its status, or -1 if a signal killed it.
func (s *serverProcess) wait() int {
	s.t.Helper()
	if err := s.Process.Wait(cmdtest.Context(s.t)); err != nil {
		s.t.Fatal(err)
	}
	return s.Process.ExitCode()
}

func (s *serverProcess) signal(signal os.Signal) {
	s.t.Helper()
	if err := s.Process.Signal(signal); err != nil {
		s.t.Fatal(err)
	}
}

// logs returns the log output of the latest process.
func (s *serverProcess) logs() string { return s.Process.Stderr.String() }

// waitLog waits until the newest process has logged a message.
func (s *serverProcess) waitLog(msg string) {
	s.t.Helper()
	cmdtest.Eventually(s.t, fmt.Sprintf(`"msg":%q`, msg), s.logs)
}

// devKey returns the API key that serve --dev has printed.
func (s *serverProcess) devKey() string {
	s.t.Helper()
	stdout := s.Process.Stdout.String
	cmdtest.Eventually(s.t, "hp_live_", stdout) // stdout and the logs use separate pipes
	text := stdout()
	return strings.Fields(text[strings.Index(text, "hp_live_"):])[0]
}

// request makes one API request and returns the response's status and body; 0 and the
// error if there is no response.
func (s *serverProcess) request(method, path, key, body string) (int, string) {
	s.t.Helper()
	resp, text, err := exchange(s.t.Context(), closingClient, method, s.URL+path, key, body)
	if err != nil {
		return 0, err.Error()
	}
	checkDocumented(s.t, method, path, resp, text)
	return resp.StatusCode, string(text)
}

// send queues one delivery and returns its id.
func (s *serverProcess) send(key, target string) string {
	s.t.Helper()
	status, text := s.request(http.MethodPost, "/v1/send", key, fmt.Sprintf(`{"target":%q,"body":{"a":1}}`, target))
	if status != http.StatusAccepted {
		s.t.Fatalf("send: %d %s", status, text)
	}
	return idOf(s.t, text)
}

// startProcess starts the program with args. It is killed when the test ends. env is
// added to an environment without HAREPOST_ variables.
func startProcess(t testing.TB, env []string, stdin io.Reader, args ...string) *harness.Process {
	t.Helper()
	p, err := harness.Start(harness.Command{Args: append([]string{harnesstest.Program(t)}, args...), Env: env, Stdin: stdin})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

// A processResult is the exit status and output of a process.
type processResult struct {
	Status         int // -1 if killed by a signal
	Stdout, Stderr string
}

// runProcess runs the program with args until it ends; see [startProcess].
func runProcess(t testing.TB, env []string, args ...string) processResult {
	t.Helper()
	p := startProcess(t, env, nil, args...)
	if err := p.Wait(cmdtest.Context(t)); err != nil {
		t.Fatal(err)
	}
	return processResult{p.ExitCode(), p.Stdout.String(), p.Stderr.String()}
}

// startReceiver starts a target that ends with the test. Without a handler it responds to
// every request with 200.
func startReceiver(t testing.TB, handle http.HandlerFunc) *harness.Receiver {
	t.Helper()
	if handle == nil {
		handle = func(http.ResponseWriter, *http.Request) {}
	}
	r, err := harness.NewReceiver("127.0.0.1", handle)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

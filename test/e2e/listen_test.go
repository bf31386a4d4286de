package e2e

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// A listenProcess is a running `harepost listen`.
type listenProcess struct {
	*harness.Process
	url string
}

// startListen runs `harepost listen` with args on a free port.
func startListen(t *testing.T, args ...string) listenProcess {
	t.Helper()
	p := startProcess(t, nil, nil, append([]string{"listen", "--addr", "127.0.0.1:0"}, args...)...)
	return listenProcess{p, listenURL(t, p.Stderr.String)}
}

// listenURL waits until the output of `harepost listen` has its URL.
func listenURL(t *testing.T, output func() string) string {
	t.Helper()
	cmdtest.Eventually(t, "stop with Ctrl-C", output)
	return regexp.MustCompile(`http://[^,]+`).FindString(output())
}

// wait waits for the process to exit and returns its status.
func (l listenProcess) wait(t *testing.T) int {
	t.Helper()
	if err := l.Wait(cmdtest.Context(t)); err != nil {
		t.Fatal(err)
	}
	return l.ExitCode()
}

// end interrupts the process and returns its exit status.
func (l listenProcess) end(t *testing.T) int {
	t.Helper()
	if err := l.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	return l.wait(t)
}

func TestListenUsesColoursOnTerminalOnly(t *testing.T) {
	t.Parallel()
	const green, red = "\x1b[32m200 OK\x1b[0m", "\x1b[31m503 Service Unavailable\x1b[0m"
	args := []string{"listen", "--addr", "127.0.0.1:0", "--fail-first", "1", "--count", "2"}
	post := func(text func() string) {
		t.Helper()
		url := listenURL(t, text)
		for _, attempt := range []string{"1", "2"} {
			_, _, err := exchange(t.Context(), closingClient, http.MethodPost, url, "", "{}", "X-Harepost-Delivery: hr_test", "X-Harepost-Attempt: "+attempt)
			must.NoError(t, err)
		}
	}
	f := func(variable string, colours bool) {
		t.Helper()
		term := startAtTerminal(t, 120, []string{variable}, args...)
		post(term.screen.String)
		status, screen := term.end()
		if status != exitOK || strings.Contains(screen, green) != colours || strings.Contains(screen, red) != colours || strings.Contains(screen, "\x1b[") != colours {
			t.Errorf("%s: status %d, want colours %v\n%q", variable, status, colours, screen)
		}
	}
	f("NO_COLOR=", true)
	f("NO_COLOR=1", false)

	piped := startProcess(t, nil, nil, args...)
	post(piped.Stderr.String)
	if err := piped.Wait(cmdtest.Context(t)); err != nil {
		t.Fatal(err)
	}
	if text := piped.Stdout.String() + piped.Stderr.String(); strings.Contains(text, "\x1b") || !strings.Contains(text, "503 Service Unavailable") {
		t.Errorf("in a pipe:\n%q", text)
	}
}

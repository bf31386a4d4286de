package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// The kernel counts the bytes of read, which package net calls, but not those of recv.
func TestPortableSocketsDeliverWithoutRawCalls(t *testing.T) {
	t.Parallel()
	const sends, bodyBytes = 200, 2000 // small enough for a batch
	for _, portable := range []bool{false, true} {
		var arrived atomic.Int64
		target := startReceiver(t, func(_ http.ResponseWriter, r *http.Request) {
			n, _ := io.Copy(io.Discard, r.Body)
			arrived.Add(n)
		})
		s := startServer(t, "--dev", fmt.Sprint("--portable-sockets=", portable))
		bytesRead := func() (n int) {
			text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", s.Process.PID()))
			if err != nil {
				harnesstest.Missing(t, "the kernel does not count a process's reads: %v", err)
			}
			if _, err := fmt.Sscanf(string(text), "rchar: %d", &n); err != nil {
				t.Fatal(err)
			}
			return n
		}
		key, before := s.devKey(), bytesRead()
		for range sends {
			body := sendBody(target.URL(), `"body":"`+strings.Repeat("x", bodyBytes)+`"`)
			if status, text := s.request(http.MethodPost, "/v1/send", key, body); status != http.StatusAccepted {
				t.Fatalf("send: %d %s", status, text)
			}
		}
		until(t, "every send arrives once", func() (bool, string) { return arrived.Load() == sends*bodyBytes, s.logs() })
		if n := bytesRead() - before; portable != (n >= sends*bodyBytes) {
			t.Errorf("--portable-sockets=%t: package net read %d bytes, and the bodies have %d", portable, n, sends*bodyBytes)
		}
	}
}

// To change the slack of all threads, Go stops the process until each has left its system call. A hanging
// disk would then freeze the server.
func TestServerKeepsInheritedTimerSlack(t *testing.T) {
	t.Parallel()
	slackOf := func(pid int) string {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/timerslack_ns", pid))
		if err != nil {
			harnesstest.Missing(t, "run as root: the test reads another process's timer slack: %v", err)
		}
		return string(text)
	}
	s := startServer(t, "--dev")
	must.Equal(t, "the server's timer slack", slackOf(s.Process.PID()), slackOf(os.Getpid()))
}

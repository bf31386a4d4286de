//go:build unix

package main

import (
	"os"
	"syscall"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
)

// timeout(1) signals its child, and then the child's process group.
func TestTwoSimultaneousSignalsCountAsOne(t *testing.T) {
	t.Parallel() // the test mostly waits
	s := startServer(t, "--dev", "--drain-delay", "300ms")
	// Both signals are pending when the process resumes, however long it took to send them.
	for _, signal := range []os.Signal{syscall.SIGSTOP, syscall.SIGTERM, syscall.SIGINT, syscall.SIGCONT} {
		s.signal(signal)
	}
	if status := s.wait(); status != exit.OK {
		t.Errorf("status %d\n%s", status, s.logs())
	}
}

//go:build unix

package e2e

import (
	"os"
	"syscall"
	"testing"
)

// timeout(1) signals its child, and then the child's process group.
func TestTwoSimultaneousSignalsCountAsOne(t *testing.T) {
	t.Parallel() // the test mostly waits
	s := startServer(t, "--dev", "--drain-delay", "300ms")
	// Both signals are pending when the process resumes, however long it took to send them.
	for _, signal := range []os.Signal{syscall.SIGSTOP, syscall.SIGTERM, syscall.SIGINT, syscall.SIGCONT} {
		s.signal(signal)
	}
	if status := s.wait(); status != exitOK {
		t.Errorf("status %d\n%s", status, s.logs())
	}
}

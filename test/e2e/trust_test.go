package e2e

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/test/harnesstest"
)

// If the egress guard blocks the operator events URL, the log names the flag that allows it.
func TestServeReportsAnEventsURLThatTheGuardRefuses(t *testing.T) {
	t.Parallel()
	own := harnesstest.Address(t)
	s := startServer(t, "--listen", own, "--events-url", "http://"+own+"/hook")
	s.stop()
	if log := s.logs(); !strings.Contains(log, "one of the server's own: operator events are in this log only") {
		t.Errorf("logged: %s", log)
	}
}

package e2e

import (
	"strings"
	"testing"
)

// If the egress guard blocks the operator events URL, the log names the flag that allows it.
func TestServeReportsAnEventsURLThatTheGuardRefuses(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--events-url", "https://alerts/hook")
	s.stop()
	if log := s.logs(); !strings.Contains(log, "--events-url cannot be reached") || !strings.Contains(log, "--egress-allow") {
		t.Errorf("logged: %s", log)
	}
}

package e2e

import (
	"testing"

	"github.com/harepost/harepost/bench/report"
)

func TestReleaseCheckBenchApplicationsDeliversAfterRestart(t *testing.T) {
	t.Parallel()
	r, numbers := runQuickScenario(t, "applications", "--warmup=100ms", "--duration=900ms", "--count=200", "--rate=50")
	rounds := wantRounds(t, r, 2)
	allArrived(t, rounds...)
	if got := rounds[0].Values[report.Arrived]; got != 150 {
		t.Errorf("%g deliveries, want 3 for each of 50 messages", got)
	}
	wantFinding(t, numbers, "200 applications: start time", 1, 60_000)
	wantFinding(t, numbers, "200 applications: message.create p50", 0.01, 60_000)
}

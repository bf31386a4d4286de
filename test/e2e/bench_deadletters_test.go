package e2e

import (
	"testing"

	"github.com/harepost/harepost/bench/report"
)

// The counts add up, and no delivery is lost or duplicated. Timings are not checked.
func TestReleaseCheckBenchDeadLettersAddsUp(t *testing.T) {
	t.Parallel()
	found, numbers := runScenario(t, "dead-letters", "--count", "2000", "--replay-rate", "2000", "--fresh-rate", "100", "--alone", "100ms")
	if numbers["replayed"] < 1000 || numbers["replayed"]+numbers["purged"] != 2000 ||
		numbers["dead letters left"]+numbers["replays missing"]+numbers["replays twice"] != 0 {
		t.Errorf("%v", numbers)
	}
	if len(found.Rounds) != 3 {
		t.Fatalf("%d phases, want 3", len(found.Rounds))
	}
	for _, r := range found.Rounds {
		sent := r.Values[report.Accepted]
		if r.Values[report.Failed]+r.Values[report.Lost] > 0 || r.Latencies["answer"].Count != int64(sent) || r.Latencies["arrival"].Count != int64(sent) {
			t.Errorf("%s: %+v", r.Load.Variant, r)
		}
	}
	if r := runProcess(t, nil, "bench", "dead-letters", "--count", "-5"); r.Status == exitOK {
		t.Error("a negative count was accepted")
	}
}

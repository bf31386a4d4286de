package scheduler

import (
	"math"
	"testing"
)

func TestThroughputIsSteadyAcrossWindows(t *testing.T) {
	const perMilli = 5 // more than 65,535 in half a window
	var h health
	start := 10 * healthWindow
	for now := start; now < start+2*healthWindow; now++ {
		for range perMilli {
			h.observe(Ended{Verdict: Healthy}, now)
		}
		if got := h.throughput(now); now > start+minThroughputPeriod && math.Abs(got-1000*perMilli) > 5 {
			t.Fatalf("after %d ms: %g per second, want %d", now-start, got, 1000*perMilli)
		}
	}
}

package scheduler

import "testing"

// An attempt that was in flight when the breaker opened may succeed. The outage must not then
// count from time 0.
func TestLateSuccessDoesNotDelayProbes(t *testing.T) {
	var b breaker
	b.attemptEnded(num(1), Faulty, 1, 0, 0, clock, clock)
	b.attemptEnded(num(2), Healthy, 1, 0, 0, clock, clock)
	now := b.probeAt
	b.attemptStarted(now)
	b.attemptEnded(num(3), Faulty, 1, 0, 0, now, now)
	if wait := b.probeAt - now; b.state != Open || wait != minOpen {
		t.Errorf("the breaker is %v, and probes again after %d ms, want %d", b.state, wait, minOpen)
	}
}

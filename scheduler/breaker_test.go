package scheduler

import (
	"testing"
	"time"
)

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

func TestProbeLetsOneAttemptThroughAnOpenBreaker(t *testing.T) {
	s, key, now := New(Options{TripAfter: 2}), LaneKey{Account: 1, Destination: 1}, Time(1000)
	for i := range 50 {
		s.Add(key, Item{ID: ID{15: byte(i + 1)}, Due: now, Attempt: 1, URL: 1}, uint64(i+1), now)
	}
	failsAfter := func(d time.Duration) (attempted bool) {
		now += Time(d.Milliseconds())
		s.Wake(now)
		next, ok := s.Next(now)
		if ok {
			s.Done(key, next.Item.ID, Ended{Verdict: Faulty, Took: time.Millisecond}, now)
			s.Recorded(key, next.Item.ID)
		}
		return ok
	}
	for range 20 {
		failsAfter(3 * time.Hour)
	}
	if failsAfter(time.Minute) {
		t.Fatal("the breaker is not open after 60 hours of failures")
	}
	s.Probe(key, now)
	if first, second := failsAfter(0), failsAfter(time.Minute); !first || second {
		t.Errorf("attempts after Probe: %t, %t; want only the first", first, second)
	}
}

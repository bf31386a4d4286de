package scheduler

import (
	"testing"
	"time"
)

func TestRejectionsAreFailuresButDoNotThrottle(t *testing.T) {
	w := newSim(t, 1, Options{})
	w.attempts = 1
	l := w.lane(home, outage(seconds(10), seconds(20), refuses(Rejected, 0), steady(2*time.Millisecond)))
	w.arrivals(l, 100, true, seconds(21))
	w.run(19.9)
	v, _ := w.s.Lane(home, w.clock())
	if since := v.FailingSince - clock; since < 10_000 || since > 10_020 || v.Failures < 980 || v.Successes > 1000 {
		t.Errorf("failing from %d ms on, with %d failures and %d successes; want 10,000, 990 and 1,000", since, v.Failures, v.Successes)
	}
	if v.Breaker != Closed || v.Pace != 0 || v.Slow || quantileOf(l.waits, 1) > 0 {
		t.Errorf("throttled: a delivery waited for %v; %+v", quantileOf(l.waits, 1), v)
	}
	w.run(1)
	if v, _ := w.s.Lane(home, w.clock()); v.FailingSince != 0 {
		t.Error("still failing after a success")
	}
}

func TestFailedConnectionsCountAsFailures(t *testing.T) {
	w := newSim(t, 1, Options{})
	l := w.lane(home, outage(seconds(10), seconds(60), unreachable, steady(2*time.Millisecond)))
	w.arrivals(l, 1, true, seconds(25))
	w.run(25)
	if v, _ := w.s.Lane(home, w.clock()); v.Failures != l.failed || v.Successes != l.healthy || l.failed == 0 {
		t.Errorf("%d failures and %d successes, want %d and %d", v.Failures, v.Successes, l.failed, l.healthy)
	}
}

func TestLaneKeepsFailingBetweenSparseAttempts(t *testing.T) {
	for _, verdict := range []Verdict{Rejected, Throttled, Faulty} {
		w := newSim(t, 1, Options{})
		w.attempts = 1
		l := w.lane(home, refuses(verdict, 0))
		for range 5 {
			w.send(l, Fresh, 0)
			w.run(300)
		}
		if v, _ := w.s.Lane(home, w.clock()); v.FailingSince == 0 || v.FailingSince > clock+10 {
			t.Errorf("verdict %d: failing since %d, want %d", verdict, v.FailingSince, clock)
		}
		w.run(1000)
		if err := emptiness(w.s); err != nil {
			t.Error(err)
		}
	}
}

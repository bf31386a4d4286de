package scheduler

import (
	"testing"
	"time"
)

// canceled ends an attempt without a request.
func canceled(*sim, *simLane) (Verdict, time.Duration, time.Duration) { return NoVerdict, 0, 0 }

// A delivery that ends without a request uses no rate, pace or probe.
func TestAttemptWithoutRequestTakesNoPace(t *testing.T) {
	for name, c := range map[string]struct {
		receiver receiver
		limit    func(*sim)
	}{
		"breaker of the URL":  {dead, func(*sim) {}},
		"breaker of the host": {unreachable, func(*sim) {}},
		"pace":                {tokenBucket(1, 1, 0), func(*sim) {}},
		"rate of the lane":    {steady(time.Millisecond), func(w *sim) { w.s.SetLimits(home, LaneLimits{Rate: 1}, w.clock()) }},
		"rate of the URL":     {steady(time.Millisecond), func(w *sim) { w.s.SetURLLimits(home.Account, 0, LaneLimits{Rate: 1}, w.clock()) }},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSim(t, 1, Options{})
			w.attempts = 1
			l := w.lane(home, c.receiver)
			c.limit(w)
			for range 500 {
				w.send(l, Fresh, 0)
			}
			w.run(30)
			left, starts := l.waiting, l.starts
			l.receiver = canceled
			w.runUntil(func() bool { return l.starts > starts })
			w.run(1)
			if left < 300 || l.waiting > 0 {
				t.Errorf("%d of %d cancellations are left a second after the first", l.waiting, left)
			}
		})
	}
}

func TestLateRefundDoesNotExceedTheRate(t *testing.T) {
	st := begin(t, Options{})
	st.s.SetLimits(home, LaneLimits{Rate: 1}, st.now)
	for n := 1; n <= 3; n++ {
		st.add(n, clock, 0)
	}
	st.starts(1)
	st.wakesAt(clock + 1000)
	st.starts(2)
	st.recorded(1)
	st.startsNothing()
}

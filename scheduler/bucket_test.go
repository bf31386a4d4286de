package scheduler

import (
	"testing"
	"time"
)

// TestReceivers measures after 30 s. Here the search for the limit counts too.
func TestBurstGetsMostOfALimitWithRetryAfter(t *testing.T) {
	const perSecond, burst = 100, 3000
	for name, r := range map[string]receiver{
		"bucket of 10":  tokenBucket(perSecond, 10, time.Second),
		"bucket of 20":  tokenBucket(perSecond, 20, time.Second),
		"bucket of 50":  tokenBucket(perSecond, 50, time.Second),
		"bucket of 100": tokenBucket(perSecond, 100, time.Second),
		"fixed window":  fixedWindow(perSecond, time.Second),
	} {
		w := newSim(t, 1, Options{LaneConcurrency: 160})
		l := w.lane(home, r)
		w.arrivals(l, 2000, true, seconds(burst/2000.0))
		w.runUntil(func() bool { return l.healthy >= burst-1 })
		share := float64(l.healthy) / perSecond / (float64(w.at) / 1e6)
		if t.Logf("%s: %.1f %%, %d refused", name, 100*share, l.refused); share < minShareLimited {
			t.Errorf("%s: want %.0f %%", name, 100*minShareLimited)
		}
	}
}

package scheduler

import (
	"testing"
	"time"
)

const day = 24 * 3600

// backlogged returns a lane with a quota and n deliveries.
func backlogged(t *testing.T, q Quota, n int) (*sim, *simLane) {
	w := newSim(t, 1, Options{})
	l := w.lane(home, steady(time.Millisecond))
	w.limit(l, LaneLimits{Quota: q})
	for range n {
		w.send(l, Fresh, 0)
	}
	return w, l
}

func wantStarts(t *testing.T, when string, l *simLane, want int) {
	t.Helper()
	if l.starts != want {
		t.Errorf("%s: %d starts, want %d", when, l.starts, want)
	}
}

// skip lets time pass in which nothing is due, without the wake-ups of each second.
func (w *sim) skip(s float64) { w.skew += Time(s * 1000) }

func TestQuotaIsUsedInABurstOnceInEachPeriod(t *testing.T) {
	for _, period := range []int32{2, 60, day, 30 * day} {
		w, l := backlogged(t, Quota{Starts: 100, Seconds: period}, 250)
		w.run(0.5)
		wantStarts(t, "in the first half second", l, 100)
		if v, _ := w.s.Lane(home, w.clock()); v.Reason != Rate || v.HeldBy != LaneLevel || !v.HasQuota {
			t.Errorf("a used quota is shown as %+v", v)
		}
		w.skip(float64(period) - 2)
		w.run(1.49)
		wantStarts(t, "just before the period ends", l, 100)
		w.run(0.5)
		wantStarts(t, "in the second period", l, 200)
	}
}

func TestQuotaOutlivesItsIdleLane(t *testing.T) {
	w, l := backlogged(t, Quota{Starts: 3, Seconds: day}, 2)
	w.run(200)
	if err := emptiness(w.s); err != nil {
		t.Fatal(err)
	}
	w.send(l, Fresh, 0)
	w.send(l, Fresh, 0)
	w.run(1)
	wantStarts(t, "after a pause", l, 3)
}

func TestQuotaUsageIsReplacedOnlyByALaterPeriod(t *testing.T) {
	w, l := backlogged(t, Quota{Starts: 5, Seconds: day}, 20)
	w.s.SetQuotaUsage(home, QuotaUsage{Period: 7, Since: w.clock() - 1000, Starts: 3}, w.clock())
	w.run(1)
	wantStarts(t, "with a restored usage", l, 2)
	w.s.SetQuotaUsage(home, QuotaUsage{Period: 7}, w.clock())
	w.limit(l, LaneLimits{Quota: Quota{Starts: 6, Seconds: 2 * day}})
	w.run(1)
	wantStarts(t, "with a raised quota", l, 3)
	w.s.SetQuotaUsage(home, QuotaUsage{Period: 8}, w.clock())
	w.run(1)
	wantStarts(t, "after a reset", l, 9)
}

func TestQuotaOfAURLIsSharedByItsLanes(t *testing.T) {
	w := newSim(t, 1, Options{})
	w.s.SetURLLimits(1, 77, LaneLimits{Quota: Quota{Starts: 5, Seconds: day}}, w.clock())
	a, b := w.lane(LaneKey{1, 1}, steady(time.Millisecond)), w.lane(LaneKey{1, 2}, steady(time.Millisecond))
	a.url, b.url = 77, 77
	for range 10 {
		w.send(a, Fresh, 0)
		w.send(b, Fresh, 0)
	}
	w.run(1)
	if why, level := w.s.WaitingForItem(a.key, Item{URL: 77, Due: clock}, w.clock()); a.starts+b.starts != 5 || why != Rate || level != URLLevel {
		t.Errorf("%d and %d starts, want 5 in all; the rest waits for %v at level %d", a.starts, b.starts, why, level)
	}
	w.s.SetQuotaUsage(LaneKey{1, 77}, QuotaUsage{Period: 2}, w.clock())
	if w.run(1); a.starts+b.starts != 10 {
		t.Errorf("%d and %d starts after a reset, want 10 in all", a.starts, b.starts)
	}
}

package scheduler

import (
	"testing"
	"time"
)

// healthyBeside returns the waits of a healthy lane with 20 deliveries a second. Another account
// sends ten times as much to unresponsive lanes. With history, those were healthy for two minutes
// first.
func healthyBeside(t *testing.T, holes int, history bool, slots int) []int64 {
	w := newSim(t, 1, Options{Slots: slots, LaneConcurrency: 160})
	down, until := int64(0), seconds(120)
	if history {
		down, until = seconds(120), seconds(240)
	}
	healthy := w.lane(LaneKey{1, 0}, varied(20*time.Millisecond))
	w.arrivals(healthy, 20, false, until)
	for n := range holes {
		l := w.lane(LaneKey{2, uint64(n)}, outage(down, until, blackHole, varied(20*time.Millisecond)))
		w.arrivals(l, 200/float64(holes), false, until)
	}
	w.run(float64(down) / 1e6)
	healthy.waits = nil
	w.run(120)
	return healthy.waits
}

func TestBlackHolesDoNotDelayAHealthyLane(t *testing.T) {
	for name, history := range map[string]bool{"never seen before": false, "well until now": true} {
		t.Run(name, func(t *testing.T) {
			alone := healthyBeside(t, 0, history, 4096)
			beside := healthyBeside(t, 999, history, 4096)
			t.Logf("p99 %v alone, %v beside 999 black holes; longest %v and %v",
				quantileOf(alone, 0.99), quantileOf(beside, 0.99), quantileOf(alone, 1), quantileOf(beside, 1))
			if quantileOf(beside, 0.99) > quantileOf(alone, 0.99)+tickMs*time.Millisecond || quantileOf(beside, 1) > 100*time.Millisecond {
				t.Error("the healthy lane was delayed")
			}
		})
	}
}

// Unknown lanes that hang become slow. However many there are, fast lanes keep a quarter of the
// slots.
func TestMoreBlackHolesThanSlotsDoNotDelayAHealthyLane(t *testing.T) {
	w := newSim(t, 1, Options{Slots: 500})
	healthy := w.lane(LaneKey{1, 0}, varied(20*time.Millisecond))
	w.arrivals(healthy, 20, false, seconds(130))
	w.run(10)
	healthy.waits = nil
	for n := range 2000 {
		w.arrivals(w.lane(LaneKey{2, uint64(n)}, blackHole), 0.2, false, seconds(130))
	}
	w.run(120)
	t.Logf("longest wait %v", quantileOf(healthy.waits, 1))
	if quantileOf(healthy.waits, 1) > 100*time.Millisecond {
		t.Errorf("the healthy lane waited for %v", quantileOf(healthy.waits, 1))
	}
}

// Two backlogged accounts, or two lanes of one account, get equal worker time to within one attempt
// each, even if one's attempts take fifty times as long.
func TestWorkerTimeIsShared(t *testing.T) {
	w := newSim(t, 1, Options{Slots: 8, LaneConcurrency: 1000, InitialConcurrency: 1000})
	long, short := 500*time.Millisecond, 10*time.Millisecond
	a := w.lane(LaneKey{1, 1}, steady(long))
	b1 := w.lane(LaneKey{2, 1}, steady(short))
	b2 := w.lane(LaneKey{2, 2}, steady(long))
	for _, l := range w.sorted {
		for range 20_000 {
			w.send(l, Fresh, 0)
		}
	}
	w.run(20) // until their latencies are known
	started := map[*simLane]int64{}
	cost := map[*simLane]int64{a: long.Microseconds(), b1: short.Microseconds(), b2: long.Microseconds()}
	var minA, maxA, minB, maxB int64 // range of the difference in worker time
	w.onStart = func(l *simLane, _ *simDelivery) {
		started[l] += cost[l]
		accounts, lanes := started[a]-started[b1]-started[b2], started[b1]-started[b2]
		minA, maxA = min(minA, accounts), max(maxA, accounts)
		minB, maxB = min(minB, lanes), max(maxB, lanes)
	}
	w.run(40)
	t.Logf("accounts were %v apart, lanes %v, of %v", time.Duration(maxA-minA)*time.Microsecond, time.Duration(maxB-minB)*time.Microsecond, time.Duration(started[a])*time.Microsecond)
	if upper := 2 * (long + long).Microseconds(); maxA-minA > upper || maxB-minB > upper || started[a] < seconds(100) {
		t.Errorf("accounts were %d us apart, lanes %d, at most %d wanted; of %d", maxA-minA, maxB-minB, upper, started[a])
	}
}

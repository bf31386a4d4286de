package scheduler

import (
	"testing"
	"time"
)

// takeTurns starts and ends n attempts, and counts them grouped by the given function.
func takeTurns(t *testing.T, s *Scheduler, n int, what func(LaneKey) uint64) map[uint64]int {
	t.Helper()
	count := map[uint64]int{}
	for range n {
		d, ok := s.Next(clock)
		if !ok {
			t.Fatal("nothing to start")
		}
		count[what(d.Lane)]++
		s.Done(d.Lane, d.Item.ID, Ended{}, clock)
		s.Recorded(d.Lane, d.Item.ID)
	}
	return count
}

func byAccount(k LaneKey) uint64     { return k.Account }
func byDestination(k LaneKey) uint64 { return k.Destination }

// fill adds n items to a lane, with item numbers offset by from.
func fill(s *Scheduler, k LaneKey, from, n int) {
	for i := range n {
		s.Add(k, due(from+i, clock), uint64(1+i), clock)
	}
}

func wantTurns(t *testing.T, got map[uint64]int, want map[uint64]int) {
	t.Helper()
	for k, n := range want {
		if got[k] != n {
			t.Errorf("%d had %d turns, want %d: %v", k, got[k], n, got)
		}
	}
}

func TestAccountsTakeTurnsWhateverTheirBacklogs(t *testing.T) {
	s := New(Options{InitialConcurrency: 64})
	fill(s, LaneKey{1, 1}, 0, 10_000)
	fill(s, LaneKey{2, 1}, 20_000, 100)
	wantTurns(t, takeTurns(t, s, 200, byAccount), map[uint64]int{1: 100, 2: 100})
	wantTurns(t, takeTurns(t, s, 50, byAccount), map[uint64]int{1: 50})
}

func TestLanesOfAnAccountTakeTurnsWhateverTheirBacklogs(t *testing.T) {
	s := New(Options{InitialConcurrency: 64})
	fill(s, LaneKey{1, 1}, 0, 10_000)
	fill(s, LaneKey{1, 2}, 20_000, 100)
	wantTurns(t, takeTurns(t, s, 200, byDestination), map[uint64]int{1: 100, 2: 100})
}

func TestManyLanesDoNotBuyAnAccountMoreTurns(t *testing.T) {
	s := New(Options{InitialConcurrency: 64})
	for lane := range 100 {
		fill(s, LaneKey{1, uint64(lane)}, lane*1000, 50)
	}
	fill(s, LaneKey{2, 1}, 200_000, 500)
	wantTurns(t, takeTurns(t, s, 1000, byAccount), map[uint64]int{1: 500, 2: 500})
}

func TestLateLaneHasItsTurnWithinOneRound(t *testing.T) {
	s := New(Options{InitialConcurrency: 64})
	for account := range 10 {
		fill(s, LaneKey{uint64(account), 1}, account*1000, 500)
	}
	takeTurns(t, s, 15, byAccount)
	fill(s, LaneKey{77, 1}, 50_000, 1)
	if got := takeTurns(t, s, 11, byAccount); got[77] != 1 {
		t.Fatalf("no turn within a round: %v", got)
	}
}

// A lane that reaches its concurrency limit leaves the fair queue and rejoins at the back. It must
// not exceed its share even if it frees a slot after every turn.
func TestLaneAtItsLimitGetsNoMoreThanItsShare(t *testing.T) {
	s := New(Options{LaneConcurrency: 1})
	fill(s, LaneKey{1, 1}, 0, 1000)
	fill(s, LaneKey{1, 2}, 2000, 1000)
	fill(s, LaneKey{2, 1}, 4000, 1000)
	got := takeTurns(t, s, 400, func(k LaneKey) uint64 { return k.Account*10 + k.Destination })
	wantTurns(t, got, map[uint64]int{11: 100, 12: 100, 21: 200})
}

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

// Hanging destinations leave slots for a healthy lane, although it still shares the CPU and the disk with them.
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

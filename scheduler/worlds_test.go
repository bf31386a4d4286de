package scheduler

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/harepost/harepost/test/randtest"
)

// TestWorlds runs random simulations with healthy and faulty receivers, limits, pauses, suspensions and restarts.
// Besides the invariants in sim.started, it checks that healthy lanes do not wait while a slot is free, and that
// everything is delivered after recovery. Rates, parallelism, pauses, suspensions, Retry-After and slot limits must
// hold, whatever the receivers do. An open breaker allows only one probe at a time.
//
// HAREPOST_SCHEDULER_WORLDS sets the number of runs, and HAREPOST_SEED the first seed.
func TestWorlds(t *testing.T) { playWorlds(t, 3, false) }

// TestWorldsWithWrongClocks also stops the clock, or steps it by an hour in either direction.
func TestWorldsWithWrongClocks(t *testing.T) { playWorlds(t, 3, true) }

func playWorlds(t *testing.T, quick int, wrongClocks bool) {
	worlds := randtest.Number(t, "HAREPOST_SCHEDULER_WORLDS", quick)
	seed := randtest.Seed(t)
	starts, longest := 0, time.Duration(0)
	for range worlds {
		w := randomWorld(t, seed, wrongClocks)
		w.run(w.length)
		w.heal()
		for _, l := range w.sorted {
			starts += l.starts
		}
		longest = max(longest, w.longest)
		seed++
	}
	t.Logf("HAREPOST_SEED=%d, %d worlds, %d attempts, a healthy lane waited %v at most while a slot was free", seed-uint64(worlds), worlds, starts, longest)
}

// A world is a sim in which some lanes are always healthy.
type world struct {
	*sim
	length  float64 // in seconds
	longest time.Duration
	well    map[*simLane]bool
}

// maxHealthyWait bounds the wait of a healthy, lightly loaded lane while a slot is free. It allows
// for a wheel tick, earlier items and a page read.
const maxHealthyWait = time.Second

func randomWorld(t *testing.T, seed uint64, wrongClocks bool) *world {
	rnd := rand.New(rand.NewPCG(seed, 2))
	o := Options{
		Slots:              20 << rnd.IntN(5),
		LaneConcurrency:    4 << rnd.IntN(5),
		HeadItems:          16 << rnd.IntN(6),
		MemoryItems:        200 << rnd.IntN(6),
		IdleLanes:          64, // enough that no lane's rate history is evicted
		InitialConcurrency: 1 + rnd.IntN(3),
	}
	if lanesHaveIDs {
		o.URLs, o.IdleLanes = 8<<rnd.IntN(6), 0
	}
	w := &world{sim: newSim(t, seed, o), length: 30 + 150*rnd.Float64(), well: map[*simLane]bool{}}
	until := seconds(w.length)
	for n := range 1 + rnd.IntN(3) {
		l := w.lane(LaneKey{100 + uint64(n), 1}, varied(time.Duration(1+rnd.IntN(20))*time.Millisecond))
		w.well[l] = true
		w.arrivals(l, 0.5+10*rnd.Float64(), false, until)
	}
	lanes := 1 + rnd.IntN(30)
	for n := range lanes {
		l := w.lane(LaneKey{uint64(rnd.IntN(5)), uint64(n)}, w.anyReceiver(until))
		w.arrivals(l, math.Exp(rnd.Float64()*5)/4, rnd.IntN(2) == 0, until)
	}
	w.onStart = w.checkHealthyWait
	w.every(w.now(2), w.trouble)
	if wrongClocks {
		w.every(w.now(30), w.wrongClock)
	}
	return w
}

// now returns a source of random intervals with the given mean in seconds.
func (w *world) now(mean float64) func() int64 {
	return func() int64 { return seconds(mean * w.rnd.ExpFloat64()) }
}

func (w *world) anyReceiver(until int64) receiver {
	rnd := w.rnd
	well := varied(time.Duration(1+rnd.IntN(300)) * time.Millisecond)
	from := rnd.Int64N(until)
	switch verdicts := [...]Verdict{Throttled, Overloaded}; rnd.IntN(11) {
	case 0:
		var retryAfter time.Duration
		if rnd.IntN(2) == 0 {
			retryAfter = time.Duration(rnd.IntN(20_000)) * time.Millisecond
		}
		return limited(math.Exp(rnd.Float64()*6), 10*time.Millisecond, verdicts[rnd.IntN(2)], retryAfter)
	case 1:
		return outage(from, from+rnd.Int64N(until), blackHole, well)
	case 2:
		return outage(from, from+rnd.Int64N(until), dead, well)
	case 3:
		return sometimes(rnd.Float64(), refuses([]Verdict{Throttled, Overloaded, Faulty, Erred}[rnd.IntN(4)], 0), well)
	case 4:
		return sometimes(rnd.Float64()/10, blackHole, well)
	case 5:
		return loaded(time.Duration(1+rnd.IntN(100))*time.Millisecond, 1+rnd.IntN(20))
	case 6:
		return outage(from, until, refuses(Overloaded, time.Duration(rnd.IntN(7200))*time.Second), well)
	case 7:
		return outage(0, until, dead, well)
	case 8:
		return outage(from, from+rnd.Int64N(until), unreachable, well)
	case 9:
		return outage(from, from+rnd.Int64N(until), refuses(Erred, 0), well)
	}
	return well
}

// trouble applies a random operator action to an unhealthy lane or account, or restarts the
// scheduler.
func (w *world) trouble() {
	if float64(w.at) > w.length*1e6 {
		return
	}
	l := w.sorted[w.rnd.IntN(len(w.sorted))]
	if w.well[l] {
		return
	}
	a := l.key.Account
	switch w.rnd.IntN(12) {
	case 0, 1:
		w.limit(l, LaneLimits{Paused: true})
	case 2:
		w.limit(l, LaneLimits{Parallelism: 1 + w.rnd.IntN(20)})
		// Attempts already in flight may exceed the new limit.
		l.limits.Parallelism = max(l.limits.Parallelism, l.flights)
	case 3:
		w.limit(l, LaneLimits{Rate: math.Exp(w.rnd.Float64()*8 - 1)})
	case 4, 5, 6:
		w.limit(l, LaneLimits{})
	case 7:
		w.suspended[a] = true
		w.s.Suspend(a)
	case 8, 9:
		w.suspended[a] = false
		w.s.Resume(a, w.clock())
	case 10:
		if w.rnd.IntN(4) == 0 {
			w.restart()
		}
	case 11:
		for _, d := range w.live { // any one
			w.s.Cancel(d.lane.key, d.id)
			if !d.busy {
				d.lane.waiting--
				delete(w.live, d.id)
			}
			break
		}
	}
}

// wrongClock steps the clock an hour forward or back, restores the correct time, or freezes
// the clock.
func (w *world) wrongClock() {
	if float64(w.at) > w.length*1e6 {
		return
	}
	const hour = Time(3_600_000)
	switch w.rnd.IntN(4) {
	case 0:
		w.jump(hour)
	case 1:
		w.jump(-hour)
	case 2:
		w.jump(-w.skew)
	case 3:
		if w.frozen == 0 {
			w.frozen, w.clockWrong = w.clock(), true
			w.in(w.rnd.Int64N(20e6), func() {
				w.frozen = 0
				w.clockChanges()
			})
		}
	}
}

// checkHealthyWait checks a healthy lane's wait against maxHealthyWait.
func (w *world) checkHealthyWait(l *simLane, d *simDelivery) {
	if !w.well[l] || w.clockWrong || l.hasIDs { // a new URL has no claim to the slots of fast ones
		return
	}
	// Free slots count only from when the delivery was due.
	waited := time.Duration(min(w.freeSlotTime-d.freeSlotTimeAtAdd, w.at-d.added)) * time.Microsecond
	w.longest = max(w.longest, waited)
	if waited > maxHealthyWait {
		w.fail("%v: waited %v, %v of it while a slot was free: %+v", l.key, time.Duration(w.at-d.added)*time.Microsecond, waited, w.s.Stats())
	}
}

// heal removes all faults and checks that everything is delivered once all due times and delays
// have passed.
func (w *world) heal() {
	w.frozen = 0
	for _, l := range w.sorted {
		l.receiver = steady(10 * time.Millisecond)
		w.limit(l, LaneLimits{})
	}
	for a := range w.suspended {
		w.suspended[a] = false
		w.s.Resume(a, w.clock())
	}
	latest := w.clock()
	for _, d := range w.live {
		latest = max(latest, d.item.Due)
	}
	end := w.at + int64(latest-w.clock()+maxHoldMs+maxOpen)*1000 + seconds(300)
	w.runUntil(func() bool { return len(w.live) == 0 || w.at > end })
	if len(w.live) > 0 {
		for _, d := range w.live {
			v, _ := w.s.Lane(d.lane.key, w.clock())
			w.fail("%d deliveries are left, one of %v, due %d ms ago, busy %t: %+v %+v", len(w.live), d.lane.key, w.clock()-d.item.Due, d.busy, v, w.s.Stats())
		}
	}
	if err := invariants(w.s); err != nil {
		w.fail("%v", err)
	}
}

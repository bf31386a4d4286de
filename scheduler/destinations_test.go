package scheduler

import (
	"testing"
	"time"

	"github.com/harepost/harepost/test/randtest"
)

// These tests check in simulated time how a lane adapts to different receivers.

// A receiver with a capacity of 500/s is down while 2,000/s arrive, then faces the backlog. With
// HAREPOST_SCHEDULER_WORLDS set, the outage lasts a minute and leaves 120,000 deliveries.
func TestRecoveringReceiverIsNotOverrun(t *testing.T) {
	const capacity = 500
	w := newSim(t, 1, Options{LaneConcurrency: 160})
	away := 16.0
	if randtest.Number(t, "HAREPOST_SCHEDULER_WORLDS", 0) > 0 {
		away = 60
	}
	down, up := seconds(10), seconds(10+away)
	l := w.lane(home, outage(down, up, dead, limited(capacity, 20*time.Millisecond, Overloaded, 0)))
	w.arrivals(l, capacity-50, true, down)
	w.run(10)
	before := l.starts
	w.arrivals(l, 2000, true, up)
	w.run(away)
	if spent := l.starts - before; spent > 60 {
		t.Errorf("%d attempts were made while it was down", spent)
	}
	waiting, refused, before := l.waiting, l.refused, l.starts
	var offered [400]int // per second since the recovery
	w.onStart = func(*simLane, *simDelivery) { offered[min((w.at-up)/1e6, 399)]++ }
	w.runUntil(func() bool { return len(w.live) == 0 || w.at > up+seconds(400) })
	took, ideal := float64(w.at-up)/1e6, float64(waiting)/capacity
	above, longest, stretch := 0, 0, 0
	for _, n := range offered {
		above += max(0, n-capacity)
		if stretch++; n <= capacity*12/10 {
			stretch = 0
		}
		longest = max(longest, stretch)
	}
	starts := l.starts - before
	t.Logf("%d waited; drained in %.0f s, at best %.0f; %d attempts, %d refused, %d above capacity, for %d s at a stretch more than a fifth above",
		waiting, took, ideal, starts, l.refused-refused, above, longest)
	if len(w.live) > 0 || took > 1.1*ideal+20 {
		t.Errorf("drained in %.0f s, at best %.0f", took, ideal)
	}
	if l.refused-refused > starts*8/100 || above > starts*8/100 || longest > 2 {
		t.Errorf("%d of %d refused, %d above capacity, %d s at a stretch more than a fifth above", l.refused-refused, starts, above, longest)
	}
}

// A flood opens the breaker, because such a receiver refuses many attempts in a row.
func TestLowLimitWith503GetsItsShareOfABacklog(t *testing.T) {
	for _, perSecond := range []float64{1, 2, 5} {
		w := newSim(t, 1, Options{LaneConcurrency: 160})
		l := w.lane(home, limited(perSecond, 20*time.Millisecond, Overloaded, 0))
		for range 5000 {
			w.send(l, Fresh, 0)
		}
		w.run(60)
		before := l.healthy
		w.run(600)
		if share := float64(l.healthy-before) / 600 / perSecond; share < minShareLimited {
			t.Errorf("a limit of %v a second got %.2f of its capacity", perSecond, share)
		}
	}
}

// Here deliveries arrive a fifth faster than the receiver takes them, and refused ones
// come back. TestReceivers has endless backlogs without retries.
func TestPaceStaysAtLimitWhenArrivalsExceedIt(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	for _, refusal := range []Verdict{Throttled, Overloaded, Erred} {
		for _, perSecond := range []float64{1, 10, 500} {
			for _, retryAfter := range []time.Duration{0, time.Second} {
				if refusal == Erred && (retryAfter > 0 || perSecond < minErredPace) {
					continue
				}
				w := newSim(t, 1, Options{LaneConcurrency: 160})
				l := w.lane(home, limited(perSecond, 20*time.Millisecond, refusal, retryAfter))
				w.arrivals(l, 1.2*perSecond, false, seconds(400))
				w.run(30)
				healthy, refused := l.healthy, l.refused+l.failed // a 500 counts as failed
				span := max(30, min(300, 600/perSecond))
				w.run(span)
				healthy, refused = l.healthy-healthy, l.refused+l.failed-refused
				successes, share := float64(healthy)/span/perSecond, float64(refused)/float64(healthy+refused)
				t.Logf("verdict %d, %v/s, Retry-After %v: %.2f of its capacity, %.3f refused", refusal, perSecond, retryAfter, successes, share)
				if successes < minShareLimited || share > maxRefused {
					t.Errorf("verdict %d, %v/s, Retry-After %v: %.2f of its capacity, %.3f refused, want %v at least and %v at most",
						refusal, perSecond, retryAfter, successes, share, minShareLimited, maxRefused)
				}
			}
		}
	}
}

func TestPaceIgnoresRefusalsByChance(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	for _, refusal := range []Verdict{Throttled, Overloaded, Faulty, Erred} {
		for _, part := range []float64{0.1, 1.0 / 3} {
			for _, took := range []time.Duration{2 * time.Millisecond, 200 * time.Millisecond} {
				w := newSim(t, 1, Options{LaneConcurrency: 160})
				l := w.lane(home, sometimes(part, refuses(refusal, 0), steady(took)))
				w.arrivals(l, 200, false, seconds(120))
				w.run(30)
				healthy := l.healthy
				w.run(60)
				if got := float64(l.healthy-healthy) / 60; got < 180 {
					t.Errorf("verdict %d for %.2f of the attempts, %v: %.1f successes per second of 200", refusal, part, took, got)
				}
			}
		}
	}
}

// One attempt in a hundred hangs for 30 s, at a host that is fast otherwise.
func TestHungPathDoesNotHoldUpTheRest(t *testing.T) {
	w := newSim(t, 1, Options{LaneConcurrency: 160})
	l := w.lane(home, sometimes(0.01, blackHole, varied(10*time.Millisecond)))
	w.arrivals(l, 200, false, seconds(90))
	w.run(40)
	l.waits = nil
	w.run(40)
	t.Logf("waits: p50 %v, p99 %v; %d wait", quantileOf(l.waits, 0.5), quantileOf(l.waits, 0.99), l.waiting)
	if quantileOf(l.waits, 0.99) > time.Second || l.waiting > 300 {
		t.Errorf("p99 %v, %d wait", quantileOf(l.waits, 0.99), l.waiting)
	}
}

func TestFastReceiverQuicklyReachesLaneLimit(t *testing.T) {
	w := newSim(t, 1, Options{LaneConcurrency: 160})
	l := w.lane(home, steady(time.Millisecond))
	for range 2000 {
		w.send(l, Fresh, 0)
	}
	w.runUntil(func() bool { return l.flights == 160 || w.at > seconds(1) })
	t.Logf("160 in flight after %v and %d attempts", time.Duration(w.at)*time.Microsecond, l.starts)
	if w.at > 50_000 {
		t.Errorf("%d in flight after %v", l.flights, time.Duration(w.at)*time.Microsecond)
	}
}

// After any kind of pause, a lane starts at 50/s and doubles every half second.
func TestLaneStartsSlowlyAfterPause(t *testing.T) {
	const firstSecond, firstTenth = 130, 10
	check := func(what string, r receiver, hold, release func(w *sim, l *simLane)) {
		t.Helper()
		w := newSim(t, 1, Options{LaneConcurrency: 160})
		l := w.lane(home, r)
		w.arrivals(l, 300, true, seconds(100))
		w.run(5)
		hold(w, l)
		w.run(25)
		release(w, l)
		starts, at := l.starts, w.at
		w.run(0.1)
		tenth := l.starts - starts
		w.run(0.9)
		t.Logf("%s: %d in the first tenth of a second, %d in the first second", what, tenth, l.starts-starts)
		if tenth > firstTenth || l.starts-starts > firstSecond {
			t.Errorf("%s: too many", what)
		}
		w.run(10)
		if l.starts-starts < 2000 {
			t.Errorf("%s: %d within %d s: the rate does not ramp up", what, l.starts-starts, (w.at-at)/1e6)
		}
	}
	well := varied(5 * time.Millisecond)
	nothing := func(*sim, *simLane) {}
	check("pause", well,
		func(w *sim, l *simLane) { w.limit(l, LaneLimits{Paused: true}) },
		func(w *sim, l *simLane) { w.limit(l, LaneLimits{}) })
	check("suspension", well,
		func(w *sim, l *simLane) { w.suspended[l.key.Account] = true; w.s.Suspend(l.key.Account) },
		func(w *sim, l *simLane) {
			w.suspended[l.key.Account] = false
			w.s.Resume(l.key.Account, w.clock())
		})
	check("hold", outage(seconds(5), seconds(5)+4000, refuses(Overloaded, 25*time.Second), well), nothing,
		func(w *sim, l *simLane) { starts := l.starts; w.runUntil(func() bool { return l.starts > starts }) })
	check("breaker", outage(seconds(5), seconds(26), dead, well), nothing,
		func(w *sim, l *simLane) { w.runUntil(func() bool { return !l.isOpen }) })
}

func TestOneDeliveryThatFailsDoesNotOpenTheBreaker(t *testing.T) {
	st := begin(t, Options{})
	st.add(1, st.now, 0)
	for attempt := uint32(1); attempt <= 50; attempt++ {
		d, ok := st.s.Next(st.now)
		if !ok {
			t.Fatalf("attempt %d is not started", attempt)
		}
		st.s.Done(home, d.Item.ID, Ended{Verdict: Faulty}, st.now)
		st.s.Recorded(home, d.Item.ID)
		st.s.Add(home, Item{ID: d.Item.ID, Due: st.now, Attempt: attempt + 1, Class: Retry}, 0, st.now)
		st.checkInvariants()
	}
	if v, _ := st.s.Lane(home, st.now); v.Breaker != Closed {
		t.Errorf("the breaker is %v", v.Breaker)
	}
}

func TestBreakerProbesLessOftenTheLongerAnOutageLasts(t *testing.T) {
	b := breaker{state: HalfOpen, failingSince: clock}
	now := clock + minOpen
	for _, test := range []struct {
		outage       time.Duration // at least, when the probe fails
		lower, upper time.Duration
	}{
		{5 * time.Second, 5 * time.Second, 5 * time.Second},
		{time.Minute, 15 * time.Second, 15 * time.Second},
		{time.Hour, 15 * time.Second, 16 * time.Second},
		{10 * time.Hour, 150 * time.Second, 155 * time.Second},
		{48 * time.Hour, 10 * time.Minute, 10 * time.Minute},
	} {
		for {
			b.attemptStarted(now)
			b.attemptEnded(num(1), Faulty, defaultTrip, 0, 0, now, now)
			wait := time.Duration(b.probeAt-now) * time.Millisecond
			if time.Duration(now-clock)*time.Millisecond >= test.outage {
				if wait < test.lower || wait > test.upper {
					t.Errorf("after %v the breaker opens for %v, want %v to %v", test.outage, wait, test.lower, test.upper)
				}
				break
			}
			now = b.probeAt
		}
	}
}

func TestBreakerProbesSoonWhereAProbeMayFailByChance(t *testing.T) {
	for _, test := range []struct {
		chance float32
		probes int // until one fails by chance in 200 outages
	}{{0, 1}, {0.1, 3}, {0.5, 8}} {
		b, now, probes := breaker{state: Open, failingSince: clock}, clock+usualOpen, 0
		for wait := Time(0); wait < usualOpen; now = b.probeAt {
			b.attemptStarted(now)
			b.attemptEnded(num(1), Overloaded, defaultTrip, 0, test.chance, now, now)
			wait = b.probeAt - now
			probes++
		}
		if probes != test.probes {
			t.Errorf("%v fail by chance: %d probes in a row, want %d", test.chance, probes, test.probes)
		}
	}
}

func TestClassesShareALaneFourToTwoToOne(t *testing.T) {
	s := New(Options{InitialConcurrency: 1000})
	for n := range 300 {
		s.Add(home, Item{ID: num(n), Due: clock, Attempt: 1, Class: Class(n % 3)}, 0, clock)
	}
	count := map[Class]int{}
	for range 70 {
		d, ok := s.Next(clock)
		if !ok {
			t.Fatal("nothing to start")
		}
		count[d.Item.Class]++
		s.Done(home, d.Item.ID, Ended{}, clock)
		s.Recorded(home, d.Item.ID)
	}
	if count[Fresh] != 40 || count[Retry] != 20 || count[Replay] != 10 {
		t.Errorf("%v of 70", count)
	}
}

func TestPageSizeFollowsThroughput(t *testing.T) {
	w := newSim(t, 1, Options{LaneConcurrency: 10})
	down := seconds(3)
	l := w.lane(home, outage(down, 1<<62, dead, steady(time.Millisecond)))
	for range 40_000 {
		w.send(l, Fresh, 0)
	}
	w.run(2)
	if pages, starts := w.pages, l.starts; starts < 100*pages {
		t.Errorf("%d pages for %d attempts", pages, starts)
	}
	w.runUntil(func() bool { return l.isOpen })
	if l.waiting == 0 {
		t.Fatal("nothing is left to wait for the breaker")
	}
	pages := w.pages
	w.run(4.9) // the breaker is open for five seconds
	v, _ := w.s.Lane(home, w.clock())
	if w.pages-pages > 2 || v.Held > 2*minHeadItems { // those of the tail
		t.Errorf("%d pages were read while the breaker was open, %d items are held", w.pages-pages, v.Held)
	}
	w.run(600)
	if w.pages-pages > 20+600_000/searchEvery {
		t.Errorf("%d pages were read for a dead destination", w.pages-pages)
	}
}

func TestIdleLanesAreBoundedAndForgotten(t *testing.T) {
	w := newSim(t, 1, Options{IdleLanes: 100})
	for n := range 500 {
		w.send(w.lane(LaneKey{1, uint64(n)}, steady(time.Millisecond)), Fresh, 0)
	}
	w.run(10)
	if st := w.s.Stats(); st.IdleLanes != 100 || st.Lanes != 0 {
		t.Errorf("%+v, want 100 idle lanes", st)
	}
	w.run(120)
	if err := emptiness(w.s); err != nil {
		t.Error(err)
	}
}

// A quantile from the histogram is at most 50 % too high.
func TestLatencyQuantiles(t *testing.T) {
	w := newSim(t, 1, Options{})
	for _, mean := range []float64{3, 40, 700, 5000} {
		var h latencies
		var times []int64
		for range 200 {
			d := time.Duration(mean * (0.2 + w.rnd.ExpFloat64()) * float64(time.Millisecond))
			h.add(d)
			times = append(times, d.Microseconds())
		}
		for _, part := range []float64{0.5, 0.9, 0.99} {
			got, want := h.quantile(part), quantileOf(times, part-0.005)
			if got < want || got > want*3/2+time.Millisecond {
				t.Errorf("mean %v ms: quantile %v is %v, exactly %v", mean, part, got, want)
			}
		}
	}
	var h latencies
	if got := h.quantile(0.5); got != 0 {
		t.Errorf("of nothing: %v", got)
	}
	h.add(time.Hour)
	h.add(-time.Hour)
	if got := h.quantile(0.99); got < 30*time.Second {
		t.Errorf("an hour is counted as %v", got)
	}
}

// A limit of a few requests per second is not mistaken for random failures.
func TestSlowReceiverIsNotFlooded(t *testing.T) {
	for _, perSecond := range []float64{0.2, 2, 20} {
		w := newSim(t, 1, Options{LaneConcurrency: 160})
		l := w.lane(home, limited(perSecond, time.Millisecond, Throttled, 0))
		for range 2000 {
			w.send(l, Fresh, 0)
		}
		w.run(60)
		t.Logf("%v/s: %d refused in a minute, %d healthy", perSecond, l.refused, l.healthy)
		if l.refused > 150 {
			t.Errorf("%v per second: %d refused in a minute", perSecond, l.refused)
		}
	}
}

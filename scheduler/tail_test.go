package scheduler

import (
	"fmt"
	"testing"
	"time"

	"github.com/harepost/harepost/test/randtest"
)

// maxGoodWait is how long a good delivery may wait behind any number of bad ones.
const maxGoodWait = 20 * time.Second

// failures are the ways in which a receiver fails a bad delivery.
var failures = map[string]receiver{"500": refuses(Erred, 0), "502": refuses(Overloaded, 0), "no response": blackHole}

// A pickyWorld has one URL, which fails bad deliveries and accepts the others.
type pickyWorld struct {
	*sim
	l       *simLane
	waiting int     // good deliveries that have not arrived
	waits   []int64 // of those that have, from when they were due
}

func newPickyWorld(t *testing.T, seed uint64, failure receiver) *pickyWorld {
	w := &pickyWorld{sim: newSim(t, seed, Options{LaneConcurrency: 160})}
	w.attempts = 5
	w.l = w.lane(home, picky(failure, steady(20*time.Millisecond)))
	w.l.url = 7
	w.onEnd = func(_ *simLane, d *simDelivery, e Ended) {
		if e.Verdict == Healthy {
			w.waiting--
			w.waits = append(w.waits, w.at-d.added)
		}
	}
	return w
}

func (w *pickyWorld) sendBad(n int) {
	for range n {
		w.send(w.l, Fresh, 0).bad = true
	}
}

func (w *pickyWorld) sendGood(n int, delay Time) {
	for range n {
		w.send(w.l, Fresh, delay)
		w.waiting++
	}
}

// awaitGood checks that the good deliveries arrive within maxGoodWait.
func (w *pickyWorld) awaitGood() {
	w.Helper()
	end := w.at + maxGoodWait.Microseconds()
	w.runUntil(func() bool { return w.waiting == 0 || w.at > end })
	if w.waiting > 0 {
		w.fail("%d good deliveries have not arrived after %v", w.waiting, maxGoodWait)
	}
	if err := invariants(w.s); err != nil {
		w.fail("%v", err)
	}
}

// Behind any number of deliveries that a receiver fails, one that it accepts arrives within 20 s.
func TestGoodDeliveryPassesAnyNumberOfBadOnes(t *testing.T) {
	stories := map[string]func(w *pickyWorld, bad int){
		"immediately": func(w *pickyWorld, bad int) {
			w.sendBad(bad)
			w.sendGood(1, 0)
		},
		"a little later": func(w *pickyWorld, bad int) {
			w.sendBad(bad)
			w.run(20 * w.rnd.Float64())
			w.sendGood(1, 0)
		},
		"minutes later": func(w *pickyWorld, bad int) {
			w.sendBad(bad)
			w.run(60 + 200*w.rnd.Float64())
			w.sendGood(1, 0)
		},
		"two days later": func(w *pickyWorld, bad int) {
			w.sendBad(bad)
			w.run(200)
			w.jump(48 * 3_600_000)
			w.run(20 + 60*w.rnd.Float64())
			w.sendGood(1, 0)
		},
		"before a restart": func(w *pickyWorld, bad int) {
			w.sendBad(bad)
			w.run(20 * w.rnd.Float64())
			w.sendGood(1, 0)
			w.restart()
		},
		"delayed": func(w *pickyWorld, bad int) {
			w.sendBad(bad)
			delay := Time(w.rnd.IntN(60_000))
			w.sendGood(1, delay)
			w.run(float64(delay) / 1000)
		},
		"after good traffic": func(w *pickyWorld, bad int) {
			w.sendGood(1000, 0)
			w.awaitGood()
			w.sendBad(bad)
			w.run(5 * w.rnd.Float64())
			w.sendGood(1, 0)
		},
		"a hundred good ones": func(w *pickyWorld, bad int) {
			w.sendBad(bad)
			w.run(20 * w.rnd.Float64())
			w.sendGood(100, 0)
		},
	}
	seed, runs := randtest.Seed(t), randtest.Runs(t, 5)
	for failure, r := range failures {
		for story, play := range stories {
			t.Run(failure+"/"+story, func(t *testing.T) {
				longest := time.Duration(0)
				for n := range uint64(runs) {
					sizes := []int{8, 15, 30, 100, 3000}
					// Attempting so many, as after 500, takes the simulation seconds.
					if n == 0 && (failure != "500" || story == "immediately") && (!testing.Short() || story == "before a restart") {
						sizes = append(sizes, 100_000)
					}
					for _, bad := range sizes {
						w := newPickyWorld(t, seed+n, r)
						play(w, bad)
						w.waits = nil
						w.awaitGood()
						longest = max(longest, quantileOf(w.waits, 1))
					}
					if testing.Short() {
						break
					}
				}
				t.Logf("longest wait %v", longest)
			})
		}
	}
}

// After a restart, the good delivery lies between overdue retries, which the breaker holds.
func TestGoodDeliveryIsFoundAmongRetriesOnDisk(t *testing.T) {
	for failure, r := range failures {
		t.Run(failure, func(t *testing.T) {
			w := newPickyWorld(t, 1, r)
			for n := range 40_000 {
				if n == 10_000 {
					w.sendGood(1, 0)
				}
				w.send(w.l, Retry, 0).bad = true
			}
			w.restart()
			w.awaitGood()
		})
	}
}

func TestFewGoodDeliveriesAmongManyBadOnesAreNotDelayed(t *testing.T) {
	patterns := map[string]func(w *pickyWorld, n int) bool{
		"5 % at random":      func(w *pickyWorld, _ int) bool { return w.rnd.IntN(20) == 0 },
		"every twentieth":    func(_ *pickyWorld, n int) bool { return n%20 == 19 },
		"20 in a row of 400": func(_ *pickyWorld, n int) bool { return n%400 >= 380 },
		"30 % at random":     func(w *pickyWorld, _ int) bool { return w.rnd.IntN(10) < 3 },
		"60 % at random":     func(w *pickyWorld, _ int) bool { return w.rnd.IntN(10) < 6 },
	}
	seed, total := randtest.Seed(t), max(1200, randtest.Scaled(t, 4000))
	for name, isGood := range patterns {
		for _, perSecond := range []float64{1, 20, 200} {
			t.Run(fmt.Sprintf("%s, %v per s", name, perSecond), func(t *testing.T) {
				w, n := newPickyWorld(t, seed, failures["500"]), 0
				w.every(func() int64 { return seconds(w.rnd.ExpFloat64() / perSecond) }, func() {
					if n++; n > total {
						return
					}
					if isGood(w, n) {
						w.sendGood(1, 0)
					} else {
						w.sendBad(1)
					}
				})
				w.runUntil(func() bool { return n > total })
				w.run(60)
				t.Logf("p50 %v, p99 %v", quantileOf(w.waits, 0.5), quantileOf(w.waits, 0.99))
				if p99 := quantileOf(w.waits, 0.99); p99 > time.Minute || w.waiting > 0 {
					w.fail("p99 of %d good deliveries is %v, and %d wait", len(w.waits), p99, w.waiting)
				}
			})
		}
	}
}

// Good traffic continues after an import whose deliveries all fail. Beside hanging attempts, good
// deliveries go one at a time, so they also wait for each other.
func TestGoodTrafficFlowsBesideBadBacklog(t *testing.T) {
	seed := randtest.Seed(t)
	for failure, r := range failures {
		for _, perSecond := range []float64{0.2, 2, 20} {
			t.Run(fmt.Sprintf("%s, %v per s", failure, perSecond), func(t *testing.T) {
				w := newPickyWorld(t, seed, r)
				w.sendBad(3000)
				w.every(func() int64 { return seconds(w.rnd.ExpFloat64() / perSecond) }, func() {
					if w.at < seconds(200) {
						w.sendGood(1, 0)
					}
				})
				w.run(240)
				t.Logf("p50 %v, longest %v", quantileOf(w.waits, 0.5), quantileOf(w.waits, 1))
				if longest := quantileOf(w.waits, 1); longest > 2*maxGoodWait || w.waiting > 0 {
					w.fail("a good delivery waited for %v, and %d still wait", longest, w.waiting)
				}
			})
		}
	}
}

func TestDeadReceiverGetsOnlyProbesWhileDeliveriesArrive(t *testing.T) {
	for name, r := range map[string]receiver{
		"refused": unreachable, "closed": dead, "502": refuses(Overloaded, 0), "no response": blackHole,
		"slow 500": func(*sim, *simLane) (Verdict, time.Duration, time.Duration) { return Erred, 5 * time.Second, 0 },
	} {
		w := newSim(t, 1, Options{LaneConcurrency: 160})
		l := w.lane(home, r)
		w.arrivals(l, 20, false, seconds(600))
		w.run(600)
		if limit := 20 + 600_000/int(newProbe); l.starts > limit {
			t.Errorf("%s: %d attempts in ten minutes, want at most %d", name, l.starts, limit)
		}
		if v, _ := w.s.Lane(home, w.clock()); v.Held > 2*minHeadItems {
			t.Errorf("%s: %d items are in memory", name, v.Held)
		}
	}
}

// While every attempt gets a 500, the open breaker allows first attempts, and retries only as probes.
func TestRetriesWaitWhileEveryAttemptErrs(t *testing.T) {
	w := newSim(t, 1, Options{})
	w.attempts = 5
	l := w.lane(home, outage(0, seconds(300), refuses(Erred, 0), steady(10*time.Millisecond)))
	retries := 0
	w.onStart = func(_ *simLane, d *simDelivery) { retries += int(b2i(d.item.Class == Retry)) }
	w.arrivals(l, 10, true, seconds(300))
	w.run(300)
	if len(l.waits) < 2990 || retries > 60 {
		t.Errorf("%d first attempts and %d retries in the outage, want 3,000 and only probes", len(l.waits), retries)
	}
	w.runUntil(func() bool { return l.healthy > 0 })
	if w.run(1); l.healthy > 130 {
		t.Errorf("%d attempts in the first second after the outage, want a slow start", l.healthy)
	}
	if w.run(30); l.healthy < 2995 {
		t.Errorf("%d of 3,000 have arrived", l.healthy)
	}
}

func TestOldestDeliveriesComeFirstAgainAfterOutage(t *testing.T) {
	w := newSim(t, 1, Options{})
	l := w.lane(home, outage(0, seconds(60), dead, steady(10*time.Millisecond)))
	w.arrivals(l, 50, true, seconds(200))
	w.runUntil(func() bool { return l.healthy > 0 })
	recovered, inMemory := w.at, 0
	w.onStart = func(_ *simLane, d *simDelivery) {
		inMemory += int(b2i(d.item.Attempt == 1 && recovered-d.added < seconds(5)))
	}
	if w.runUntil(func() bool { return l.healthy > 500 }); inMemory > 2*tailRun {
		t.Errorf("%d of the first 500 attempts after the outage overtook the backlog", inMemory)
	}
}

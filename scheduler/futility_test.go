package scheduler

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"
)

// A pickyURL gets a stream of sends, of which its receiver fails a twentieth permanently. The sends have 25
// attempts that are at most two seconds apart, so minutes show as many retries as the default policy has after hours.
type pickyURL struct {
	*ordinaryURL
	delay     Time    // of the sends
	goodWaits []int64 // of the other sends, in microseconds
}

func newPickyURL(t *testing.T, failure receiver) *pickyURL {
	u := &pickyURL{ordinaryURL: newOrdinaryURL(t, 1, picky(failure, around(workTime)))}
	u.url, u.policy, u.backoff.MaxDelay = 1, policy{sendAttempts, shortTimeout}, 2*time.Second
	u.storeLate()
	u.onStart = func(_ *simLane, d *simDelivery) {
		if !d.bad && d.item.Class == Fresh {
			u.goodWaits = append(u.goodWaits, u.at-d.added)
		}
	}
	return u
}

func (u *pickyURL) stream(perSecond, length float64) {
	for end := u.at + seconds(length); u.at < end; {
		u.send(u.simLane, Fresh, u.delay).bad = u.rnd.IntN(20) == 0
		u.run(u.rnd.ExpFloat64() / perSecond)
	}
	if err := invariants(u.s); err != nil {
		u.fail("%v", err)
	}
}

// usualWait returns the p90 of the good sends' waits, including those that have not started.
func (u *pickyURL) usualWait() time.Duration {
	waits := slices.Clone(u.goodWaits)
	for _, d := range u.live {
		if !d.bad && !d.busy && d.item.Class == Fresh {
			waits = append(waits, u.at-d.added)
		}
	}
	return quantileOf(waits, 0.9)
}

func (u *pickyURL) view() LaneView {
	v, _ := u.s.Lane(home, u.clock())
	return v
}

func TestRetriesThatKeepFailingDoNotSlowFirstAttempts(t *testing.T) {
	for _, c := range []struct {
		name              string
		failure           receiver
		perSecond, length float64
	}{
		{"timeouts", timesOut, 1, 900},
		{"timeouts", timesOut, 10, 400},
		{"timeouts", timesOut, 100, 400},
		{"502", refuses(Overloaded, 0), 1, 900},
		{"502", refuses(Overloaded, 0), 10, 200},
		{"429", refuses(Throttled, 0), 1, 900},
	} {
		t.Run(fmt.Sprintf("%s at %v a second", c.name, c.perSecond), func(t *testing.T) {
			inBothForms(t, func(t *testing.T) {
				u := newPickyURL(t, c.failure)
				u.stream(c.perSecond, c.length)
				if wait := u.usualWait(); wait > 100*time.Millisecond || !u.view().HasFutileRetries {
					t.Errorf("a tenth of the good sends waited over %v: %+v", wait, u.view())
				}
			})
		})
	}
}

// A send with an ordering key or a delay is on disk from the start, where the due retries pile up.
func TestFutileRetriesDoNotSlowFirstAttemptsThatAreOnDisk(t *testing.T) {
	for _, delay := range []Time{0, 5000} {
		t.Run(fmt.Sprint("delay ", delay), func(t *testing.T) {
			u := newPickyURL(t, timesOut)
			u.logIndex, u.delay = 0, delay
			u.stream(100, 600)
			if wait := max(u.usualWait(), quantileOf(u.goodWaits, 0.99)); wait > 100*time.Millisecond {
				t.Errorf("good sends waited %v: %+v", wait, u.view())
			}
		})
	}
}

// Reminders are stored long before they are due, and before any retry has been found futile.
func TestFutileRetriesDoNotSlowSendsThatWereStoredEarlier(t *testing.T) {
	const reminders = 600
	for name, c := range map[string]struct {
		isRestarted bool
		urls        int  // if it is not 0, the targets have ids, and most of them use the shared queue
		maxWait     Time // only a URL without a tail is exact
	}{
		"one URL":          {maxWait: 2 * restPause},
		"after a restart":  {isRestarted: true, maxWait: searchEvery + restPause},
		"the shared queue": {urls: 200, maxWait: searchEvery + restPause},
	} {
		t.Run(name, func(t *testing.T) {
			u := newPickyURL(t, timesOut)
			if c.urls > 0 {
				u.hasIDs, u.opts.URLs = true, c.urls
				u.restart()
			}
			u.logIndex = 0
			for n := range reminders {
				u.send(u.simLane, Fresh, Time(300_000+n*500))
			}
			u.logIndex = 1
			u.stream(40, 200)
			if c.isRestarted {
				u.restart()
			}
			u.stream(40, 90)

			started, longest := 0, Time(0)
			u.onStart = func(_ *simLane, d *simDelivery) {
				if binary.BigEndian.Uint64(d.id[8:]) <= reminders {
					started, longest = started+1, max(longest, u.clock()-d.item.Due)
				}
			}
			if u.stream(40, 320); started != reminders || longest > c.maxWait || !u.view().HasFutileRetries {
				t.Errorf("%d of %d reminders have started, up to %d ms late: %+v", started, reminders, longest, u.view())
			}
		})
	}
}

// The shared cursor has no reason to read a URL's backlog of first attempts.
func TestBacklogWithoutFutileRetriesIsReadOnce(t *testing.T) {
	u := newOrdinaryURL(t, 1, steady(time.Second))
	u.url = 1
	u.burst(10_000)
	u.onEnd = func(*simLane, *simDelivery, Ended) {
		if u.s.lanes.at(u.s.byKey[laneID{home, false}]).rest != 0 {
			u.fail("the shared queue is in use")
		}
	}
	u.drain()
}

func TestSuccessfulRetriesAmongFutileOnesDoNotSlowFirstAttempts(t *testing.T) {
	inBothForms(t, func(t *testing.T) {
		u := newPickyURL(t, timesOut)
		u.receiver = sometimes(0.02, refuses(Overloaded, 0), u.receiver)
		u.stream(40, 400)
		if wait := u.usualWait(); wait > 100*time.Millisecond {
			t.Errorf("a tenth of the good sends waited over %v", wait)
		}
	})
}

// The successful retries of one URL say nothing about the futile retries of another.
func TestFlakyNeighbourDoesNotHideFutileRetries(t *testing.T) {
	const flakyURL = 2
	u := newPickyURL(t, timesOut)
	picky, flaky := u.receiver, sometimes(0.25, refuses(Erred, 0), steady(workTime))
	u.receiver = func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		if l.current.item.URL == flakyURL {
			return flaky(w, l)
		}
		return picky(w, l)
	}
	u.every(func() int64 { return seconds(0.05) }, func() {
		u.url = flakyURL
		u.send(u.simLane, Fresh, 0)
		u.url = 1
	})
	u.stream(40, 400)
	if wait := u.usualWait(); wait > 100*time.Millisecond || !u.view().HasFutileRetries {
		t.Errorf("a tenth of the good sends waited over %v: %+v", wait, u.view())
	}
}

func TestFutileRetriesKeepHalfOfTheLimitUntilTheySucceed(t *testing.T) {
	for _, parallelism := range []int{8, defaultConcurrency} {
		t.Run(fmt.Sprint("parallelism ", parallelism), func(t *testing.T) {
			inBothForms(t, func(t *testing.T) {
				u := newPickyURL(t, timesOut)
				u.limit(u.simLane, LaneLimits{Parallelism: parallelism})
				retries := func() int { return int(u.s.lanes.at(u.s.byKey[laneID{home, false}]).retries) }
				u.stream(float64(parallelism)/4, 32_000/float64(parallelism))
				if v := u.view(); retries() != parallelism/2 || v.Reason != Concurrency {
					t.Errorf("%d retries are in flight, and the others wait for %v", retries(), v.Reason)
				}

				u.receiver = steady(time.Second)
				peak := 0
				u.onStart = func(*simLane, *simDelivery) { peak = max(peak, retries()) }
				if u.drain(); peak <= parallelism/2 || u.view().HasFutileRetries {
					t.Errorf("after the repair, up to %d retries were in flight", peak)
				}
			})
		})
	}
}

func TestFutileRetriesOfUnpacedItemsAreReportedButNotDelayed(t *testing.T) {
	s := New(Options{LaneConcurrency: 4})
	add := func(n int, c Class) {
		s.Add(home, Item{ID: num(n), Due: clock, Attempt: 1, Class: c, Unpaced: true}, 0, clock)
	}
	for n := range futileFailures {
		for _, e := range []struct {
			Class
			Verdict
		}{{Fresh, Healthy}, {Retry, Overloaded}} {
			add(n, e.Class)
			s.Next(clock)
			s.Done(home, num(n), Ended{Verdict: e.Verdict, Took: workTime}, clock)
			s.Recorded(home, num(n))
		}
	}
	for n := range 4 {
		add(n, Retry)
		s.Next(clock)
	}
	if v, _ := s.Lane(home, clock); !v.HasFutileRetries || v.InFlight != 4 {
		t.Errorf("%+v", v)
	}
}

func TestOutageBesideFutileRetriesOpensTheBreaker(t *testing.T) {
	for name, perSecond := range map[string]float64{"with new sends": 10, "without": 0} {
		u := newPickyURL(t, refuses(Overloaded, 0))
		u.attempts = 0
		u.stream(10, 100)
		if v := u.view(); !v.HasFutileRetries || v.Breaker != Closed {
			t.Fatalf("%s, before the outage: %+v", name, v)
		}
		u.receiver = refuses(Overloaded, 0)
		if perSecond > 0 {
			u.stream(perSecond, 3)
		} else {
			u.run(65)
		}
		if u.view().Breaker == Closed {
			t.Errorf("%s: the breaker is closed", name)
		}
	}
}

func TestRetriesAtALimitOrInAnOutageAreNotFutile(t *testing.T) {
	inBothForms(t, func(t *testing.T) {
		for name, r := range map[string]receiver{
			"a limit with 429": tokenBucket(20, 10, 0),
			"a limit with 503": limited(20, workTime, Overloaded, 0),
			"an outage":        outage(seconds(10), seconds(60), refuses(Overloaded, 0), steady(workTime)),
			"random failures":  sometimes(0.3, refuses(Overloaded, 0), steady(workTime)),
		} {
			u := newOrdinaryURL(t, 1, r)
			u.onEnd = func(*simLane, *simDelivery, Ended) {
				if u.s.lanes.at(u.s.byKey[laneID{home, false}]).futility.isFound {
					u.fail("%s: its retries count as futile", name)
				}
			}
			u.traffic(30, 1, 100)
		}
	})
}

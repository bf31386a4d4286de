package scheduler

import (
	"testing"
	"time"
)

const (
	lanePlaces = 100
	tomorrow   = Time(24 * time.Hour / time.Millisecond)
)

// newLaneWithReminders returns a lane with delayed deliveries, each to its own URL and 100 ms after the last.
func newLaneWithReminders(t *testing.T, reminders int, wait Time, r receiver) *ordinaryURL {
	w := newSim(t, 1, Options{URLs: lanePlaces, HeadItems: 16})
	u := &ordinaryURL{sim: w, simLane: w.lane(home, r)}
	u.hasIDs = true
	for n := range reminders {
		u.send(u.simLane, Fresh, wait+Time(100*n))
	}
	return u
}

func TestRemindersLeaveHalfOfThePlacesToDueWork(t *testing.T) {
	u := newLaneWithReminders(t, 10*lanePlaces, tomorrow, steady(workTime))
	for range 20 {
		u.burst(lanePlaces/2 - 1)
		if n := len(u.s.byURL); n > 2*lanePlaces {
			t.Fatalf("%d URLs have their own state", n)
		}
		u.run(1)
	}
	if u.shared > 0 || u.healthy != u.sent {
		t.Errorf("%d of %d were delivered, and %d had no place", u.healthy, u.sent, u.shared)
	}
}

// Delayed sends take no pause or limit from other paths of their host.
func TestPauseRateAndRetryAfterConcernOnePathBesideReminders(t *testing.T) {
	const paused, limited, refusing, healthy = 1, 2, 3, 4
	u := newLaneWithReminders(t, 2*lanePlaces, tomorrow, picky(refuses(Throttled, 10*time.Minute), steady(workTime)))
	var starts [healthy + 1]int
	u.onStart = func(_ *simLane, d *simDelivery) { starts[min(d.item.URL, healthy)]++ }
	u.sendTo(paused, Fresh, 0)
	u.s.SetURLLimits(home.Account, paused, LaneLimits{Paused: true}, u.clock())
	u.s.SetURLLimits(home.Account, limited, LaneLimits{Rate: 0.001}, u.clock())
	for range 3 {
		u.sendTo(limited, Fresh, 0)
		u.sendTo(refusing, Fresh, 0).bad = true
		for range 10 * lanePlaces { // they evict the idle URLs
			u.burst(1)
			u.run(0.01)
		}
	}
	if want := [...]int{paused: 0, limited: 1, refusing: 1, healthy: u.sent}; starts != want {
		t.Errorf("the paths got %v attempts, want %v", starts, want)
	}
}

func TestPausedURLOfAFullLaneGetsNothing(t *testing.T) {
	u := newLaneWithReminders(t, 0, 0, steady(workTime))
	u.s.SetURLLimits(home.Account, 1, LaneLimits{Paused: true}, u.clock())
	u.burst(lanePlaces + 1)
	d := u.sendTo(1, Fresh, 0)
	u.run(60)
	if u.shared == 0 || len(u.live) != 1 || u.live[d.id] == nil {
		t.Errorf("%d deliveries had no place, and %d are left, want only the paused one", u.shared, len(u.live))
	}
}

func TestRemindersArePunctual(t *testing.T) {
	for _, c := range []struct {
		reminders, backlog int
		maxDelay           time.Duration
	}{
		{lanePlaces, 20_000, 2 * tickMs * time.Millisecond},
		{10 * lanePlaces, 0, 2 * restPause * time.Millisecond}, // most wait on disk
	} {
		const wait = 60_000
		u := newLaneWithReminders(t, c.reminders, wait, steady(workTime))
		u.s.SetURLLimits(home.Account, 1, LaneLimits{Paused: true}, u.clock())
		for range c.backlog {
			u.sendTo(1, Fresh, wait+lanePlaces*100*3/4) // due among the reminders
		}
		u.run(200)
		if delay := u.longestWait(); u.healthy != c.reminders || u.shared > 0 || delay > c.maxDelay {
			t.Errorf("%+v: %d were delivered, %d without a place, and one %v late", c, u.healthy, u.shared, delay)
		}
	}
}

func TestDelayedSendOfAPathInUseIsPunctualInACrowdedLane(t *testing.T) {
	u := newLaneWithReminders(t, 2*lanePlaces, tomorrow, steady(workTime))
	u.s.SetURLLimits(home.Account, 1, LaneLimits{Paused: true}, u.clock())
	for range 20_000 {
		u.sendTo(1, Fresh, 20_000)
	}
	u.sendTo(2, Fresh, 0)
	u.sendTo(2, Fresh, 20_001)
	u.run(20.1)
	if u.healthy != 2 {
		t.Error("it waits for the shared cursor to pass another path's backlog")
	}
}

func TestHeldRetriesOfTheSharedQueueAreRarelyRead(t *testing.T) {
	u := newLaneWithReminders(t, 1, tomorrow, refuses(Erred, 0))
	for range 100 {
		u.sendTo(0, Fresh, 0)
	}
	u.run(120)
	before := u.pages
	u.run(60)
	if pages := u.pages - before; pages > 200 {
		t.Errorf("%d pages were read in a minute", pages)
	}
}

// A lane or URL without deliveries is forgotten after a minute, but not while its next attempt has to wait.
func TestIdleLaneKeepsItsWait(t *testing.T) {
	const wait = 5 * time.Minute
	slow := LaneLimits{Rate: 1 / wait.Seconds()}
	for name, c := range map[string]struct {
		lane, url LaneLimits
		result    Ended
	}{
		"rate of the lane":        {lane: slow, result: Ended{Verdict: Healthy}},
		"rate of the URL":         {url: slow, result: Ended{Verdict: Healthy}},
		"Retry-After of the URL":  {result: Ended{Verdict: Healthy, RetryAfter: wait}}, // a failure alone would keep the lane,
		"Retry-After of the lane": {result: Ended{Verdict: Healthy, RetryAfter: wait, Unreachable: true}},
	} {
		s := New(Options{})
		s.SetLimits(home, c.lane, clock)
		s.SetURLLimits(home.Account, 1, c.url, clock)
		s.Add(home, Item{ID: num(1), Due: clock, Attempt: 1, URL: 1}, 0, clock)
		s.Next(clock)
		s.Done(home, num(1), c.result, clock)
		s.Recorded(home, num(1))
		later := clock + 2*idleFor
		s.Wake(later)
		s.Add(home, Item{ID: num(2), Due: later, Attempt: 1, URL: 1}, 0, later)
		if _, ok := s.Next(later); ok {
			t.Errorf("%s: it was forgotten", name)
		}
	}
}

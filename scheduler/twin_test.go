package scheduler

import (
	"slices"
	"testing"
	"time"
)

// addBoth adds n items to URL 7 from the number first on. The odd ones are unpaced.
func (st *scenario) addBoth(first, n int) {
	for i := first; i < first+n; i++ {
		st.s.Add(home, Item{ID: num(i), Due: st.now, Attempt: 1, URL: 7, Unpaced: i%2 == 1}, 0, st.now)
	}
	st.checkInvariants()
}

// startAll starts what may start, and returns the paced and the unpaced items.
func (st *scenario) startAll() (started [2][]ID) {
	for d, ok := st.s.Next(st.now); ok; d, ok = st.s.Next(st.now) {
		started[b2i(d.Item.Unpaced)] = append(started[b2i(d.Item.Unpaced)], d.Item.ID)
		st.checkInvariants()
	}
	return started
}

func (st *scenario) endAll(ids []ID, e Ended) {
	for _, id := range ids {
		st.s.Done(home, id, e, st.now)
		st.s.Recorded(home, id)
		st.checkInvariants()
	}
}

func TestUnpacedItemsNeitherFeedNorObeyTheControls(t *testing.T) {
	for name, failure := range map[string]Ended{
		"Retry-After": {Verdict: Throttled, RetryAfter: time.Hour},
		"504":         {Verdict: Overloaded},
		"reset":       {Verdict: Faulty},
		"closed port": {Verdict: Faulty, Unreachable: true},
	} {
		for failing, who := range []string{"paced", "unpaced"} {
			t.Run(name+" of "+who, func(t *testing.T) {
				st := begin(t, Options{})
				failure.Took = time.Millisecond
				for round := range 3 {
					st.addBoth(40*round, 40)
					started := st.startAll()
					if held := failing == 0 && round > 0; len(started[1]) != 20 || (len(started[0]) < 20) != held {
						t.Fatalf("round %d starts %d paced and %d unpaced items", round, len(started[0]), len(started[1]))
					}
					st.endAll(started[failing], failure)
					st.endAll(started[1-failing], Ended{Verdict: Healthy, Took: time.Millisecond})
					st.wakesAt(st.now + 100)
				}
				paced, _ := st.s.WaitingForItem(home, Item{URL: 7}, st.now)
				unpaced, _ := st.s.WaitingForItem(home, Item{URL: 7, Unpaced: true}, st.now)
				if (paced == Turn) != (failing == 1) || unpaced != Turn {
					t.Errorf("a paced item waits for %v, and an unpaced one for %v", paced, unpaced)
				}
				var views []LaneView
				st.s.Lanes(0, 100, st.now, func(v LaneView) { views = append(views, v) })
				if len(views) != 1 || views[0].FailingSince == 0 || views[0].Failures < 20 || views[0].Successes != 60 {
					t.Errorf("the lanes are %+v", views)
				}
				if urls, lanes := st.s.URLs(home, st.now), st.s.LanesAfter(LaneKey{Account: 1}, 10); len(urls) != 1 || len(lanes) != 1 {
					t.Errorf("%d URLs and %d lanes are listed", len(urls), len(lanes))
				}
			})
		}
	}
}

func TestTwinsShareConfiguredLimitsAndTakeTurns(t *testing.T) {
	for name, c := range map[string]struct {
		LaneLimits
		starts int // in ten seconds, by attempts of 100 ms
	}{
		"parallelism": {LaneLimits{Parallelism: 1}, 100},
		"rate":        {LaneLimits{Rate: 2}, 20},
		"quota":       {LaneLimits{Quota: Quota{Starts: 10, Seconds: 5}}, 20},
		"pause":       {LaneLimits{Paused: true}, 0},
	} {
		for _, level := range []string{"lane", "URL"} {
			t.Run(name+" of the "+level, func(t *testing.T) {
				st := begin(t, Options{})
				set := func(l LaneLimits) { st.s.SetLimits(home, l, st.now) }
				if level == "URL" {
					set = func(l LaneLimits) { st.s.SetURLLimits(home.Account, 7, l, st.now) }
				}
				set(c.LaneLimits)
				st.addBoth(0, 240)
				var paced, unpaced int
				for range 100 {
					started := st.startAll()
					paced, unpaced = paced+len(started[0]), unpaced+len(started[1])
					st.wakesAt(st.now + 100)
					st.endAll(slices.Concat(started[:]...), Ended{Verdict: Healthy, Took: 100 * time.Millisecond})
				}
				if paced+unpaced != c.starts || min(paced, unpaced) < c.starts/3 {
					t.Errorf("%d paced and %d unpaced items have started, want %d in all", paced, unpaced, c.starts)
				}
				set(LaneLimits{})
				if started := st.startAll(); len(started[0]) == 0 || len(started[1]) < 48 {
					t.Errorf("%d paced and %d unpaced items start without the limit", len(started[0]), len(started[1]))
				}
			})
		}
	}
}

func TestUnpacedItemsKeepToTheSlotsOfTheirBand(t *testing.T) {
	st := begin(t, Options{Slots: 16})
	for i := range 40 {
		st.s.Add(home, Item{ID: num(i), Due: st.now, Attempt: 1, URL: 7, Unpaced: true}, 0, st.now)
	}
	untried := st.startAll()[1]
	st.wakesAt(st.now + 10_000)
	st.endAll(untried, Ended{Verdict: Overloaded, Took: 10 * time.Second})
	if slow := st.startAll()[1]; len(untried) != 8 || len(slow) != 4 {
		t.Errorf("of 16 slots, an untried URL takes %d, and a slow one %d", len(untried), len(slow))
	}
}

package scheduler

import (
	"runtime"
	"slices"
	"testing"
	"time"
)

// sendToURL adds a delivery to one URL of a lane.
func (w *sim) sendToURL(l *simLane, url uint64) {
	d := w.send(l, Fresh, 0)
	w.s.Recorded(l.key, d.id) // replace the item, which has no URL
	it := d.item
	it.URL = url
	w.add(d, it)
}

// urlsOfHost simulates a host whose URLs each get rate deliveries a second. receiverOf returns nil
// for healthy URLs, and their waits are returned. The first ten seconds are ignored, because a
// hundred URLs that start to hang together occupy the lane for slowAfter.
func urlsOfHost(t *testing.T, urls int, rate, length float64, receiverOf func(url uint64) receiver) (waits []int64, left int) {
	t.Helper()
	w := newSim(t, 1, Options{LaneConcurrency: 64})
	w.attempts = 5
	receivers := make([]receiver, urls+1)
	for n := range urls {
		receivers[n+1] = receiverOf(uint64(n + 1))
	}
	var started *simDelivery
	l := w.lane(home, func(w *sim, l *simLane) (Verdict, time.Duration, time.Duration) {
		if receivers[started.item.URL] == nil {
			return Healthy, 5 * time.Millisecond, 0
		}
		return receivers[started.item.URL](w, l)
	})
	healthy := func(d *simDelivery) bool { return receivers[d.item.URL] == nil }
	w.onStart = func(_ *simLane, d *simDelivery) {
		if started = d; healthy(d) && d.item.Attempt == 1 && w.at > seconds(10) {
			waits = append(waits, w.at-d.added)
		}
	}
	next, until := 0, seconds(length)
	w.every(func() int64 { return int64(1e6 / (rate * float64(urls))) }, func() {
		if w.at < until {
			w.sendToURL(l, uint64(next%urls+1))
			next++
		}
	})
	w.run(length + 1)
	for _, d := range w.live {
		if healthy(d) {
			left++
		}
	}
	return waits, left
}

// A host's failing URLs do not delay the deliveries to its healthy URLs.
func TestFailingURLsDoNotDelayOthersOfTheirHost(t *testing.T) {
	for name, failing := range map[string]receiver{
		"500":        refuses(Faulty, 0),
		"503":        refuses(Overloaded, 0),
		"429":        refuses(Throttled, 0),
		"429, later": refuses(Throttled, 10*time.Second),
		"hang":       blackHole,
		"closed":     dead,
		"random":     sometimes(0.5, refuses(Overloaded, 0), steady(5*time.Millisecond)),
	} {
		check := func(urls, bad int, rate, length float64) {
			t.Helper()
			waits, left := urlsOfHost(t, urls, rate, length, func(url uint64) receiver {
				if int(url) <= bad {
					return failing
				}
				return nil
			})
			p99 := quantileOf(waits, 0.99)
			if t.Logf("%s, %d of %d URLs: p99 %v", name, bad, urls, p99); p99 > 10*time.Millisecond || left > 0 {
				t.Errorf("%s, %d of %d URLs: healthy URLs waited %v at p99, and %d deliveries are left", name, bad, urls, p99, left)
			}
		}
		check(25, 5, 2, 60)
		check(1000, 100, 0.5, 30)
	}
}

// All URLs of a host get their deliveries, even beyond the limit on tracked URLs.
func TestLaneWithManyURLsForgetsIdleOnes(t *testing.T) {
	w := newSim(t, 1, Options{URLs: 50})
	l := w.lane(home, steady(5*time.Millisecond))
	for url := range uint64(5000) {
		w.sendToURL(l, url+1)
		w.run(0.002)
		if n := w.s.lanes.at(w.s.byKey[laneID{home, false}]).urls; n > 51 {
			t.Fatalf("%d URLs have their own state", n)
		}
	}
	w.run(5)
	if len(w.live) > 0 || l.healthy != 5000 {
		t.Errorf("%d deliveries are left, %d were made", len(w.live), l.healthy)
	}
	if err := invariants(w.s); err != nil {
		t.Error(err)
	}
}

// The backlog of a paused URL on disk does not hide the deliveries of other URLs.
func TestPausedURLsBacklogDoesNotHideOthersAfterRestart(t *testing.T) {
	w := newSim(t, 1, Options{})
	l := w.lane(home, steady(time.Millisecond))
	w.s.SetURLLimits(home.Account, 1, LaneLimits{Paused: true}, w.clock())
	for range 20_000 {
		w.sendToURL(l, 1)
	}
	for range 100 {
		w.sendToURL(l, 2)
	}
	w.restart()
	w.s.SetURLLimits(home.Account, 1, LaneLimits{Paused: true}, w.clock())
	w.run(5)
	if l.healthy != 100 {
		t.Errorf("%d of the 100 deliveries behind the paused URL's were made", l.healthy)
	}
	w.s.SetURLLimits(home.Account, 1, LaneLimits{}, w.clock())
	w.run(60)
	if len(w.live) > 0 {
		t.Errorf("%d deliveries are left", len(w.live))
	}
}

func TestWaitingForItemNamesTheLevel(t *testing.T) {
	s := New(Options{})
	check := func(url uint64, why Reason, level Level) {
		t.Helper()
		if gotWhy, gotLevel := s.WaitingForItem(home, Item{URL: url, Due: clock}, clock); gotWhy != why || gotLevel != level {
			t.Errorf("URL %d waits for %v at level %d, want %v at %d", url, gotWhy, gotLevel, why, level)
		}
	}
	for url := range uint64(2) {
		it := due(int(url), clock)
		it.URL = url + 1
		s.Add(home, it, 1, clock)
	}
	check(1, Turn, NoLevel)
	s.SetURLLimits(home.Account, 1, LaneLimits{Paused: true}, clock)
	check(1, Paused, URLLevel)
	check(2, Turn, NoLevel)
	s.SetLimits(home, LaneLimits{Paused: true}, clock)
	check(2, Paused, LaneLevel)
	s.SetLimits(home, LaneLimits{Parallelism: 1}, clock)
	if d, ok := s.Next(clock); !ok || d.Item.URL != 2 {
		t.Errorf("started %+v, %t, want one to URL 2", d, ok)
	}
	check(1, Paused, URLLevel)
	check(2, Concurrency, LaneLevel)
}

// An API with a per-key limit returns 429 on all URLs. Their combined rate converges to that limit.
func TestLimitOfAHostIsFoundThoughItsURLsShareIt(t *testing.T) {
	const urls, limit = 50, 100
	w := newSim(t, 1, Options{})
	l := w.lane(home, limited(limit, 5*time.Millisecond, Throttled, 0))
	next := 0
	w.every(func() int64 { return 6667 }, func() {
		if w.at < seconds(180) {
			w.sendToURL(l, uint64(next%urls+1))
			next++
		}
	})
	w.run(60)
	healthy, refused := l.healthy, l.refused
	w.run(120)
	healthy, refused = l.healthy-healthy, l.refused-refused
	t.Logf("%d healthy, %d refused in 120 s", healthy, refused)
	if healthy < 84*limit*120/100 || refused*10 > healthy {
		t.Errorf("%d accepted out of %d, and %d refused", healthy, limit*120, refused)
	}
}

// TestBytesPerIdleURL checks that a million idle URLs, ten per host, would fit in 1 GiB.
func TestBytesPerIdleURL(t *testing.T) {
	const urls = 100_000
	before := heapBytes()
	s := New(Options{IdleLanes: urls})
	for n := range urls {
		k := LaneKey{Account: uint64(n / 1000), Destination: uint64(n / 10)}
		it := due(n, clock)
		it.URL = uint64(n + 1)
		s.Add(k, it, 0, clock)
		if d, ok := s.Next(clock); !ok || d.Item.ID != it.ID {
			t.Fatalf("started %+v, %t", d, ok)
		}
		s.Done(k, it.ID, Ended{Verdict: Healthy, Took: time.Millisecond}, clock)
		s.Recorded(k, it.ID)
	}
	perURL := (heapBytes() - before) / urls
	t.Logf("%d bytes per idle URL", perURL)
	if s.idleURLs != urls || perURL > 1<<30/1_000_000 {
		t.Errorf("%d idle URLs take %d bytes each, want %d that take at most %d", s.idleURLs, perURL, urls, 1<<30/1_000_000)
	}
	runtime.KeepAlive(s)
}

// A host that cannot be reached is probed for all its URLs together.
func TestUnreachableHostIsProbedOnceForAllURLs(t *testing.T) {
	w := newSim(t, 1, Options{})
	l := w.lane(home, outage(0, seconds(120), unreachable, steady(5*time.Millisecond)))
	for url := range uint64(200) {
		w.sendToURL(l, url+1)
	}
	w.run(10)
	before := l.starts
	w.run(110)
	if probes := l.starts - before; probes > 30 {
		t.Errorf("%d attempts were made in 110 s to 200 URLs of a host that cannot be reached", probes)
	}
	w.run(60)
	if len(w.live) > 0 {
		t.Errorf("%d deliveries are left a minute after the host is back", len(w.live))
	}
	if err := invariants(w.s); err != nil {
		t.Error(err)
	}
}

// A retry starts when it is due, whatever other URLs of the host do.
func TestRetriesStartOnTimeBesideFailingURLs(t *testing.T) {
	w := newSim(t, 1, Options{})
	next := uint64(0)
	var started *simDelivery
	l := w.lane(home, func(_ *sim, _ *simLane) (Verdict, time.Duration, time.Duration) {
		if started.item.URL > 20 || started.item.Attempt == 1 && next%53 == 0 {
			return Faulty, 5 * time.Millisecond, 0
		}
		return Healthy, 5 * time.Millisecond, 0
	})
	var late []int64
	w.onStart = func(_ *simLane, d *simDelivery) {
		if started = d; d.item.URL <= 20 && d.item.Attempt == 2 {
			late = append(late, w.at-d.added)
		}
	}
	w.every(func() int64 { return seconds(0.05) }, func() {
		next++
		w.sendToURL(l, next%25+1) // five URLs fail always, twenty now and then
	})
	w.run(600)
	if worst := quantileOf(late, 1); len(late) < 60 || worst > 20*time.Millisecond {
		t.Errorf("of %d retries one started %v late", len(late), worst)
	}
}

func TestProbesOfManyDeadHostsAreBounded(t *testing.T) {
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
	const hosts = 20_000
	w := newSim(t, 1, Options{TripAfter: 1})
	for n := range uint64(hosts) {
		w.send(w.lane(LaneKey{n / 100, n}, unreachable), Fresh, 0)
	}
	w.run(240)
	starts := func() (n int) {
		for _, l := range w.sorted {
			n += l.starts
		}
		return n
	}
	before := starts()
	w.run(120)
	if probes := (starts() - before) / 120; probes > maxProbes*11/10 || probes < maxProbes/4 {
		t.Errorf("%d probes a second to %d dead hosts, want %d at most", probes, hosts, maxProbes)
	}
}

func TestIdleURLIsSlowOnlyWhileItsHostIsUnreachable(t *testing.T) {
	const idleURL, otherURL = 1, 2
	u := newOrdinaryURL(t, 1, outage(seconds(1), seconds(5), unreachable, steady(workTime)))
	u.attempts = 0
	isSlow := func() bool {
		views := u.s.URLs(home, u.clock())
		return views[slices.IndexFunc(views, func(v URLView) bool { return v.URL == idleURL })].Slow
	}
	u.sendTo(idleURL, Fresh, 0)
	u.run(1)
	for range slowStreak {
		u.sendTo(otherURL, Fresh, 0)
	}
	u.run(1)
	if !isSlow() {
		t.Error("the idle URL is not slow while its host is unreachable")
	}
	u.drain()
	if isSlow() {
		t.Error("the idle URL is still slow after its host has recovered")
	}
	if err := invariants(u.s); err != nil {
		t.Error(err)
	}
}

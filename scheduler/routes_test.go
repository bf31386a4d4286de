package scheduler

import (
	"slices"
	"testing"
	"time"
)

// Two routes of one host, such as /orders/N and /users/N/reset.
const bulkRoute, otherRoute = 1, 2

// A twoRoutes is a host whose targets have an id in the path. The deliveries of bulkRoute count as bad; see picky.
type twoRoutes struct {
	*ordinaryURL
	longest [3]time.Duration // wait for a first attempt, by route
}

func newTwoRoutes(t *testing.T, r receiver) *twoRoutes {
	h := &twoRoutes{ordinaryURL: newOrdinaryURL(t, 1, r)}
	h.hasIDs = true
	h.onStart = func(_ *simLane, d *simDelivery) {
		if d.item.Attempt == 1 {
			h.longest[d.route] = max(h.longest[d.route], time.Duration(h.at-d.added)*time.Microsecond)
		}
	}
	return h
}

func (h *twoRoutes) sendMany(route uint8, count int, wait Time) {
	h.route = route
	h.sent += count
	for range count {
		h.send(h.simLane, Fresh, wait).bad = route == bulkRoute
	}
}

// sendMixed sends at even intervals, and chooses each route at random.
func (h *twoRoutes) sendMixed(bulkShare float64, count int, interval float64) {
	for range count {
		route := uint8(otherRoute)
		if h.rnd.Float64() < bulkShare {
			route = bulkRoute
		}
		h.sendMany(route, 1, 0)
		h.run(interval)
	}
}

func TestOtherRouteDoesNotWaitBehindABulk(t *testing.T) {
	healthy := steady(workTime)
	for name, c := range map[string]struct {
		receiver receiver
		limits   LaneLimits
		delay    Time // of the bulk
	}{
		"a rate":                     {healthy, LaneLimits{Rate: 20}, 0},
		"a rate, and a delayed bulk": {healthy, LaneLimits{Rate: 20}, 5000},
		"a parallelism":              {healthy, LaneLimits{Parallelism: 2}, 0},
		"the host's limit":           {tokenBucket(20, 20, time.Second), LaneLimits{}, 0},
	} {
		h := newTwoRoutes(t, c.receiver)
		h.limit(h.simLane, c.limits)
		h.sendMany(bulkRoute, 1000, c.delay)
		h.sendMixed(0, 100, 0.5)
		h.drain()
		if wait := h.longest[otherRoute]; wait > 2*time.Second || h.healthy != h.sent {
			t.Errorf("%s: the other route waited %v, and %d deliveries were given up", name, wait, h.sent-h.healthy)
		}
	}
}

// Both routes get 19 sends a second, so neither is the bulk. A burst exceeds the limit of one of them.
func TestLimitOfOneRouteDoesNotDelayAnother(t *testing.T) {
	for _, retryAfter := range []time.Duration{0, time.Second} {
		h := newTwoRoutes(t, picky(tokenBucket(20, 20, retryAfter), steady(workTime)))
		h.sendMany(bulkRoute, 300, 0)
		h.sendMixed(0.5, 3000, 1.0/38)
		h.drain()
		if wait := h.longest[otherRoute]; wait > 4*time.Second || h.healthy != h.sent {
			t.Errorf("Retry-After %v: the other route waited %v, and %d deliveries were given up", retryAfter, wait, h.sent-h.healthy)
		}
	}
}

// Each scene has 400 sends behind a limit of 20 a second.
func TestRoutesKeepTheirOrderUnlessOneIsTheBulk(t *testing.T) {
	for name, c := range map[string]struct {
		send         func(*twoRoutes)
		maxOvertaken int // how many later sends may start before an earlier one
	}{
		"mixed routes": {func(h *twoRoutes) { h.sendMixed(0.5, 400, 0.001) }, 5},
		"mixed routes after a quiet time with one": {func(h *twoRoutes) {
			h.sendMixed(1, 200, 0.1)
			h.sendMixed(0.5, 200, 0.001)
		}, 5},
		"a second bulk": {func(h *twoRoutes) {
			h.sendMany(bulkRoute, 200, 0)
			h.sendMany(otherRoute, 200, 0)
		}, 200 / 5},
		"a backlog from before a restart": {func(h *twoRoutes) {
			h.sendMany(bulkRoute, 200, 0)
			h.restart()
			h.run(1)
			h.sendMany(bulkRoute, 200, 0)
		}, 0},
		"an unknown route": {func(h *twoRoutes) {
			h.sendMany(bulkRoute, 200, 0)
			h.sendMany(0, 200, 0)
		}, 0},
		"the host's own limit": {func(h *twoRoutes) {
			h.limit(h.simLane, LaneLimits{})
			h.receiver = tokenBucket(20, 20, time.Second)
			h.sendMixed(0.5, 350, 0.005)
			h.run(3)
			h.sendMany(0, 50, 0)
		}, 5},
	} {
		h := newTwoRoutes(t, steady(workTime))
		h.limit(h.simLane, LaneLimits{Rate: 20})
		var started []ID
		h.onStart = func(_ *simLane, d *simDelivery) {
			if d.item.Attempt == 1 && !slices.Contains(started, d.id) {
				started = append(started, d.id)
			}
		}
		c.send(h)
		h.drain()
		overtaken := 0
		for i, id := range started {
			later := slices.DeleteFunc(slices.Clone(started[:i]), func(other ID) bool { return other.compare(id) < 0 })
			overtaken = max(overtaken, len(later))
		}
		if len(started) != 400 || overtaken > c.maxOvertaken {
			t.Errorf("%s: %d have started, and one was overtaken by %d", name, len(started), overtaken)
		}
	}
}

// A backlog of a minute stays, because deliveries arrive at the configured rate.
func TestStandingBacklogIsNotStarvedByOtherRoutes(t *testing.T) {
	for _, bulkShare := range []float64{0.9, 0.7, 0.6, 0.5, 0.1} {
		h := newTwoRoutes(t, steady(workTime))
		h.limit(h.simLane, LaneLimits{Rate: 2})
		h.sendMany(bulkRoute, 120, 0)
		h.sendMixed(bulkShare, 3600, 0.5)
		h.drain()
		if wait := slices.Max(h.longest[:]); wait > 2*time.Minute {
			t.Errorf("with %v of the sends to the bulk's route, one waited %v", bulkShare, wait)
		}
	}
}

// URLs that always refuse slow the lane once. The configured rate does not grow with another route's traffic.
func TestSparedRouteDoesNotTakeAConfiguredRate(t *testing.T) {
	h := newTwoRoutes(t, picky(refuses(Throttled, 0), steady(workTime)))
	h.attempts = 1
	h.limit(h.simLane, LaneLimits{Rate: 10})
	h.sendMany(bulkRoute, 60, 0)
	for range 600 {
		h.send(h.simLane, Fresh, 0)
	}
	h.sendMixed(0, 3000, 0.1)
	h.drain()
	if wait := h.longest[bulkRoute]; wait > 2*time.Minute {
		t.Errorf("the backlog of a minute waited %v", wait)
	}
}

// The older bulk alone takes 50 s. The later bulk has had no 429 when it arrives.
func TestLaterBulkDoesNotPassAtTheLimitOfItsHost(t *testing.T) {
	h := newTwoRoutes(t, tokenBucket(20, 20, time.Second))
	h.sendMany(bulkRoute, 1000, 0)
	h.run(10)
	h.sendMany(otherRoute, 4000, 0)
	h.run(30) // the later bulk has lost its rank by now
	if err := invariants(h.s); err != nil {
		t.Fatal(err)
	}
	h.drain()
	if wait := h.longest[bulkRoute]; wait > 80*time.Second {
		t.Errorf("the older bulk waited %v", wait)
	}
}

func TestFixedPathGoesBeforeURLsThatPassABulk(t *testing.T) {
	s := New(Options{})
	for n := 1; n <= 110; n++ {
		route := uint8(bulkRoute)
		if n > 100 {
			route = otherRoute
		}
		s.Add(home, Item{ID: num(n), Due: clock, Attempt: 1, URL: uint64(n), Route: route}, 1, clock)
	}
	s.Add(home, Item{ID: num(111), Due: clock + 1, Attempt: 1, URL: 111, FixedPath: true}, 1, clock+1)
	for _, want := range []uint64{111, 101} {
		if d, _ := s.Next(clock + 1); d.Item.URL != want {
			t.Errorf("URL %d has started, want %d", d.Item.URL, want)
		}
	}
}

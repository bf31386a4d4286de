package engine

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// A limitedShop is a shop in simulated time. Its receiver under /old has a limit, and any other has none.
type limitedShop struct {
	*shop
	Egress

	mu      sync.Mutex
	limit   func() (retryAfter time.Duration) // 0 accepts the request
	latency time.Duration                     // under /old
}

func simulateLimit(t *testing.T, limit func() time.Duration, test func(*testing.T, *limitedShop, fanout.ID)) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := &limitedShop{limit: limit, latency: 10 * time.Millisecond}
		s.shop = newShop(t, func(o *Options) { s.Egress, o.Transport = o.Transport, s }, 5*time.Second, 5*time.Minute, time.Hour)
		test(t, s, s.addEndpoint(fanout.Endpoint{Target: targetOf(t, "http://127.0.0.1:9/old")}))
	})
}

func (s *limitedShop) Do(req *transport.Request, res *transport.Result) {
	*res = transport.Result{Started: time.Now(), Connected: true, Status: 200, Outcome: transport.Delivered, Latency: 10 * time.Millisecond}
	if strings.HasPrefix(req.URI, "/old") {
		s.mu.Lock()
		res.RetryAfter, res.Latency = s.limit(), s.latency
		s.mu.Unlock()
	}
	if res.RetryAfter > 0 {
		res.Status, res.Outcome, res.Code, res.HasRetryAfter = 429, transport.Failed, transport.CodeHTTPStatus, true
	}
	time.Sleep(res.Latency)
}

func always(retryAfter time.Duration) func() time.Duration {
	return func() time.Duration { return retryAfter }
}

// chatLimit takes five posts in two seconds.
func chatLimit() func() time.Duration {
	var began time.Time
	var posts int
	return func() time.Duration {
		if time.Since(began) >= 2*time.Second {
			began, posts = time.Now(), 0
		}
		if posts++; posts > 5 {
			return 2 * time.Second
		}
		return 0
	}
}

func TestBurstToChatServiceNeverWaitsForMinutes(t *testing.T) {
	harnesstest.Long(t)
	simulateLimit(t, chatLimit(), func(t *testing.T, s *limitedShop, _ fanout.ID) {
		for burst := 10; burst <= 40; burst += 5 {
			s.createMany(burst)
			synctest.Sleep(time.Minute)
			must.Equal(t, "messages that wait after a minute", s.e.state().Pending(), 0)
			synctest.Sleep(time.Hour)
		}
	})
}

func TestFiveShortPausesPrecedeTheWholeSchedule(t *testing.T) {
	harnesstest.Long(t)
	simulateLimit(t, always(20*time.Second), func(t *testing.T, s *limitedShop, ep fanout.ID) {
		msg := s.create("{}")
		synctest.Sleep(50 * time.Second)
		s.restart() // the count of pauses is stored
		synctest.Sleep(3 * time.Hour)
		d := s.delivery(msg, ep)
		must.Equal(t, "status", d.Status, StatusDeadLetter)
		must.Equal(t, "attempts", len(d.Attempts), 5+4)
		for i, want := range []time.Duration{20, 20, 20, 20, 20, 10, 300, 3600} {
			got, want := d.Attempts[i].NextAttemptAt.Sub(d.Attempts[i].CreatedAt), want*time.Second
			if got < want*8/10 || got > want*12/10 || i < 5 && got != want {
				t.Errorf("attempt %d is followed by %v, want %v", i+1, got, want)
			}
		}
	})
}

func TestPauseOfOverAMinuteFollowsTheSchedule(t *testing.T) {
	harnesstest.Long(t)
	simulateLimit(t, always(61*time.Second), func(t *testing.T, s *limitedShop, ep fanout.ID) {
		msg := s.create("{}")
		synctest.Sleep(3 * time.Hour)
		must.Equal(t, "attempts", len(s.delivery(msg, ep).Attempts), 4)
	})
}

func TestEndpointStartsAfreshAtNewURL(t *testing.T) {
	everyOther := func() func() time.Duration {
		var last time.Time
		return func() time.Duration {
			if time.Since(last) < 500*time.Millisecond {
				return time.Second
			}
			last = time.Now()
			return 0
		}
	}
	for name, c := range map[string]struct {
		limit        func() time.Duration
		latency, age time.Duration
	}{
		"after a low limit":            {everyOther(), 10 * time.Millisecond, time.Minute},
		"after a pause of an hour":     {always(time.Hour), 10 * time.Millisecond, time.Second},
		"before that pause is asked":   {always(time.Hour), 900 * time.Millisecond, 500 * time.Millisecond},
		"after a receiver that crawls": {always(0), 900 * time.Millisecond, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulateLimit(t, c.limit, func(t *testing.T, s *limitedShop, ep fanout.ID) {
				s.latency = c.latency
				s.createMany(600)
				synctest.Sleep(c.age)
				synctest.Wait()
				s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Target = targetOf(t, "http://127.0.0.1:9/new") })
				synctest.Sleep(3 * time.Second)
				if waiting := s.e.state().Pending(); waiting > 60 { // the refused ones keep their schedule
					t.Errorf("%d messages wait three seconds after the move", waiting)
				}
			})
		})
	}
}

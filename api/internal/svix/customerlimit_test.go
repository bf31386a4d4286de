package svix

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/fanout"
)

// testLimits are the default limits in a synctest bubble, where a handler computes by sleeping.
type testLimits struct {
	*customerLimits
	env web.Env
}

func withLimits(t *testing.T, test func(l *testLimits)) {
	synctest.Test(t, func(t *testing.T) {
		l := &testLimits{customerLimits: newCustomerLimits(DefaultWorkLimit, metrics.NewSet())}
		l.busyReads = make(slots, 1) // as on two processors
		l.measure = func(fn func()) (time.Duration, bool) {
			began := time.Now()
			fn()
			return time.Since(began), true
		}
		test(l)
		if n := len(l.turns.queues); n > 0 {
			t.Errorf("%d queues are left", n)
		}
	})
}

// do makes a request of an application, as the server does.
func (l *testLimits) do(app int, method string, handle func(*rest.Call)) error {
	id := fanout.ID{1, byte(app)}
	c := &rest.Call{Call: &web.Call{
		Env: &l.env, HTTP: new(fasthttp.RequestCtx), Account: 1, Route: &web.Route{Method: method, Access: rest.ViewBase},
		Dialect: &web.Dialect{Identify: func(*fasthttp.RequestHeader) conns.Payer { return conns.Payer{Account: 1, App: id} }},
	}}
	c.OwnApp = &fanout.App{ID: id}
	finish, err := l.admit(c.Call)
	if err != nil {
		return err
	}
	defer finish()
	if c.IsFollower() {
		handle(c)
		return nil
	}
	return l.run(c, func() error { handle(c); return nil })
}

func compute(d time.Duration) func(*rest.Call) { return func(*rest.Call) { time.Sleep(d) } }

// hammer repeats a request on each of n connections for a time, whatever the responses.
func hammer(n int, d time.Duration, request func(connection int)) (wait func()) {
	var wg sync.WaitGroup
	end := time.Now().Add(d)
	for i := range n {
		wg.Go(func() {
			for time.Now().Before(end) {
				request(i)
			}
		})
	}
	return wg.Wait
}

// A gauge counts running handlers, and keeps the maximum.
type gauge struct {
	mu        sync.Mutex
	now, peak int
}

func (g *gauge) add(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now += n
	g.peak = max(g.peak, g.now)
}

func (g *gauge) compute(d time.Duration) func(*rest.Call) {
	return func(*rest.Call) { g.add(1); time.Sleep(d); g.add(-1) }
}

// allowance is the work that an application may cause in d.
func allowance(d time.Duration) time.Duration {
	return DefaultWorkLimit.Burst + time.Duration(d.Seconds()*float64(DefaultWorkLimit.PerSecond))
}

func TestSequentialRequestsArePacedByWorkAndNeverRefused(t *testing.T) {
	const cost = 16 * time.Millisecond
	page := make([]byte, 1<<20)
	for name, r := range map[string]struct {
		method string
		handle func(*rest.Call)
	}{
		"a scan":              {"GET", compute(cost)},
		"a large response":    {"GET", func(c *rest.Call) { c.HTTP.Response.SetBodyRaw(page) }},
		"an expensive change": {"PUT", compute(cost)},
		"a large change":      {"PUT", func(c *rest.Call) { c.HTTP.Request.SetBodyRaw(page) }},
	} {
		withLimits(t, func(l *testLimits) {
			began := time.Now()
			for range 200 {
				if err := l.do(0, r.method, r.handle); err != nil {
					t.Errorf("%s: %v", name, err)
					return
				}
			}
			used, allowed := 200*(cost+requestWork), allowance(time.Since(began))
			if (used-allowed).Abs() > 2*cost || l.delayed.Get() == 0 {
				t.Errorf("%s: %s of work in a time that allows %s, with %d delays", name, used, allowed, l.delayed.Get())
			}
		})
	}
}

// A customer's requests count by their processor time, however many it sends.
func TestCustomerThatIgnoresRefusalsGetsLittleWorkAndFewResponses(t *testing.T) {
	const connections, period, cost = 200, time.Minute, 20 * time.Millisecond
	for method, concurrent := range map[string]int{"GET": concurrentReads, "POST": concurrentWrites} {
		withLimits(t, func(l *testLimits) {
			var running gauge
			var served, refused atomic.Int64
			began := time.Now()
			wait := hammer(connections, period, func(int) {
				if l.do(0, method, running.compute(cost)) == nil {
					served.Add(1)
				} else {
					refused.Add(1)
				}
			})
			hammer(1, period, func(int) {
				time.Sleep(time.Second)
				sent := time.Now()
				if err := l.do(1, "GET", compute(time.Millisecond)); err != nil || time.Since(sent) != time.Millisecond {
					t.Errorf("%s: another customer's read took %s, error %v", method, time.Since(sent), err)
				}
			})()
			wait()
			used, allowed := time.Duration(served.Load())*cost, allowance(time.Since(began))
			if used > allowed+time.Duration(concurrent)*cost || used < allowed/2 || running.peak != concurrent {
				t.Errorf("%s: %s of work in up to %d handlers, want about %s in %d", method, used, running.peak, allowed, concurrent)
			}
			if n := refused.Load(); n == 0 || n > connections*int64(period/DefaultWorkLimit.Wait) || l.refused.Get() != uint64(n) {
				t.Errorf("%s: %d refusals, of which the metric counts %d", method, n, l.refused.Get())
			}
		})
	}
}

func TestRefusalForWorkNamesTheLimitAndTheEndOfTheDebt(t *testing.T) {
	withLimits(t, func(l *testLimits) {
		l.do(0, "GET", compute(time.Hour)) // more than the maximum debt
		p, ok := errors.AsType[*problem.Problem](l.do(0, "GET", compute(0)))
		if !ok || p.Status != 429 || !strings.Contains(p.Message, DefaultWorkLimit.PerSecond.String()+" a second") {
			t.Errorf("error %v", p)
			return
		}
		retry := time.Now().Add(p.RetryAfter)
		time.Sleep(p.RetryAfter - time.Second)
		if err := l.do(0, "GET", compute(0)); err != nil || time.Since(retry).Abs() > time.Microsecond {
			t.Errorf("served %s after the time of Retry-After, error %v", time.Since(retry), err)
		}
	})
}

func TestBusyCustomersShareOneProcessorAndDelayNoOther(t *testing.T) {
	withLimits(t, func(l *testLimits) {
		const apps = 100
		for app := range apps {
			l.work.Charge(rest.AppKey{Account: 1, App: fanout.ID{1, byte(app)}}, int64(DefaultWorkLimit.Burst), time.Now())
		}
		var running gauge
		wait := hammer(apps, 2*time.Second, func(app int) { l.do(app, "GET", running.compute(10*time.Millisecond)) })
		time.Sleep(time.Second)
		sent := time.Now()
		if err := l.do(apps, "GET", compute(0)); err != nil || time.Since(sent) > 0 {
			t.Errorf("an ordinary read waited %s, error %v", time.Since(sent), err)
		}
		if wait(); running.peak != 1 {
			t.Errorf("%d reads ran concurrently, want 1", running.peak)
		}
	})
}

func TestReadsCountByElapsedTimeWhereProcessorTimeIsUnknown(t *testing.T) {
	withLimits(t, func(l *testLimits) {
		l.measure = func(fn func()) (time.Duration, bool) { fn(); return 0, false }
		for method, wantRefusal := range map[string]bool{"GET": true, "PUT": false} {
			app := int(method[0])
			l.do(app, method, compute(2*time.Second))
			if err := l.do(app, method, compute(0)); (err != nil) != wantRefusal {
				t.Errorf("after a slow %s: error %v", method, err)
			}
		}
	})
}

type follower struct{ web.Cluster }

func (follower) LeaderTerm() uint64 { return 0 }

func TestFollowerForwardsABoundedNumberOfCustomersRequests(t *testing.T) {
	withLimits(t, func(l *testLimits) {
		l.env.Cluster = follower{}
		var forwarded gauge
		hammer(2*maxForwarded, time.Second, func(app int) { l.do(app, "GET", forwarded.compute(time.Minute)) })()
		if forwarded.peak != maxForwarded || len(l.forwarded) > 0 {
			t.Errorf("%d were forwarded concurrently and %d slots are still held, want %d and 0", forwarded.peak, len(l.forwarded), maxForwarded)
		}
	})
}

func TestRequestsBeyondTheCountAreRefusedSlowly(t *testing.T) {
	withLimits(t, func(l *testLimits) {
		refused := 0
		hammer(1, time.Minute, func(int) {
			_ = l.do(1, "POST", func(c *rest.Call) { // a wait in vain is a refusal too
				if c.Now = time.Now(); l.count(c) != nil {
					refused++
				}
			})
		})()
		if refused == 0 || refused > 5*60 {
			t.Errorf("%d refusals in a minute, want a few a second", refused)
		}
	})
}

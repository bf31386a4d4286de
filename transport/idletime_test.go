package transport

import (
	"sync/atomic"
	"testing"
	"time"
)

func TestKeepAliveHeaderLimitsIdleTime(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"timeout=5":                    4 * time.Second,
		"max=100, Timeout = \"15\"":    14 * time.Second,
		"timeout=5; max=100":           4 * time.Second,
		"timeout=20, timeout=10":       9 * time.Second,
		"timeout=2.5":                  1500 * time.Millisecond,
		"timeout=1":                    750 * time.Millisecond,
		"timeout=0":                    busyIdle,
		"timeout=620":                  longestIdle(),
		"timeout=99999999999999999999": longestIdle(),
		"timeout=-5":                   longestIdle(),
		"timeout=soon, timeout, max=1": longestIdle(),
	} {
		tr := open(t)
		req := to(receiver(t, responding(always(reply(200, "", "keep-alive: "+value)))), "POST", "/", "{}")
		tr.closing.Do(func() { close(tr.stop) }) // the sweep must not close the connection first
		<-tr.done
		do(tr, req)
		c := idleFor(t, tr, req, want)
		if got := tr.pool.times.limit(c, time.Now()); got != want {
			t.Errorf("%s: kept for %v, want %v", value, got, want)
		}
		if res := do(tr, req); res.Outcome != Delivered || res.Timing.Reused {
			t.Errorf("%s, after %v: %+v", value, want, res)
		}
	}
}

func TestIdleTimesAvoidOnlyTheMomentOfAClose(t *testing.T) {
	times, now := newIdleTimes(time.Minute), time.Now()
	c := &conn{dest: destination{host: "a"}, roundTrip: 200 * time.Millisecond}
	times.lessons.change(c.dest, func(lessons) lessons { return lessons{closesAt: times.newLesson(5*time.Second, now)} })
	for ms, want := range map[time.Duration]bool{0: true, 4500: true, 4600: false, 5200: false, 5300: true, 59_000: true} {
		if c.idle = now.Add(-ms * time.Millisecond); times.allows(c, now) != want {
			t.Errorf("after %d ms: allowed %t", ms, !want)
		}
	}
	later := now.Add(lessonMemory)
	if c.idle = later.Add(-5 * time.Second); !times.allows(c, later) {
		t.Error("the lesson does not expire")
	}
}

func TestLostRequestShortensIdleTimeForAWhile(t *testing.T) {
	tr := openPatient(t)
	req := to(receiver(t, breaking(1, new(atomic.Int64), resetting)), "POST", "/", "{}")
	do(tr, req)
	idleFor(t, tr, req, 20*time.Second)
	req.URI = "/break"
	do(tr, req)
	c := idleFor(t, tr, req, 20*time.Second)
	if res := do(tr, req); res.Outcome != Delivered || res.Timing.Reused {
		t.Errorf("after the same idle time: %+v", res)
	}
	idleFor(t, tr, req, time.Second)
	if res := do(tr, req); !res.Timing.Reused {
		t.Errorf("after a short idle time: %+v", res)
	}
	if limit := tr.pool.times.limit(c, time.Now().Add(lessonMemory)); limit != longestIdle() {
		t.Errorf("the limit stays at %v", limit)
	}
}

// A proxy acknowledges a request even if a firewall behind it drops the request.
func TestTimeoutShortensIdleTimeOnlyIfAcknowledgementsAreHidden(t *testing.T) {
	for _, proxy := range []*Proxy{nil, {address: "127.0.0.1:1"}} {
		tr, c, now := open(t, func(o *Options) { o.Proxy = proxy }), new(conn), time.Now()
		c.idle = now.Add(-20 * time.Second)
		tr.learn(c, faultTimeoutRead, notLost, now)
		if limit := tr.pool.times.limit(c, now); (limit == 10*time.Second) != (proxy != nil || !seesAcks) {
			t.Errorf("proxy %v: idle time %v", proxy, limit)
		}
	}
}

// longestIdle returns how long a direct connection is kept by default.
func longestIdle() time.Duration {
	if seesAcks {
		return 5 * time.Minute
	}
	return time.Minute
}

package transport

import (
	"bufio"
	"net"
	"testing"
	"time"
)

func TestInterruptEndsTheWaitAndSparesTheNextAttempt(t *testing.T) {
	tr := open(t)
	var interrupt Interrupt
	addr := receiver(t, func(c net.Conn) {
		for br := bufio.NewReader(c); ; {
			r, _, err := readRequest(br)
			if err != nil {
				return
			}
			if r.URL.Path == "/job" {
				interrupt.Fire()
				discard(c)
				return
			}
			c.Write([]byte(reply(200, "")))
		}
	})
	attempt := func(path string) *Result {
		req := to(addr, "POST", path, "{}")
		req.Timeout, req.Interrupt = 2*time.Hour, &interrupt
		return do(tr, req)
	}
	for _, path := range []string{"/", "/job", "/"} { // the last finds the interrupt fired
		fired := interrupt.detach() || path == "/job"
		if res := attempt(path); fired && (res.Code != CodeTimeout || !res.Local || res.Postponed || res.Timing.Resent) || !fired && res.Outcome != Delivered {
			t.Errorf("%s, interrupted %t: %+v", path, fired, res)
		}
	}
	if interrupt.Reset(); attempt("/").Outcome != Delivered {
		t.Error("an attempt fails after Reset")
	}
}

func TestLongTimeoutLeavesSetupShort(t *testing.T) {
	res := Result{Started: time.Unix(100, 0)}
	for timeout, want := range map[time.Duration]time.Duration{time.Second: time.Second, longTimeout: longTimeout, 2 * time.Hour: maxSetupTime} {
		req := Request{Timeout: timeout, Job: true}
		if got := req.setupDeadline(&res, res.Started).Sub(res.Started); got != want {
			t.Errorf("with a timeout of %v, connecting may take %v, want %v", timeout, got, want)
		}
	}
}

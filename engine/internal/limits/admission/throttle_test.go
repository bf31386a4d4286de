package admission

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
)

// Sends are throttled only while that helps deliveries.
func TestThrottle(t *testing.T) {
	const busy, free = 2 * throttleWait, time.Duration(0)
	var v throttling
	now := epoch
	waiting := 0
	// during simulates the duration d with made deliveries per tick, and returns the time
	// throttled.
	during := func(d time.Duration, made int, wait time.Duration) (held time.Duration) {
		for end := now.Add(d); now.Before(end); now = now.Add(throttleTick) {
			waiting = max(waiting-made, 0)
			if v.hold(now, waiting, wait) {
				held += throttleTick
			}
		}
		return held
	}
	waiting = throttleHigh
	if held := during(time.Second, 0, busy); held != 0 {
		t.Errorf("throttled for %s with only %d waiting", held, throttleHigh)
	}
	v = throttling{}
	waiting = 20 * throttleHigh
	if held := during(time.Second, 0, free); held != 0 {
		t.Errorf("throttled for %s while processors are idle", held)
	}
	// The processors are busy, and throttling lets them drain the backlog.
	longest := time.Duration(0)
	for range 20 {
		longest = max(longest, during(throttleTrial, 500, busy))
	}
	if v.holding || waiting != 0 {
		t.Errorf("still throttled: %t, %d waiting", v.holding, waiting)
	}
	if longest < throttleTrial-2*throttleOpen || throttleTrial >= gateWait {
		t.Errorf("throttled for %s of a trial of %s, which must be less than %s", longest, throttleTrial, gateWait)
	}
	if v.pause != 0 {
		t.Errorf("the pause after a successful trial is %s, want 0", v.pause)
	}
	// The backlog does not shrink: the targets are down, or another program uses the CPU. One trial
	// is followed by growing pauses.
	waiting = 20 * throttleHigh
	if held := during(time.Second, 0, busy); held != throttleTrial {
		t.Errorf("a failed trial throttled for %s, want %s", held, throttleTrial)
	}
	if held := during(5*time.Minute, 0, busy); held > 15*throttleTrial {
		t.Errorf("failed trials throttled for %s of five minutes", held)
	}
	if v.pause != maxThrottlePause {
		t.Errorf("the pause is %s, want %s", v.pause, maxThrottlePause)
	}
	// The processors become idle as soon as sends are throttled.
	v = throttling{}
	v.hold(now, waiting, busy)
	if held := during(time.Second, 10, free); held > throttleBusy {
		t.Errorf("throttled for %s after the processors became idle", held)
	}
}

var epoch = time.Unix(1_790_000_000, 0)

// A throttled account's sends wait until it is resumed, for at most a second. Other accounts are
// unaffected.
func TestGateDelaysThrottledAccounts(t *testing.T) {
	const busy, quiet = 1, 2
	synctest.Test(t, func(t *testing.T) {
		var g Gate
		g.init(4)
		g.throttle.inMemory = func(a account.ID) int { return map[account.ID]int{busy: 100, quiet: 10}[a] }
		hold := func(limit int) {
			g.throttle.limit.Store(int64(limit))
			g.pauseAbove(limit)
		}
		enter := func(a account.ID) error {
			permit, err := g.Enter(context.Background(), a, 1)
			if err == nil {
				g.Leave(permit)
			}
			return err
		}
		hold(50)
		entered := make(chan error, 1)
		go func() { entered <- enter(busy) }()
		synctest.Wait()
		select {
		case err := <-entered:
			t.Fatalf("a throttled send did not wait: %v", err)
		default:
		}
		if err := enter(quiet); err != nil {
			t.Errorf("a send of an account with a small backlog: %v", err)
		}
		hold(0)
		if err := <-entered; err != nil {
			t.Errorf("a send that waited: %v", err)
		}
		hold(5)
		for _, a := range []account.ID{busy, quiet} {
			began := time.Now()
			if err := enter(a); !errors.Is(err, core.ErrOverloaded) || time.Since(began) != gateWait {
				t.Errorf("a send that stays throttled: %v after %s", err, time.Since(began))
			}
		}
		checkGate(t, &g)
	})
}

func TestThrottleKeepsHoldingWhileBacklogFallsFast(t *testing.T) {
	var v throttling
	now, waiting := epoch, 2*throttleHigh
	v.hold(now, waiting, 2*throttleWait)
	for waiting -= 400; waiting > throttleLow; waiting -= 400 {
		if now = now.Add(throttleTick); !v.hold(now, waiting, 0) {
			t.Fatalf("sends resumed with %d deliveries waiting", waiting)
		}
	}
}

func TestMaxBacklogGrowsWithProcessors(t *testing.T) {
	for processors, want := range map[int]int{1: 2048, 2: 2048, 4: 4096, 8: 8192, 64: 8192} {
		if got := maxBacklog(processors); got != want {
			t.Errorf("%d processors: %d deliveries, want %d", processors, got, want)
		}
	}
}

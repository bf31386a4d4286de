package quota

import (
	"testing"
	"time"
)

func TestLimiterSpendsAndRefills(t *testing.T) {
	l, start := New[string](Rate{Burst: 10, Units: 2, Interval: time.Second}), time.Unix(1e9, 0)
	const ms = time.Millisecond
	for i, step := range []struct {
		at   time.Duration
		op   string
		key  string
		cost int64
		wait time.Duration
	}{
		{0, "wait", "a", 10, 0},
		{0, "take", "a", 9, 0},
		{0, "take", "a", 4, 1500 * ms}, // a refusal spends nothing
		{0, "take", "b", 10, 0},
		{1499 * ms, "take", "a", 4, ms},
		{1500 * ms, "take", "a", 4, 0},
		{1500 * ms, "take", "a", 0, 0},
		{1500 * ms, "charge", "a", 6, 0},
		{1500 * ms, "take", "a", 0, 3000 * ms},
		{1500 * ms, "charge", "a", -100, 0}, // a refund ends at the burst
		{1500 * ms, "take", "a", 30, 0},     // above the burst
		{1500 * ms, "wait", "a", 30, 15000 * ms},
		{500 * ms, "wait", "a", 0, 10000 * ms}, // out of order
		{1500 * ms, "wait", "a", 0, 10000 * ms},
		{-time.Hour, "wait", "a", 0, 10000 * ms}, // the clock was set back
		{-time.Hour + 10000*ms, "take", "a", 0, 0},
		{time.Hour, "take", "b", 10, 0},
		{time.Hour, "take", "b", 1, 500 * ms},
	} {
		var wait time.Duration
		switch now := start.Add(step.at); step.op {
		case "take":
			wait = l.Take(step.key, step.cost, now)
		case "wait":
			wait = l.Wait(step.key, step.cost, now)
		case "charge":
			l.Charge(step.key, step.cost, now)
		}
		if wait != step.wait {
			t.Fatalf("step %d, %+v: waits %s", i, step, wait)
		}
	}
}

func TestTakeSucceedsAfterTheReturnedWait(t *testing.T) {
	l, now := New[int](Rate{Burst: 1000, Units: 7, Interval: 3 * time.Second}), time.Unix(1e9, 0)
	for cost := range int64(1200) {
		if wait := l.Take(0, cost, now); wait > 0 {
			if now = now.Add(wait); l.Take(0, cost, now) != 0 {
				t.Fatalf("a cost of %d was refused after its wait of %s", cost, wait)
			}
		}
	}
}

func TestLimiterKeepsKeysInUseOrInDebtWithinItsBound(t *testing.T) {
	l, now := New[int](Rate{Burst: 1, Units: 1, Interval: time.Hour}), time.Unix(1e9, 0)
	l.Take(-1, 1, now)
	l.Charge(-2, 5, now)
	for key := range 2 * MaxKeys {
		if l.Take(key, 1, now); l.Take(-1, 1, now) == 0 {
			t.Fatalf("a key in use got a new burst after %d others", key)
		}
	}
	if got := l.Balance(-2, now); got != -4 {
		t.Errorf("an unused key with a debt of 4 has a balance of %d", got)
	}
	if n := l.buckets.Len(); n != MaxKeys {
		t.Errorf("%d buckets, want %d", n, MaxKeys)
	}
}

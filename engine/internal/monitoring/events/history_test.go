package events

import (
	"testing"
	"time"

	"github.com/harepost/harepost/scheduler"
)

var epoch = time.Unix(1_790_000_000, 0)

func laneOf(n int) scheduler.LaneKey { return scheduler.LaneKey{Account: 7, Destination: uint64(n)} }

// An open breaker is reported once, and a flapping breaker once per breakerPause.
func TestOpenBreakerIsReportedOnce(t *testing.T) {
	var b reportedBreakers
	now := epoch
	reported := func(what string, got, want bool) {
		t.Helper()
		if got != want {
			t.Errorf("%s: reported %t, want %t", what, got, want)
		}
	}
	reported("the first", b.opened(laneOf(1), now), true)
	reported("it is open still", b.opened(laneOf(1), now.Add(time.Hour)), false)
	reported("it closes", b.closed(laneOf(1)), true)
	reported("it is closed", b.closed(laneOf(1)), false)
	reported("it opens soon after", b.opened(laneOf(1), now.Add(breakerPause-1)), false)
	reported("it closes after an unreported opening", b.closed(laneOf(1)), false)
	reported("another one", b.opened(laneOf(2), now.Add(time.Second)), true)
	reported("it opens later", b.opened(laneOf(1), now.Add(breakerPause)), true)
	for i := range 2 * maxGoneLanes {
		b.opened(laneOf(i), now)
	}
	other := scheduler.LaneKey{Account: 8}
	reported("another account's, after many", b.opened(other, now), true)
	b.visit(other)
	if b.prune(now); len(b.lanes) != maxGoneLanes+1 {
		t.Errorf("%d lanes are remembered, want %d removed ones and one that exists", len(b.lanes), maxGoneLanes)
	}
	reported("it closes", b.closed(other), true)
	b.prune(now.Add(25 * time.Hour))
	if len(b.lanes) != 0 {
		t.Errorf("%d lanes are remembered after a day", len(b.lanes))
	}
}

func TestOverLimit(t *testing.T) {
	var o overLimit
	for i, c := range []struct {
		n, limit float64
		want     limitChange
	}{
		{10, 10, noChange}, {11, 10, overNow}, {20, 10, noChange}, {6, 10, noChange}, {5, 10, underNow}, {5, 10, noChange},
		{11, 10, overNow}, {1e9, -1, noChange},
	} {
		if got := o.update(c.n, c.limit); got != c.want {
			t.Errorf("%d: %g of %g: %d, want %d", i, c.n, c.limit, got, c.want)
		}
	}
}

// The count covers the last hour. A clock change distorts it for at most an hour.
func TestDeadRate(t *testing.T) {
	var d deadRate
	now := epoch
	count := func(total int64, later time.Duration, want int) {
		t.Helper()
		now = now.Add(later)
		if got := d.count(total, now); got != want {
			t.Errorf("%d in all, %s later: %d within the hour, want %d", total, later, got, want)
		}
	}
	count(5, 0, 5)
	count(8, 30*time.Minute, 8)
	count(8, 29*time.Minute, 8)
	count(9, 2*time.Minute, 4)
	count(9, 100*time.Hour, 0)
	count(12, time.Second, 3)
	count(13, -10*time.Hour, 4)
	count(13, time.Hour, 0)
}

package destinations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/scheduler"
)

// trendAfter returns the trend after scans with these backlogs, at receivers that take 200 ms.
func trendAfter(cpuWait time.Duration, backlogs ...int64) (t serverTrend) {
	var w serverWatch
	now := time.Unix(1_800_000_000, 0)
	v := scheduler.LaneView{Waits: true, OldestDue: schedbridge.Time(now.Add(-minLag)), Throughput: 100, P50: 200 * time.Millisecond}
	for _, thousands := range backlogs {
		starved := starvedLanes{cpuWait: cpuWait}
		starved.add(&v, 1000*thousands, now)
		t = w.observe(starved, now)
	}
	return t
}

func TestServerIsBehindWhileItsBacklogKeepsGrowing(t *testing.T) {
	check := func(want bool, backlogs ...int64) {
		t.Helper()
		if got := !trendAfter(0, backlogs...).behindSince.IsZero(); got != want {
			t.Errorf("behind after %v: %t", backlogs, got)
		}
	}
	check(false, 1, 2, 3, 4, 5, 6, 7, 8, 9)
	check(true, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10)
	check(true, 1, 3, 2, 4, 6, 5, 7, 9, 8, 10)
	check(false, 1, 50, 49, 48, 47, 46, 45, 90, 89, 88) // two bursts
	check(true, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 0)       // a moment with free slots
	check(false, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 0, 0, 0)
}

// The scan for late work has its own timer, so it can run twice between two scans of the lanes.
func TestServerIsBehindIfItsDueWorkHasRisenBetweenTwoScans(t *testing.T) {
	for lastFalls, want := range map[int32]bool{0: true, 1: true, 5: false, 6: false} {
		var w serverWatch
		for i, falls := range []int32{3, 4, 5, 0, 1, 2, 3, 4, 5, lastFalls} {
			w.observe(starvedLanes{pending: int64(i + 1), lag: minLag, falls: falls}, time.Unix(1_800_000_000, 0))
		}
		if got := !w.trend.behindSince.IsZero(); got != want {
			t.Errorf("behind after 5 falls and then %d: %t", lastFalls, got)
		}
	}
}

func TestServerBehindNamesOneCause(t *testing.T) {
	check := func(cpuWait time.Duration, lacksFiles bool, wantLimit, wantAdvice string) {
		t.Helper()
		r := NewReporter(nil, Sources{MaxInFlight: 20, AdviseInFlight: func(n int) (string, bool) { return fmt.Sprint("set ", n), lacksFiles }})
		limit, advice := r.describeServerLimit(trendAfter(cpuWait, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10))
		for _, cause := range []string{"--max-in-flight", "open files", "CPU"} {
			if strings.Contains(limit, cause) != (cause == wantLimit) || !strings.Contains(advice, wantAdvice) {
				t.Errorf("%q and %q, want %s and %s", limit, advice, wantLimit, wantAdvice)
			}
		}
	}
	check(time.Millisecond, false, "--max-in-flight", "set 60") // twice as many arrive as are attempted
	check(time.Millisecond, true, "open files", "set 60")
	check(50*time.Millisecond, true, "CPU", "more cores")
}

// The warning about a destination's own limit leaves such a lane out.
func TestLaneAtBothLimitsWaitsForTheServer(t *testing.T) {
	for spare, want := range map[int]bool{0: true, 100: false} {
		v := scheduler.LaneView{LacksSlots: true, Successes: 1, Crowding: scheduler.Crowding{Limit: 160, Spare: spare}}
		if waitsForSlots(&v) != want || waitsForLimit(&v, 0) == want {
			t.Errorf("with %d spare slots, it waits for the server: %t", spare, waitsForSlots(&v))
		}
	}
}

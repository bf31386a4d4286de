package destinations

import (
	"testing"

	"github.com/harepost/harepost/scheduler"
)

func TestWaitsForServerIgnoresTroubleOfDestination(t *testing.T) {
	f := func(what string, want bool, v scheduler.LaneView) {
		t.Helper()
		v.Waits = true
		if got := waitsForServer(&v); got != want {
			t.Errorf("%s: %t, want %t", what, got, want)
		}
	}
	for reason := scheduler.Due; reason <= scheduler.Suspended; reason++ {
		f(reason.String(), reason == scheduler.Turn, scheduler.LaneView{Reason: reason})
	}
	f("fails now and then", true, scheduler.LaneView{Reason: scheduler.Turn, FailingSince: 1, Successes: 9})
	f("dead", false, scheduler.LaneView{Reason: scheduler.Turn, FailingSince: 1})
	f("probe is due", false, scheduler.LaneView{Reason: scheduler.Turn, Breaker: scheduler.Open})
	f("paced", false, scheduler.LaneView{Reason: scheduler.Turn, Pace: 1})
	f("rate is set", false, scheduler.LaneView{Reason: scheduler.Turn, Limits: scheduler.LaneLimits{Rate: 1}})
}

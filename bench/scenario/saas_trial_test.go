package scenario

import (
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/target"
)

func TestDeliveriesThatNeverCameAreLate(t *testing.T) {
	onTime := harness.NewSequenceSet()
	for sequence := range uint32(170) { // 100 belong to the warm-up
		onTime.Add(sequence)
	}
	g := load.Result{Attempted: 190, FirstMeasured: 100, Unsent: 10}
	if got := latePercent(g, target.Reach{OnTime: onTime.Export()}); got != 30 {
		t.Errorf("%g %% are late, want 30", got)
	}
}

func TestFailedTrialNamesItsLimit(t *testing.T) {
	check := func(failed trial, want string) {
		t.Helper()
		failed.cpus, failed.latePercent = 2, 5
		if got := failed.limit(); failed.passed() || !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
	check(trial{busy: 0.95, server: 1.2, receiver: 0.6}, "the CPUs were the limit")
	check(trial{busy: 0.95, server: 0.6, receiver: 1.2}, "the receiver was the limit")
	check(trial{busy: 0.95, server: 0.3, receiver: 0.2}, "other programs were the limit")
	check(trial{busy: 0.95, receiver: 0.2}, "the server and other programs 1.70")
	check(trial{busy: 0.95, exhausted: true}, "file descriptors")
	check(trial{rejected: 0.04}, "did not accept 4 %")
	check(trial{lag: time.Second}, "the generator was the limit")
	check(trial{responseP99: time.Second}, "accepting a message took 1s")
	check(trial{reach: target.Reach{Worst: target.HostReach{Reached: 100, Late: 60, MaxInFlight: 64}}}, "at most 64 requests at a time")
}

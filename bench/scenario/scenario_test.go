package scenario

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/forwarder"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/test/harnesstest"
)

// runScenario runs a scenario briefly and returns the report, parsed from its JSON output.
func runScenario(t *testing.T, s bench.Scenario) *report.Report {
	t.Helper()
	return runScenarioFor(t, s, 150*time.Millisecond)
}

// runScenarioFor is like runScenario, but measures for d.
func runScenarioFor(t *testing.T, s bench.Scenario, d time.Duration) *report.Report {
	t.Helper()
	o := s.Common()
	o.JSON = true
	o.Duration = d
	var out bytes.Buffer
	if err := bench.Run(t.Context(), s, &out); err != nil {
		t.Fatal(err)
	}
	r, err := report.Read(&out)
	if err != nil {
		t.Fatal(err)
	}
	if r.Scenario != s.Name() || !r.Quick || r.Machine.CPUs == 0 || r.Ceiling == nil || r.Durability == "" {
		t.Errorf("the report lacks metadata: %+v", r)
	}
	for _, round := range r.Rounds {
		v := round.Values
		if v[report.Accepted] == 0 || v[report.Arrived] != v[report.Accepted] || v[report.Failed]+v[report.Lost]+v[report.Duplicates]+v[report.Strangers] > 0 {
			t.Errorf("%s, %s: %v, first failure %q", round.System, round.Load, v, round.FirstFailure)
		}
	}
	return r
}

// roundLabels returns the system and load of each round.
func roundLabels(r *report.Report) []string {
	var of []string
	for _, round := range r.Rounds {
		of = append(of, round.System+" "+round.Load.String())
	}
	return of
}

func TestSystemsTakeTurnsInAlternatingOrder(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	s := smallThroughput(t, report.Direct, report.Engine)
	s.Connections = []int{2, 4}
	s.Rounds = 2
	got := roundLabels(runScenario(t, s))
	want := []string{
		"direct 2 connections", "engine 2 connections", "engine 2 connections", "direct 2 connections",
		"direct 4 connections", "engine 4 connections", "engine 4 connections", "direct 4 connections",
	}
	if !slices.Equal(got, want) {
		t.Errorf("rounds of %q, want %q", got, want)
	}
}

// In the batches of the faulty system every tenth send is refused.
func TestBatchScenario(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	r := runScenario(t, &Batch{Options: smallOptions(t), Sizes: []int{20}, Connections: 2, SingleConnections: 4})
	if got := roundLabels(r); len(got) != 6 || got[0][:9] != "forwarder" || got[1][:8] != "log-only" || got[2][:6] != "engine" {
		t.Errorf("rounds of %q, want the forwarders and the engine at a batch of 1 and of 20", got)
	}
	v := r.Rounds[5].Values
	if v[report.Refused]*9 != v[report.Accepted] {
		t.Errorf("of batches of 20 %g are refused and %g accepted, want a tenth", v[report.Refused], v[report.Accepted])
	}
}

func TestLatencyScenario(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	r := runScenario(t, &Latency{
		Options: smallOptions(t), Traffic: Traffic{Rate: load.ConstantRate(200), Lanes: Lanes{Accounts: 2}}, Connections: 4, OverloadConnections: 8, Shares: []float64{50, 150}, Saturation: 400,
	})
	got := roundLabels(r)
	want := []string{
		"direct rate 200/s", "engine rate 200/s",
		"direct share of saturation 50.0%", "engine share of saturation 50.0%", "direct share of saturation 150%", "engine share of saturation 150%",
	}
	if !slices.Equal(got, want) {
		t.Errorf("rounds of %q, want %q", got, want)
	}
	for i, sends := range []float64{40, 40, 40, 40, 120, 120} { // in 200 ms
		if r.Rounds[i].Values[report.Accepted] != sends {
			t.Errorf("%s: %g accepted, want %g", got[i], r.Rounds[i].Values[report.Accepted], sends)
		}
	}
	names := ""
	for _, f := range r.Findings {
		names += f.Name + "; "
	}
	if want := "added to arrival p50 at rate 200/s; added to arrival p99 at rate 200/s; saturation; "; names != want {
		t.Errorf("findings %q, want %q", names, want)
	}
}

func TestLatencyMeasuresTheSaturationItself(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	o := smallOptions(t, report.Engine)
	const measured = 2 * time.Second // a busy machine may deliver nothing in less time
	r := runScenarioFor(t, &Latency{Options: o, Traffic: Traffic{Rate: load.ConstantRate(100)}, Connections: 2, Shares: []float64{10}}, measured)
	if len(r.Rounds) != 3 || len(r.Findings) != 1 {
		t.Fatalf("%d rounds and %d findings", len(r.Rounds), len(r.Findings))
	}
	closed, share := r.Rounds[1].Values, r.Rounds[2].Values
	low := min(closed[report.AcceptedRate], closed[report.DeliveredRate])
	if r.Findings[0].Value != low {
		t.Errorf("the saturation is %g, want the lesser of %g accepted/s and %g delivered/s", r.Findings[0].Value, closed[report.AcceptedRate], closed[report.DeliveredRate])
	}
	if sends := low / 10 * (*o.Warmup + measured).Seconds(); share[report.Accepted] < sends*0.9-2 || share[report.Accepted] > sends*1.1+2 {
		t.Errorf("%g sends at a tenth of the saturation, want %.0f", share[report.Accepted], sends)
	}
}

func TestPayloadScenario(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	r := runScenario(t, &Payload{Options: smallOptions(t, report.Forwarder), Connections: 2, Sizes: []int{102, 20_000}})
	want := []string{"forwarder payload 102 B", "forwarder payload 19.5 KiB"}
	if got := roundLabels(r); !slices.Equal(got, want) {
		t.Errorf("rounds of %q, want %q", got, want)
	}
}

// The external server is a forwarder, which has no metrics and no accounts.
func TestExternalServerIsMeasuredByURL(t *testing.T) {
	harnesstest.Long(t)
	t.Parallel()
	f, err := forwarder.New(forwarder.Options{Workers: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	o := smallThroughput(t)
	o.URL, o.Keys = "http://"+f.Addr()+"/", []string{"key"}
	o.Payload, err = load.ParseSizes("mix:100x1,300x1")
	if err != nil {
		t.Fatal(err)
	}
	r := runScenario(t, o)
	if got := roundLabels(r); !slices.Equal(got, []string{"forwarder 8 connections", "log-only 8 connections", "server 8 connections"}) {
		t.Fatalf("rounds of %q", got)
	}
	v := r.Rounds[2].Values
	for _, name := range []string{report.CPU, report.RSS, report.WrittenBytes, report.SyncRate} {
		if _, ok := v[name]; ok {
			t.Errorf("%s is reported for an external server: %g", name, v[name])
		}
	}
}

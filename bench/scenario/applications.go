package scenario

import (
	"context"
	"fmt"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// Applications creates many applications, restarts the engine and sends messages to random
// applications. A server with a single application is the baseline.
type Applications struct {
	bench.Options
	Count     int `name:"count" placeholder:"N" full:"100000" quick:"2000" range:"2..10000000" help:"Applications."`
	Endpoints int `name:"endpoints" default:"3" range:"1..1024" help:"Endpoints of each application."`
	Rate      int `name:"rate" placeholder:"N" full:"1000" quick:"200" range:"1..1000000" help:"Messages per second."`
}

// Name implements bench.Scenario.
func (a *Applications) Name() string { return "applications" }

// Complete implements bench.Scenario.
func (a *Applications) Complete() error {
	bench.SetDefault(&a.Rounds, 1)
	bench.SetDefault(&a.Duration, bench.Sized(&a.Options, 2*time.Second, 30*time.Second))
	return engineOnly(&a.Options)
}

// Execute implements bench.Scenario.
func (a *Applications) Execute(ctx context.Context, s *bench.Session) error {
	const connections = 64
	traffic := Traffic{
		Lanes:   Lanes{Accounts: 1, Hosts: a.Endpoints},
		Payload: load.FixedSize(300),
		Rate:    load.ConstantRate(float64(a.Rate * a.Endpoints)),
	}
	traffic.describe(s)
	s.AddNote("Counts and rates are in deliveries, %d for each message. The load follows a restart, so the caches begin empty.", a.Endpoints)
	var plans []bench.Plan
	for _, count := range []int{a.Count, 1} {
		at := report.Load{Axis: "applications", Value: float64(count)}
		p := withMessages(traffic.plan(&a.Options, report.Engine, at, connections), count)
		create := p.Setup
		p.Setup = func(ctx context.Context, st *bench.Testbed) error {
			s.Progress.Status("creating %d applications …", count)
			if err := create(ctx, st); err != nil {
				return err
			}
			return measureRestart(ctx, s, st, at.String())
		}
		plans = append(plans, p)
	}
	if err := s.Interleave(ctx, plans...); err != nil {
		return err
	}
	for _, p := range plans {
		for _, percent := range []float64{50, 99} {
			latency := percentileOfAll(s.Rounds(p.System, p.Load), bench.LatencyResponse, percent)
			s.AddFinding(fmt.Sprintf("%s: message.create p%g", p.Load, percent), latency, "ms", report.Lower)
		}
	}
	return nil
}

// measureRestart restarts the engine, and adds its start time and memory as findings.
func measureRestart(ctx context.Context, s *bench.Session, st *bench.Testbed, label string) error {
	before, err := st.System.Usage()
	if err != nil {
		return err
	}
	ended, ready, err := st.Restart(ctx, false)
	if err != nil {
		return err
	}
	after, err := st.System.Usage()
	if err != nil {
		return err
	}
	s.AddFinding(label+": peak RSS before the restart", float64(before.PeakRSSBytes), "B", report.Lower)
	s.AddFinding(label+": start time", bench.Millis(ready.Sub(ended)), "ms", report.Lower)
	s.AddFinding(label+": RSS after the start", float64(after.RSSBytes), "B", report.Lower)
	return nil
}

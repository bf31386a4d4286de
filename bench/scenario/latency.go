package scenario

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// Latency measures the delay that a system adds to a direct POST, in an open loop. It runs at Rate
// (default 2,000/s), and then at several percentages of the system's saturation rate.
type Latency struct {
	bench.Options
	Traffic
	Receivers
	Connections         int       `name:"connections" default:"256" range:"1..10000" help:"Connections of the generator, which limit the requests in flight."`
	OverloadConnections int       `name:"overload-connections" placeholder:"N" full:"4000" quick:"1000" range:"1..10000" help:"Connections above saturation. With too few, the generator throttles the load instead of the server."`
	Saturation          float64   `name:"saturation" placeholder:"RATE" range:"0.." help:"Sends per second at which the system is saturated. Default: measured in a closed loop."`
	Shares              []float64 `name:"shares" sep:"," placeholder:"PERCENT" full:"1,10,50,80,95,120" quick:"10,80,120" help:"Percentages of the saturation rate to measure at."`
}

// Name implements bench.Scenario.
func (l *Latency) Name() string { return "latency" }

// Complete implements bench.Scenario.
func (l *Latency) Complete() error {
	l.DefaultSystems(report.Direct, report.Engine)
	if l.SystemUnderTest() == "" {
		return fmt.Errorf("bench: --systems is %v, but must include engine or server", l.Systems)
	}
	if slices.ContainsFunc(l.Shares, func(share float64) bool { return !(share > 0 && share <= 1000) }) {
		return errors.New("bench: --shares must be above 0 and at most 1,000")
	}
	if l.Rate.IsZero() {
		l.Rate = load.ConstantRate(2000)
	}
	bench.SetDefault(&l.Rounds, bench.Sized(&l.Options, 1, 3))
	bench.SetDefault(&l.Warmup, new(bench.Sized(&l.Options, 300*time.Millisecond, 2*time.Second)))
	bench.SetDefault(&l.Duration, bench.Sized(&l.Options, time.Second, 10*time.Second))
	return l.applyTo(&l.Options)
}

// Execute implements bench.Scenario.
func (l *Latency) Execute(ctx context.Context, s *bench.Session) error {
	l.announceOverload(s)
	if err := probeSend(ctx, s); err != nil {
		return err
	}
	l.describe(s)
	s.AddSetting("connections", l.Connections)
	s.AddSetting("connections beyond saturation", l.OverloadConnections)
	s.AddNote("When all connections are busy, sends queue in the generator and that time counts as latency. With more connections, the server would delay or refuse them instead.")
	if err := s.MeasureCeiling(ctx, l.plan(&l.Options, "", report.Load{}, l.Connections).Generator); err != nil {
		return err
	}
	fixed := report.Load{Axis: "rate", Unit: "/s", Value: l.Rate.Steps()[0]}
	if len(l.Rate.Steps()) > 1 {
		fixed = report.Load{Axis: "rate", Variant: l.Rate.String() + "/s"}
	}
	if err := l.at(ctx, s, fixed, l.Rate, l.Connections, false); err != nil {
		return err
	}
	l.addOverhead(s, fixed)
	saturation, err := l.saturation(ctx, s)
	if err != nil {
		return err
	}
	for _, share := range l.Shares {
		connections := l.Connections
		if share > 100 {
			connections = l.OverloadConnections
		}
		at := report.Load{Axis: "share of saturation", Value: share, Unit: "%"}
		rate := load.ConstantRate(max(1, math.Round(saturation*share/100)))
		if err := l.at(ctx, s, at, rate, connections, share >= 100); err != nil {
			return err
		}
	}
	return nil
}

// announceOverload prints a notice if the run will saturate the system, which --rate does not suggest.
func (l *Latency) announceOverload(s *bench.Session) {
	highest := slices.Max(l.Shares)
	if l.Saturation > 0 && highest < 100 {
		return
	}
	s.Progress.Line("after the load of --rate, this run saturates the %s, with loads of up to %g %% of the saturation rate; for one fixed rate alone, use bench throughput --rate",
		l.SystemUnderTest(), highest)
}

// at measures every system at a rate.
func (l *Latency) at(ctx context.Context, s *bench.Session, load report.Load, rate load.Rate, connections int, overload bool) error {
	t := l.Traffic
	t.Rate = rate
	plans := t.plans(&l.Options, load, connections)
	for i := range plans {
		plans[i].Overload = overload
	}
	return s.Interleave(ctx, plans...)
}

// saturation returns the rate that the system both accepts and delivers in a closed loop.
func (l *Latency) saturation(ctx context.Context, s *bench.Session) (float64, error) {
	rate := l.Saturation
	if rate == 0 {
		at := report.Load{Axis: "connections", Value: float64(l.Connections), Variant: "closed loop"}
		p := l.plan(&l.Options, l.SystemUnderTest(), at, l.Connections)
		p.Generator.Rate, p.Generator.Poisson = load.Rate{}, false
		p.Overload = true
		if err := s.Interleave(ctx, p); err != nil {
			return 0, err
		}
		rate = bench.MedianOf(s.Rounds(p.System, at), func(r report.Round) float64 {
			return min(r.Values[report.AcceptedRate], r.Values[report.DeliveredRate])
		})
	}
	if rate <= 0 {
		return 0, errors.New("nothing was delivered in a closed loop")
	}
	s.AddFinding("saturation", rate, "/s", report.Higher)
	return rate, nil
}

// addOverhead reports the difference in arrival latency from a direct POST.
func (l *Latency) addOverhead(s *bench.Session, load report.Load) {
	own, direct := s.Rounds(l.SystemUnderTest(), load), s.Rounds(report.Direct, load)
	if report.Pool(direct, bench.LatencyArrival).Count == 0 {
		return
	}
	for _, percent := range []float64{50, 99} {
		added := percentileOfAll(own, bench.LatencyArrival, percent) - percentileOfAll(direct, bench.LatencyArrival, percent)
		s.AddFinding(fmt.Sprintf("added to arrival p%g at %s", percent, load), added, "ms", report.Lower)
	}
}

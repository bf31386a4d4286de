package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/harepost/harepost/bench/report"
)

// Latency measures the delay that a system adds to a direct POST, in an open loop. It runs at Rate
// (default 2,000/s), and then at several percentages of the system's saturation rate.
type Latency struct {
	Options
	Traffic
	Connections         int       `name:"connections" default:"256" range:"1..10000" help:"Connections of the generator, which limit the requests in flight."`
	OverloadConnections int       `name:"overload-connections" placeholder:"N" full:"4000" quick:"1000" range:"1..10000" help:"Connections above saturation. With too few, the generator throttles the load instead of the server."`
	Saturation          float64   `name:"saturation" placeholder:"RATE" range:"0.." help:"Sends per second at which the system is saturated. Default: measured in a closed loop."`
	Shares              []float64 `name:"shares" sep:"," placeholder:"PERCENT" full:"1,10,50,80,95,120" quick:"10,80,120" help:"Percentages of the saturation rate to measure at."`
}

// name implements bench.Scenario.
func (l *Latency) name() string { return "latency" }

// complete implements bench.Scenario.
func (l *Latency) complete() error {
	l.measures(report.Direct, report.Engine)
	if l.measured() == "" {
		return fmt.Errorf("bench: --systems is %v, but must include engine or server", l.Systems)
	}
	if slices.ContainsFunc(l.Shares, func(share float64) bool { return !(share > 0 && share <= 1000) }) {
		return errors.New("bench: --shares must be above 0 and at most 1,000")
	}
	if l.Rate.IsZero() {
		l.Rate = ConstantRate(2000)
	}
	setDefault(&l.Rounds, sized(&l.Options, 1, 3))
	setDefault(&l.Warmup, new(sized(&l.Options, 300*time.Millisecond, 2*time.Second)))
	setDefault(&l.Duration, sized(&l.Options, time.Second, 10*time.Second))
	return nil
}

// play implements bench.Scenario.
func (l *Latency) play(ctx context.Context, s *session) error {
	l.describe(s)
	s.set("connections", l.Connections)
	s.set("connections beyond saturation", l.OverloadConnections)
	s.note("When all connections are busy, sends queue in the generator and that time counts as latency. With more connections, the server would delay or refuse them instead.")
	if err := s.measureCeiling(ctx, l.plan(&l.Options, "", report.Load{}, l.Connections).generator); err != nil {
		return err
	}
	fixed := report.Load{Axis: "rate", Unit: "/s", Value: l.Rate.Steps()[0]}
	if len(l.Rate.Steps()) > 1 {
		fixed = report.Load{Axis: "rate", Variant: l.Rate.String() + "/s"}
	}
	if err := l.at(ctx, s, fixed, l.Rate, l.Connections); err != nil {
		return err
	}
	l.findAdded(s, fixed)
	saturation, err := l.saturation(ctx, s)
	if err != nil {
		return err
	}
	for _, share := range l.Shares {
		connections := l.Connections
		if share > 100 {
			connections = l.OverloadConnections
		}
		load := report.Load{Axis: "share of saturation", Value: share, Unit: "%"}
		rate := ConstantRate(max(1, math.Round(saturation*share/100)))
		if err := l.at(ctx, s, load, rate, connections); err != nil {
			return err
		}
	}
	return nil
}

// at measures every system at a rate.
func (l *Latency) at(ctx context.Context, s *session, load report.Load, rate Rate, connections int) error {
	t := l.Traffic
	t.Rate = rate
	plans := t.plans(&l.Options, load, connections)
	return s.interleave(ctx, plans...)
}

// saturation returns the rate that the system both accepts and delivers in a closed loop.
func (l *Latency) saturation(ctx context.Context, s *session) (float64, error) {
	rate := l.Saturation
	if rate == 0 {
		load := report.Load{Axis: "connections", Value: float64(l.Connections), Variant: "closed loop"}
		p := l.plan(&l.Options, l.measured(), load, l.Connections)
		p.generator.Rate, p.generator.Poisson = Rate{}, false
		if err := s.interleave(ctx, p); err != nil {
			return 0, err
		}
		rate = medianOf(s.rounds(p.system, load), func(r report.Round) float64 {
			return min(r.Values[report.AcceptedRate], r.Values[report.DeliveredRate])
		})
	}
	if rate <= 0 {
		return 0, errors.New("nothing was delivered in a closed loop")
	}
	s.find("saturation", rate, "/s", report.Higher)
	return rate, nil
}

// findAdded reports the median difference in arrival latency from a direct POST.
func (l *Latency) findAdded(s *session, load report.Load) {
	direct := map[int]report.Round{}
	for _, r := range s.rounds(report.Direct, load) {
		direct[r.Number] = r
	}
	if len(direct) == 0 {
		return
	}
	for _, percent := range []float64{50, 99} {
		added := medianOf(s.rounds(l.measured(), load), func(r report.Round) float64 {
			return quantile(r.Latencies[latencyArrival], percent) - quantile(direct[r.Number].Latencies[latencyArrival], percent)
		})
		s.find(fmt.Sprintf("added to arrival p%g at %s", percent, load), added, "ms", report.Lower)
	}
}

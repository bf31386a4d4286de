package scenario

import (
	"context"
	"fmt"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// RetryStorm has a receiver fail the first attempts of some deliveries. It measures the extra load
// on that receiver and the effect on healthy traffic.
type RetryStorm struct {
	bench.Options
	Healthy     float64 `name:"healthy-rate" placeholder:"N" full:"1000" quick:"300" range:"1.." help:"Sends per second to the healthy receiver."`
	Storm       float64 `name:"storm-rate" placeholder:"N" full:"2000" quick:"500" range:"1.." help:"Sends per second to the failing receiver."`
	Share       float64 `name:"share" default:"0.5" range:"0..1" help:"Fraction of those sends whose first attempts fail."`
	Fails       int     `name:"fails" default:"3" range:"1..200" help:"Failed attempts of each such send."`
	Delivery    string  `name:"delivery" placeholder:"JSON" full:"{\"max_attempts\":10}" quick:"{\"max_attempts\":10,\"base_delay_ms\":100}" help:"Delivery policy of the sends to the failing receiver."`
	Connections int     `name:"connections" default:"64" range:"1..10000" help:"Connections of each generator."`
	Seed        uint64  `name:"seed" default:"1" help:"Seed that selects the failing sends."`
}

// Name implements bench.Scenario.
func (r *RetryStorm) Name() string { return "retry-storm" }

// Complete implements bench.Scenario.
func (r *RetryStorm) Complete() error {
	return engineOnly(&r.Options)
}

// loads returns the labels of the scenario's rounds.
func (r *RetryStorm) loads() (alone, beside, storm report.Load) {
	alone = report.Load{Axis: "healthy", Value: r.Healthy, Unit: "/s", Variant: "alone"}
	beside = report.Load{Axis: "healthy", Value: r.Healthy, Unit: "/s", Variant: "beside the storm"}
	storm = report.Load{Axis: "storm", Value: r.Storm, Unit: "/s"}
	return alone, beside, storm
}

// Execute implements bench.Scenario.
func (r *RetryStorm) Execute(ctx context.Context, s *bench.Session) error {
	s.AddSetting("healthy", fmt.Sprintf("%g sends/s", r.Healthy))
	s.AddSetting("storm", fmt.Sprintf("%g sends/s, of which %g fail %d times with 503", r.Storm, r.Share, r.Fails))
	s.AddSetting("policy of the storm", r.Delivery)
	s.DisableBreakers()
	alone, beside, storm := r.loads()
	healthy := flow{generator: openLoop(r.Healthy, r.Connections)}
	failing := flow{
		at: storm, account: 1, receiver: target.Options{Seed: r.Seed},
		behaviour: fmt.Sprintf("fail-first=%d:503:%g", r.Fails, r.Share),
		generator: openLoop(r.Storm, r.Connections),
	}
	failing.generator.Delivery = r.Delivery
	var attempts, peaks []float64
	for number := 1; number <= r.Rounds; number++ {
		healthy.at = alone
		if _, err := measureFlows(ctx, s, number, []flow{healthy}, nil); err != nil {
			return err
		}
		healthy.at = beside
		both, err := measureFlows(ctx, s, number, []flow{healthy, failing}, nil)
		if err != nil {
			return err
		}
		c := both[1].Arrivals
		attempts = append(attempts, float64(c.Attempts)/float64(max(c.Arrived, 1)))
		peaks = append(peaks, c.Timeline.Peak(0, c.At, target.StepsPerSecond)/r.Storm)
	}
	addSlowdown(s, "healthy arrival p99, beside the storm against alone", beside, alone, percentile(bench.LatencyArrival, 99))
	addSlowdown(s, "healthy answer p99, beside the storm against alone", beside, alone, percentile(bench.LatencyResponse, 99))
	s.AddFinding("attempts per delivery of the storm", bench.Median(attempts), "", report.Neither)
	s.AddFinding("peak rate to the failing receiver (1 s), against its sends", bench.Median(peaks), "×", report.Lower)
	return nil
}

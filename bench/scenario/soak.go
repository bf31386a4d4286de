package scenario

import (
	"context"
	"fmt"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/wake"
)

// Soak runs a mixed load for a long time and reports the growth of memory, CPU and descriptors.
type Soak struct {
	bench.Options
	Rate        float64    `name:"rate" placeholder:"N" full:"1000" quick:"300" range:"1.." help:"Sends per second."`
	Hosts       int        `name:"hosts" default:"100" range:"1.." help:"Destinations, each with a mix of behaviours."`
	Accounts    int        `name:"accounts" default:"10" range:"1.." help:"Accounts that take turns sending."`
	Connections int        `name:"connections" default:"64" range:"1..10000" help:"Connections of the generator."`
	Seed        uint64     `name:"seed" default:"1" help:"Seed for random arrivals and failures."`
	Payload     load.Sizes `kong:"-" default:"lognormal:300,p99=16KiB"`
}

// Name implements bench.Scenario.
func (k *Soak) Name() string { return "soak" }

// Complete implements bench.Scenario.
func (k *Soak) Complete() error {
	bench.SetDefault(&k.Duration, bench.Sized(&k.Options, 15*time.Second, time.Hour))
	bench.SetDefault(&k.Rounds, 1)
	return engineOnly(&k.Options)
}

// soakMix are the behaviours of a soak's targets, each with its weight.
var soakMix = []struct {
	behaviour string
	weight    int
}{
	{"", 14},
	{"delay=exp:50ms", 3},
	{"fail=0.2:503", 1},
	{"fail=0.2:reset", 1},
	{"drip=10:5ms", 1},
}

// Execute implements bench.Scenario.
func (k *Soak) Execute(ctx context.Context, s *bench.Session) error {
	s.AddSetting("load", fmt.Sprintf("%g sends/s, Poisson, of %d accounts to %d hosts", k.Rate, k.Accounts, k.Hosts))
	s.AddSetting("payload", k.Payload)
	s.AddSetting("targets", "of 20: 14 healthy, 3 slow (exponential, 50 ms), 1 failing a fifth with 503, 1 resetting a fifth, 1 dripping its answers")
	s.AddSetting("measured", k.Duration)
	f := flow{
		at: report.Load{Axis: "rate", Value: k.Rate, Unit: "/s"}, receiver: target.Options{Hosts: k.Hosts, Seed: k.Seed},
		accounts: k.Accounts, generator: openLoop(k.Rate, k.Connections), targets: mixTargets,
	}
	f.generator.Payload, f.generator.Poisson, f.generator.Seed = k.Payload, true, k.Seed
	f.generator.Delivery = `{"max_attempts":25,"max_delay_ms":5000}`
	var descriptors series
	for number := 1; number <= k.Rounds; number++ {
		all, err := measureFlows(ctx, s, number, []flow{f}, func(ctx context.Context, all []*runningFlow) (err error) {
			descriptors, err = countDescriptors(ctx, all[0].Testbed.System.PID, *k.Warmup+k.Duration)
			return err
		})
		if len(all) > 0 && all[0].round.Values != nil {
			k.trends(s, all[0], descriptors)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// mixTargets combines every host with every behaviour in proportion to its weight. Both rotate, so
// that any range of the result has the full mix.
func mixTargets(hosts []string) (targets []string) {
	var behaviours []string
	for _, b := range soakMix {
		for range b.weight {
			behaviours = append(behaviours, b.behaviour)
		}
	}
	for turn := range behaviours {
		for i, h := range hosts {
			targets = append(targets, target.WithBehaviour(h, behaviours[(turn+i)%len(behaviours)]))
		}
	}
	return targets
}

// trends reports growth per hour, ignoring the first quarter, in which caches fill.
func (k *Soak) trends(s *bench.Session, f *runningFlow, descriptors series) {
	if took := f.Generated.MeasuredTime; took < 10*time.Minute {
		s.AddNote("Caches are still filling after %s, so the growth per hour is overstated. Use a --duration of 10m or more.", took.Round(time.Second))
	}
	for _, of := range []struct {
		name, metric, unit string
	}{
		{"RSS", report.RSS, "B"},
		{"Go heap", report.HeapBytes, "B"},
		{"CPU per delivery", report.CPU, "µs"},
	} {
		v := seriesOf(f.Timeline, of.metric)
		s.AddFinding(of.name+", growth an hour", v.slope()*3600, of.unit, report.Lower)
		s.AddFinding(of.name+" at the end", v.last(), of.unit, report.Lower)
	}
	s.AddFinding("file descriptors, growth an hour", descriptors.slope()*3600, "", report.Lower)
	s.AddFinding("file descriptors at most", descriptors.max(), "", report.Lower)
}

// A series is a sequence of values over time.
type series struct{ seconds, values []float64 }

// seriesOf returns the values of a metric in a timeline.
func seriesOf(timeline []report.Sample, metric string) (v series) {
	for _, sample := range timeline {
		if n, ok := sample.Values[metric]; ok {
			v.add(time.Duration(sample.AtMS)*time.Millisecond, n)
		}
	}
	return v
}

func (v *series) add(at time.Duration, value float64) {
	v.seconds, v.values = append(v.seconds, at.Seconds()), append(v.values, value)
}

// slope returns the least-squares growth per second, ignoring the first quarter of the points.
func (v *series) slope() float64 {
	first := len(v.values) / 4
	x, y := v.seconds[first:], v.values[first:]
	n := float64(len(x))
	var sx, sy float64
	for i := range x {
		sx, sy = sx+x[i], sy+y[i]
	}
	var above, below float64
	for i := range x {
		dx := x[i] - sx/n
		above, below = above+dx*(y[i]-sy/n), below+dx*dx
	}
	if below == 0 {
		return 0
	}
	return above / below
}

func (v *series) last() float64 {
	if len(v.values) == 0 {
		return 0
	}
	return v.values[len(v.values)-1]
}

func (v *series) max() (high float64) {
	for _, n := range v.values {
		high = max(high, n)
	}
	return high
}

// countDescriptors samples the number of open file descriptors of a process for length.
func countDescriptors(ctx context.Context, pid int, length time.Duration) (v series, err error) {
	began, every := clock.Now(), max(length/bench.MaxSamples, 250*time.Millisecond)
	for {
		at := clock.Now().Sub(began)
		open, err := system.OpenDescriptors(pid)
		if err != nil {
			return v, err
		}
		v.add(at, float64(open))
		if at >= length {
			return v, nil
		}
		if err := wake.After(ctx, every); err != nil {
			return v, err
		}
	}
}

package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// BlackHoles measures how hosts that never respond (black holes) affect a healthy host. It measures
// that host alone, with the black holes, and with the same number of responding hosts. The last run
// is the control: it shows the cost of the extra load alone.
type BlackHoles struct {
	bench.Options
	Healthy     float64 `name:"healthy-rate" placeholder:"N" full:"500" quick:"150" range:"1.." help:"Sends per second to the healthy host."`
	Times       float64 `name:"times" default:"10" help:"Rate to the black holes, as a multiple of --healthy-rate."`
	Delivery    string  `name:"delivery" placeholder:"JSON" quick:"{\"timeout_ms\":3000}" help:"Delivery policy of the sends to the black holes."`
	Holes       int     `name:"holes" default:"999" range:"1..1048576" help:"Hosts that never respond."`
	Restart     bool    `name:"restart" help:"Also kill and restart the server while the black holes have a backlog, and measure the healthy host again."`
	Connections int     `name:"connections" default:"64" range:"1..10000" help:"Connections of each generator."`
}

// Name implements bench.Scenario.
func (b *BlackHoles) Name() string { return "black-holes" }

// Complete implements bench.Scenario.
func (b *BlackHoles) Complete() error {
	bench.SetDefault(&b.Duration, bench.Sized(&b.Options, 6*time.Second, 40*time.Second))
	bench.SetDefault(&b.Rounds, bench.Sized(&b.Options, 1, 3))
	return errors.Join(atLeast("--healthy-rate × --times", b.Healthy*b.Times, 1), engineOnly(&b.Options))
}

func (b *BlackHoles) loads() (alone, beside, holes report.Load) {
	alone = report.Load{Axis: "healthy", Value: b.Healthy, Unit: "/s", Variant: "alone"}
	beside = report.Load{Axis: "healthy", Value: b.Healthy, Unit: "/s", Variant: "beside black holes"}
	holes = report.Load{Axis: "black holes", Value: b.Healthy * b.Times, Unit: "/s"}
	return alone, beside, holes
}

// Execute implements bench.Scenario.
func (b *BlackHoles) Execute(ctx context.Context, s *bench.Session) error {
	s.AddSetting("healthy", fmt.Sprintf("%g sends/s to 1 host", b.Healthy))
	s.AddSetting("black holes", fmt.Sprintf("%g sends/s to %d hosts that never answer", b.Healthy*b.Times, b.Holes))
	s.AddSetting("policy of what goes to them", cmp.Or(b.Delivery, "the default"))
	s.AddNote("After the load, the black holes start to respond so that every send can be accounted for. A healthy send that was blocked until then counts with its full latency.")
	alone, beside, holes := b.loads()
	healthy := flow{generator: openLoop(b.Healthy, b.Connections)}
	hole := flow{
		at: holes, receiver: target.Options{Hosts: b.Holes},
		behaviour: "fail=1:hole", generator: openLoop(b.Healthy*b.Times, b.Connections),
	}
	hole.generator.Delivery = b.Delivery
	var restarted *report.Round
	number := 0
	hole.after = func(f *runningFlow) error {
		if b.Restart {
			r, err := b.restarted(ctx, s, f, number)
			if err != nil {
				return err
			}
			restarted = r
		}
		_, err := f.switchTo(0, "delay=1ms")
		return err
	}
	busy := hole
	busy.at, busy.behaviour, busy.after = report.Load{Axis: "responding hosts", Value: hole.at.Value, Unit: "/s"}, "", nil
	var held, inTime []float64
	for number = 1; number <= b.Rounds; number++ {
		healthy.at = alone
		if _, err := measureFlows(ctx, s, number, []flow{healthy}, nil); err != nil {
			return err
		}
		healthy.at = beside
		both, err := measureFlows(ctx, s, number, []flow{healthy, hole}, nil)
		if restarted != nil {
			s.Report.Rounds, restarted = append(s.Report.Rounds, *restarted), nil
		}
		if err != nil {
			return err
		}
		healthy.at = b.besideResponding()
		if _, err := measureFlows(ctx, s, number, []flow{healthy, busy}, nil); err != nil {
			return err
		}
		held = append(held, maxOf(both[1].Timeline, report.Open))
		inTime = append(inTime, float64(both[0].Loaded.Counts.Arrived)/float64(max(both[0].Generated.Accepted, 1)))
	}
	if b.Restart {
		addSlowdown(s, "healthy arrival p99, after a restart with full holes against alone", b.afterRestart(), alone, percentile(bench.LatencyArrival, 99))
	}
	addSlowdown(s, "healthy arrival p99, beside black holes against alone", beside, alone, percentile(bench.LatencyArrival, 99))
	addSlowdown(s, "healthy arrival p99, beside black holes against beside responding hosts", beside, b.besideResponding(), percentile(bench.LatencyArrival, 99))
	addSlowdown(s, "healthy arrival p50, beside black holes against alone", beside, alone, percentile(bench.LatencyArrival, 50))
	addSlowdown(s, "healthy answer p99, beside black holes against alone", beside, alone, percentile(bench.LatencyResponse, 99))
	s.AddFinding("share of the healthy that had arrived at the end of the load", bench.Median(inTime), "", report.Higher)
	s.AddFinding("most connections held by black holes", bench.Median(held), "", report.Neither)
	return nil
}

// besideResponding labels the control rounds, in which all hosts respond.
func (b *BlackHoles) besideResponding() report.Load {
	return report.Load{Axis: "healthy", Value: b.Healthy, Unit: "/s", Variant: "beside responding hosts"}
}

// afterRestart labels the rounds after a restart.
func (b *BlackHoles) afterRestart() report.Load {
	return report.Load{Axis: "healthy", Value: b.Healthy, Unit: "/s", Variant: "after a restart"}
}

// restarted kills and restarts the engine, then measures a healthy host beside the backlog. That
// flow needs a new run number, because its sequence numbers start at 0 again.
func (b *BlackHoles) restarted(ctx context.Context, s *bench.Session, f *runningFlow, number int) (_ *report.Round, err error) {
	if _, _, err := f.Testbed.Restart(ctx, true); err != nil {
		return nil, err
	}
	own, err := f.Testbed.WithReceiver(ctx, target.Options{Run: f.Testbed.Run + 2})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, own.Receiver.Close()) }()
	lane := prepareFlow(s, flow{at: b.afterRestart(), generator: openLoop(b.Healthy, b.Connections)}, own)
	if err := lane.RunLoad(ctx, func(report.Sample) {}); err != nil {
		return nil, err
	}
	if lane.round, err = lane.Finish(ctx, number); err != nil {
		return nil, err
	}
	dropCosts(lane.round)
	s.Progress.Round(lane.round)
	return &lane.round, nil
}

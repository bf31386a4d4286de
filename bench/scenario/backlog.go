package scenario

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/wake"
)

// Backlog queues millions of deliveries for dead and slow hosts, restarts the engine and brings the
// dead hosts back. During the drain it kills the engine, restarts it, makes the slow hosts fast and
// expects every delivery to arrive.
type Backlog struct {
	bench.Options
	Count    int           `name:"count" placeholder:"N" full:"10000000" quick:"50000" range:"1..67108864" help:"Pending deliveries."`
	Lanes    int           `name:"destinations" placeholder:"N" full:"100000" quick:"2000" range:"2..1048576" help:"Destinations; half are down and half are slow."`
	Slow     string        `name:"slow" default:"delay=exp:5s" help:"Behaviour of the slow destinations."`
	Delivery string        `name:"delivery" placeholder:"JSON" full:"{\"max_attempts\":25,\"base_delay_ms\":60000,\"max_delay_ms\":120000}" quick:"{\"max_attempts\":25,\"base_delay_ms\":2000,\"max_delay_ms\":4000,\"timeout_ms\":2000}" help:"Delivery policy of the sends."`
	Drain    time.Duration `name:"drain" placeholder:"DURATION" full:"60s" quick:"3s" help:"Time between bringing the destinations back and killing the server."`
	Finish   time.Duration `name:"finish" placeholder:"DURATION" full:"15m" quick:"60s" help:"Time limit for the remaining deliveries after the kill."`
}

// Name implements bench.Scenario.
func (b *Backlog) Name() string { return "backlog" }

// Complete implements bench.Scenario.
func (b *Backlog) Complete() error {
	bench.SetDefault(&b.Rounds, 1)
	return errors.Join(target.CheckBehaviour("--slow", b.Slow), engineOnly(&b.Options))
}

// Execute implements bench.Scenario.
func (b *Backlog) Execute(ctx context.Context, s *bench.Session) error {
	s.AddSetting("deliveries", b.Count)
	s.AddSetting("destinations", fmt.Sprintf("%d, half of them to hosts that refuse, half to slow ones (%s)", b.Lanes, b.Slow))
	s.AddSetting("policy", b.Delivery)
	s.AddNote("A slow host counts a delivery on arrival and responds later. If the attempt times out first, its retry is a duplicate.")
	s.Options.EngineFlags = append(s.Options.EngineFlags, shortDrain)
	for number := 1; number <= b.Rounds; number++ {
		if err := b.round(ctx, s, number); err != nil {
			return fmt.Errorf("round %d: %w", number, err)
		}
	}
	return nil
}

// The ports of the receiver.
const (
	deadPort = 0
	slowPort = 1
)

// shortDrain keeps a stop from waiting for slow hosts. Interrupted attempts are repeated.
const shortDrain = "--drain-timeout=1s"

// backlogTestbed describes an engine, and a receiver with half of the lanes on each port.
func backlogTestbed(lanes int) bench.TestbedOptions {
	return bench.TestbedOptions{System: report.Engine, Receiver: target.Options{Targets: 2, Hosts: lanes / 2}}
}

// fillBacklog closes deadPort and sends batches to all targets until count sends are accepted. slow
// is the behaviour of the targets on slowPort, and policy is the delivery policy of the sends.
func fillBacklog(ctx context.Context, s *bench.Session, st *bench.Testbed, count int, slow, policy string) (*load.Filler, error) {
	var targets []string
	for i, t := range st.Targets {
		if i >= len(st.Targets)/2 {
			t = target.WithBehaviour(t, slow)
		}
		targets = append(targets, t)
	}
	if err := st.Receiver.Call(child.Request{Do: child.DoSwitch, Port: deadPort, Behaviour: target.Down}, new(target.Counters)); err != nil {
		return nil, err
	}
	c, closeClient, err := st.System.Client()
	if err != nil {
		return nil, err
	}
	defer closeClient()
	f := load.NewFiller(c, count, load.MarkedLines(st.Run, policy, targets...))
	f.Eager = true
	f.OnBatch = func(accepted uint64) { s.Progress.Status("filling: %d of %d", accepted, count) }
	return f, f.Fill(ctx)
}

// A backlogRound is a round of Backlog in progress.
type backlogRound struct {
	*Backlog
	session *bench.Session
	testbed *bench.Testbed
	number  int
}

func (b *Backlog) round(ctx context.Context, s *bench.Session, number int) (err error) {
	st, err := bench.NewTestbed(ctx, s.Options, backlogTestbed(b.Lanes))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	p := &backlogRound{Backlog: b, session: s, testbed: st, number: number}
	for _, phase := range []func(context.Context) error{p.fill, p.restart, p.drain, p.kill} {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	return nil
}

// snapshot reads the arrivals after the pending deliveries. In the other order, a delivery that
// finishes between the two readings would be in neither, and look lost.
func (p *backlogRound) snapshot(ctx context.Context) (bench.Snapshot, error) {
	l, err := p.testbed.Snapshot(ctx, child.DoCounts)
	if err == nil {
		l.Counts, err = p.testbed.Counts()
	}
	return l, err
}

// add adds the round of a phase to the report.
func (p *backlogRound) add(phase string, l bench.Snapshot, values map[string]float64) {
	values[report.RSS] = float64(l.Usage.RSSBytes)
	values[report.PeakRSS] = float64(l.Usage.PeakRSSBytes)
	values[report.Arrived] = float64(l.Counts.Arrived)
	values[report.Duplicates] = float64(l.Counts.Duplicates)
	values[report.Open] = float64(l.Counts.Open)
	bench.CopyGauges(values, l.Metrics)
	r := report.Round{System: report.Engine, Load: report.Load{Axis: "phase", Variant: phase}, Number: p.number, Values: values}
	p.session.Report.Rounds = append(p.session.Report.Rounds, r)
	p.session.Progress.Line("%-8s %.0f pending, %.0f arrived, RSS %.0f MiB", phase, values[report.Pending], values[report.Arrived], values[report.RSS]/(1<<20))
}

// fill sends batches until all are accepted.
func (p *backlogRound) fill(ctx context.Context) error {
	f, err := fillBacklog(ctx, p.session, p.testbed, p.Count, p.Slow, p.Delivery)
	if err != nil {
		return err
	}
	full, err := p.snapshot(ctx)
	if err != nil {
		return err
	}
	p.add("full", full, map[string]float64{report.Accepted: float64(p.Count), report.AcceptedRate: bench.PerSecond(uint64(p.Count), f.Result().MeasuredTime)})
	p.session.AddFinding("accepted/s, of the first tenth", f.TenthRate(0), "", report.Higher)
	p.session.AddFinding("accepted/s, of the last tenth", f.TenthRate(9), "", report.Higher)
	p.session.AddFinding("peak RSS when full", float64(full.Usage.PeakRSSBytes), "B", report.Lower)
	return p.settled(ctx)
}

// settled records the RSS after a pause without sends.
func (p *backlogRound) settled(ctx context.Context) error {
	if err := wake.After(ctx, p.SettleWait); err != nil {
		return err
	}
	l, err := p.snapshot(ctx)
	if err == nil {
		p.session.AddFinding("RSS when full and settled", float64(l.Usage.RSSBytes), "B", report.Lower)
	}
	return err
}

// restart stops the engine gracefully and restarts it.
func (p *backlogRound) restart(ctx context.Context) error {
	stopping := clock.Now()
	ended, err := p.restartEngine(ctx, "restarted", false)
	if err == nil {
		p.session.AddFinding("stopped, after SIGTERM", bench.Millis(ended.Sub(stopping)), "ms", report.Lower)
	}
	return err
}

// restartEngine restarts the engine and waits for its first attempt. It returns when the old
// process exited.
func (p *backlogRound) restartEngine(ctx context.Context, phase string, kill bool) (ended clock.Moment, err error) {
	ended, ready, err := p.testbed.Restart(ctx, kill)
	if err != nil {
		return 0, err
	}
	first, ok, err := watchMetrics(ctx, p.testbed, ready, system.ReadyWait, func(p system.Metrics) bool {
		return p[seriesFailed]+p[seriesDelivered] > 0
	})
	if err != nil {
		return 0, err
	}
	if !ok {
		p.session.AddNote("%s: no attempt had finished %s after the engine was ready.", phase, first)
	}
	l, err := p.snapshot(ctx)
	if err != nil {
		return 0, err
	}
	p.add(phase, l, map[string]float64{report.Accepted: float64(p.Count)})
	p.session.AddFinding(phase+": ready, after the start", bench.Millis(ready.Sub(ended)), "ms", report.Lower)
	p.session.AddFinding(phase+": first attempt on record, after the start", bench.Millis(ready.Sub(ended)+first), "ms", report.Lower)
	p.session.AddFinding(phase+": RSS then", float64(l.Usage.RSSBytes), "B", report.Lower)
	return ended, nil
}

// drain brings the dead hosts back and measures the delivery rate.
func (p *backlogRound) drain(ctx context.Context) error {
	if err := p.testbed.Receiver.Call(child.Request{Do: child.DoSwitch, Port: deadPort}, new(target.Counters)); err != nil {
		return err
	}
	rate, err := p.watchDrain(ctx, "drain", p.Drain)
	p.session.AddFinding("delivered/s once the dead are back, the slow as slow", rate, "", report.Higher)
	return err
}

// kill kills and restarts the engine, then makes the slow hosts fast and waits for all deliveries.
func (p *backlogRound) kill(ctx context.Context) error {
	if _, err := p.restartEngine(ctx, "killed", true); err != nil {
		return err
	}
	if err := p.testbed.Receiver.Call(child.Request{Do: child.DoSwitch, Port: slowPort, Behaviour: "delay=1ms"}, new(target.Counters)); err != nil {
		return err
	}
	rate, err := p.watchDrain(ctx, "drained", p.Finish)
	if err != nil {
		return err
	}
	p.session.AddFinding("delivered/s with all hosts back", rate, "", report.Higher)
	// A send is lost only if it has not arrived and is not pending.
	values := p.session.Report.Rounds[len(p.session.Report.Rounds)-1].Values
	left := float64(p.Count) - values[report.Arrived]
	values[report.Lost] = max(0, left-values[report.Pending])
	if left > 0 {
		p.session.AddNote("%.0f deliveries had not arrived %s after the engine was killed; %.0f were pending.", left, p.Finish, values[report.Pending])
	}
	p.session.AddFinding("lost by kill -9", values[report.Lost], "", report.Lower)
	p.session.AddFinding("arrived twice", values[report.Duplicates], "", report.Lower)
	return nil
}

// watchDrain waits up to limit for all deliveries, and returns their rate.
func (p *backlogRound) watchDrain(ctx context.Context, phase string, limit time.Duration) (rate float64, err error) {
	before, err := p.snapshot(ctx)
	if err != nil {
		return 0, err
	}
	sampling := bench.StartSampler(ctx, p.testbed, limit, func() load.Progress { return load.Progress{} }, p.progress)
	err = poll(ctx, func() (bool, error) {
		c, err := p.testbed.Counts()
		return c.Arrived >= uint64(p.Count) || c.At.Sub(before.Counts.At) > limit, err
	})
	timeline := sampling.Finish()
	if err != nil {
		return 0, err
	}
	l, err := p.snapshot(ctx)
	if err != nil {
		return 0, err
	}
	rate = bench.PerSecond(l.Counts.Arrived-before.Counts.Arrived, l.Counts.At.Sub(before.Counts.At))
	p.add(phase, l, map[string]float64{report.Accepted: float64(p.Count), report.DeliveredRate: rate})
	rounds := p.session.Report.Rounds
	rounds[len(rounds)-1].Timeline = timeline
	p.session.AddFinding(phase+": peak RSS", float64(l.Usage.PeakRSSBytes), "B", report.Lower)
	return rate, nil
}

// progress shows a sample in the status line.
func (p *backlogRound) progress(s report.Sample) {
	p.session.Progress.Status("draining: %.0f pending, %.0f delivered/s, RSS %.0f MiB",
		s.Values[report.Pending], s.Values[report.DeliveredRate], s.Values[report.RSS]/(1<<20))
}

// seriesDelivered counts successful attempts.
const seriesDelivered = `harepost_attempts_total{outcome="delivered"}`

package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/client"
)

// Backlog queues millions of deliveries for dead and slow hosts, restarts the engine and brings the
// dead hosts back. During the drain it kills the engine, restarts it, makes the slow hosts fast and
// expects every delivery to arrive.
type Backlog struct {
	Options
	Count    int           `name:"count" placeholder:"N" full:"10000000" quick:"50000" range:"1..67108864" help:"Pending deliveries."`
	Lanes    int           `name:"lanes" placeholder:"N" full:"100000" quick:"2000" range:"2..1048576" help:"Destinations; half are down and half are slow."`
	Slow     string        `name:"slow" default:"delay=exp:5s" help:"Behaviour of the slow destinations."`
	Delivery string        `name:"delivery" placeholder:"JSON" full:"{\"max_attempts\":25,\"base_delay_ms\":60000,\"max_delay_ms\":120000}" quick:"{\"max_attempts\":25,\"base_delay_ms\":2000,\"max_delay_ms\":4000,\"timeout_ms\":2000}" help:"Delivery policy of the sends."`
	Drain    time.Duration `name:"drain" placeholder:"DURATION" full:"60s" quick:"3s" help:"Time between bringing the destinations back and killing the server."`
	Finish   time.Duration `name:"finish" placeholder:"DURATION" full:"15m" quick:"60s" help:"Time limit for the remaining deliveries after the kill."`
}

// name implements bench.Scenario.
func (b *Backlog) name() string { return "backlog" }

// complete implements bench.Scenario.
func (b *Backlog) complete() error {
	setDefault(&b.Rounds, 1)
	return errors.Join(checkBehaviour("--slow", b.Slow), engineOnly(&b.Options))
}

// play implements bench.Scenario.
func (b *Backlog) play(ctx context.Context, s *session) error {
	s.set("deliveries", b.Count)
	s.set("lanes", fmt.Sprintf("%d, half of them to hosts that refuse, half to slow ones (%s)", b.Lanes, b.Slow))
	s.set("policy", b.Delivery)
	s.note("A slow host counts a delivery on arrival and responds later. If the attempt times out first, its retry is a duplicate.")
	// Do not wait for slow hosts at a stop: interrupted attempts are repeated.
	s.options.EngineFlags = append(s.options.EngineFlags, "--drain-timeout=1s")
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

// A pile is a round of Backlog in progress.
type pile struct {
	*Backlog
	session *session
	stage   *stage
	number  int
	client  *client.Client
	targets []string
}

func (b *Backlog) round(ctx context.Context, s *session, number int) (err error) {
	st, err := newStage(ctx, s.options, stageOptions{system: report.Engine, receiver: ReceiverOptions{Targets: 2, Hosts: b.Lanes / 2}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.close()) }()
	c, closeClient, err := st.system.client()
	if err != nil {
		return err
	}
	defer closeClient()
	p := &pile{Backlog: b, session: s, stage: st, number: number, client: c}
	for i, t := range st.targets {
		if i >= b.Lanes/2 {
			t = withBehaviour(t, b.Slow)
		}
		p.targets = append(p.targets, t)
	}
	if err := st.receiver.ask(request{Do: doSwitch, Port: deadPort, Behaviour: Down}, new(ReceiverCounts)); err != nil {
		return err
	}
	for _, phase := range []func(context.Context) error{p.fill, p.restart, p.drain, p.kill} {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	return nil
}

// add adds the round of a phase to the report.
func (p *pile) add(phase string, l look, values map[string]float64) {
	values[report.RSS] = float64(l.usage.RSSBytes)
	values[report.PeakRSS] = float64(l.usage.PeakRSSBytes)
	values[report.Arrived] = float64(l.counts.Arrived)
	values[report.Duplicates] = float64(l.counts.Duplicates)
	values[report.Open] = float64(l.counts.Open)
	fillFromPage(values, l.page)
	r := report.Round{System: report.Engine, Load: report.Load{Axis: "phase", Variant: phase}, Number: p.number, Values: values}
	p.session.report.Rounds = append(p.session.report.Rounds, r)
	p.session.progress.line("%-8s %.0f pending, %.0f arrived, RSS %.0f MiB", phase, values[report.Pending], values[report.Arrived], values[report.RSS]/(1<<20))
}

// fill sends batches until all are accepted.
func (p *pile) fill(ctx context.Context) error {
	f := newFiller(p.client, p.Count, markedLines(p.stage.run, p.Delivery, p.targets...))
	f.eager = true
	f.onBatch = func(accepted uint64) { p.session.progress.passing("filling: %d of %d", accepted, p.Count) }
	if err := f.fill(ctx); err != nil {
		return err
	}
	full, err := p.stage.look(ctx, doCounts)
	if err != nil {
		return err
	}
	p.add("full", full, map[string]float64{report.Accepted: float64(p.Count), report.AcceptedRate: perSecond(uint64(p.Count), f.generated().MeasuredTime)})
	p.session.find("accepted/s, of the first tenth", f.tenthRate(0), "", report.Higher)
	p.session.find("accepted/s, of the last tenth", f.tenthRate(9), "", report.Higher)
	p.session.find("peak RSS when full", float64(full.usage.PeakRSSBytes), "B", report.Lower)
	return p.settled(ctx)
}

// settled records the RSS after a pause without sends.
func (p *pile) settled(ctx context.Context) error {
	if err := pause(ctx, p.SettleWait); err != nil {
		return err
	}
	l, err := p.stage.look(ctx, doCounts)
	if err == nil {
		p.session.find("RSS when full and settled", float64(l.usage.RSSBytes), "B", report.Lower)
	}
	return err
}

// restart stops the engine gracefully and restarts it.
func (p *pile) restart(ctx context.Context) error {
	stopping := now()
	ended, err := p.again(ctx, "restarted", false)
	if err == nil {
		p.session.find("stopped, after SIGTERM", millis(ended.sub(stopping)), "ms", report.Lower)
	}
	return err
}

// again restarts the engine and waits for its first attempt. It returns when the old process
// exited.
func (p *pile) again(ctx context.Context, phase string, kill bool) (ended moment, err error) {
	ended, ready, err := p.stage.restart(ctx, kill)
	if err != nil {
		return 0, err
	}
	first, ok, err := watchMetrics(ctx, p.stage, ready, readyWait, func(p page) bool {
		return p[seriesFailed]+p[seriesDelivered] > 0
	})
	if err != nil {
		return 0, err
	}
	if !ok {
		p.session.note("%s: no attempt had finished %s after the engine was ready.", phase, first)
	}
	l, err := p.stage.look(ctx, doCounts)
	if err != nil {
		return 0, err
	}
	p.add(phase, l, map[string]float64{report.Accepted: float64(p.Count)})
	p.session.find(phase+": ready, after the start", millis(ready.sub(ended)), "ms", report.Lower)
	p.session.find(phase+": first attempt on record, after the start", millis(ready.sub(ended)+first), "ms", report.Lower)
	p.session.find(phase+": RSS then", float64(l.usage.RSSBytes), "B", report.Lower)
	return ended, nil
}

// drain brings the dead hosts back and measures the delivery rate.
func (p *pile) drain(ctx context.Context) error {
	if err := p.stage.receiver.ask(request{Do: doSwitch, Port: deadPort}, new(ReceiverCounts)); err != nil {
		return err
	}
	rate, err := p.watchDrain(ctx, "drain", p.Drain)
	p.session.find("delivered/s once the dead are back, the slow as slow", rate, "", report.Higher)
	return err
}

// kill kills and restarts the engine, then makes the slow hosts fast and waits for all deliveries.
func (p *pile) kill(ctx context.Context) error {
	if _, err := p.again(ctx, "killed", true); err != nil {
		return err
	}
	if err := p.stage.receiver.ask(request{Do: doSwitch, Port: slowPort, Behaviour: "delay=1ms"}, new(ReceiverCounts)); err != nil {
		return err
	}
	rate, err := p.watchDrain(ctx, "drained", p.Finish)
	if err != nil {
		return err
	}
	p.session.find("delivered/s with all hosts back", rate, "", report.Higher)
	// A send is lost only if it has not arrived and is not pending.
	values := p.session.report.Rounds[len(p.session.report.Rounds)-1].Values
	left := float64(p.Count) - values[report.Arrived]
	values[report.Lost] = max(0, left-values[report.Pending])
	if left > 0 {
		p.session.note("%.0f deliveries had not arrived %s after the engine was killed; %.0f were pending.", left, p.Finish, values[report.Pending])
	}
	p.session.find("lost by kill -9", values[report.Lost], "", report.Lower)
	p.session.find("arrived twice", values[report.Duplicates], "", report.Lower)
	return nil
}

// watchDrain waits up to limit for all deliveries, and returns their rate.
func (p *pile) watchDrain(ctx context.Context, phase string, limit time.Duration) (rate float64, err error) {
	before, err := p.stage.look(ctx, doCounts)
	if err != nil {
		return 0, err
	}
	sampling := startSampler(ctx, p.stage, limit, func() Generating { return Generating{} }, p.progress)
	err = poll(ctx, func() (bool, error) {
		c, err := p.stage.counts()
		return c.Arrived >= uint64(p.Count) || c.At.sub(before.counts.At) > limit, err
	})
	timeline := sampling.finish()
	if err != nil {
		return 0, err
	}
	l, err := p.stage.look(ctx, doCounts)
	if err != nil {
		return 0, err
	}
	rate = perSecond(l.counts.Arrived-before.counts.Arrived, l.counts.At.sub(before.counts.At))
	p.add(phase, l, map[string]float64{report.Accepted: float64(p.Count), report.DeliveredRate: rate})
	rounds := p.session.report.Rounds
	rounds[len(rounds)-1].Timeline = timeline
	p.session.find(phase+": peak RSS", float64(l.usage.PeakRSSBytes), "B", report.Lower)
	return rate, nil
}

// progress shows a sample in the status line.
func (p *pile) progress(s report.Sample) {
	p.session.progress.passing("draining: %.0f pending, %.0f delivered/s, RSS %.0f MiB",
		s.Values[report.Pending], s.Values[report.DeliveredRate], s.Values[report.RSS]/(1<<20))
}

// seriesDelivered counts successful attempts.
const seriesDelivered = `harepost_attempts_total{outcome="delivered"}`

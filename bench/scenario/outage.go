package scenario

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/wake"
)

// Outage takes a receiver down under load and brings it back with limited capacity. A second host
// has a constant load throughout.
type Outage struct {
	bench.Options
	Rate        float64       `name:"rate" placeholder:"N" full:"2000" quick:"300" range:"1.." help:"Sends per second until the outage ends."`
	Before      time.Duration `name:"before" placeholder:"DURATION" full:"10s" quick:"2s" range:"100ms.." help:"Length of the load before the outage."`
	Away        time.Duration `name:"away" placeholder:"DURATION" full:"60s" quick:"3s" range:"100ms.." help:"Length of the outage."`
	Capacity    float64       `name:"capacity" placeholder:"N" range:"1.." help:"Attempts per second that the receiver accepts after the outage. Default: a quarter of --rate."`
	Excess      string        `name:"excess" default:"503" help:"Response to attempts above --capacity: a status from 400 to 599, or slow to delay them."`
	After       time.Duration `name:"after" placeholder:"DURATION" range:"100ms.." help:"How long the other host's load continues after the outage. Default: 1.5 times the drain time at --capacity; with --back, the same as --away."`
	Back        string        `name:"back" placeholder:"BEHAVIOUR" help:"Behaviour after the outage, instead of --capacity and --excess: fail=0.125:503 fails an eighth of the attempts, delay=100ms delays them."`
	KeepSending bool          `name:"keep-sending" help:"Keep sending to the receiver after the outage, for the time of --after."`
	Beside      float64       `name:"beside-rate" placeholder:"N" full:"200" quick:"50" range:"1.." help:"Sends per second to another host throughout."`
	How         string        `name:"how" default:"down" help:"Behaviour during the outage: down (refuses connections), fail=1:503, fail=1:hole (never responds), fail=1:reset, delay=5s, …"`
	Delivery    string        `name:"delivery" placeholder:"JSON" full:"{\"max_attempts\":25,\"max_delay_ms\":10000}" quick:"{\"max_attempts\":25,\"base_delay_ms\":200,\"max_delay_ms\":1000,\"timeout_ms\":1000}" help:"Delivery policy of the sends."`
	Connections int           `name:"connections" default:"64" range:"1..10000" help:"Connections of each generator."`
}

// Name implements bench.Scenario.
func (o *Outage) Name() string { return "outage" }

// Complete implements bench.Scenario.
func (o *Outage) Complete() error {
	if o.Duration != 0 {
		return errors.New("bench: an outage has no --duration: use --before, --away and --after")
	}
	bench.SetDefault(&o.Capacity, o.Rate/4)
	if o.Back != "" {
		bench.SetDefault(&o.After, o.Away)
	}
	bench.SetDefault(&o.After, time.Duration(1.5*o.Rate/max(o.Capacity, 0.1)*float64(o.Away)))
	bench.SetDefault(&o.Rounds, 1)
	o.Duration = o.Before + o.Away + o.After
	if err := target.CheckBehaviour("--how", o.How); err != nil && o.How != target.Down {
		return err
	}
	return errors.Join(target.CheckBehaviour("--back, --capacity or --excess", o.back()), engineOnly(&o.Options))
}

// back returns the receiver's behaviour after the outage.
func (o *Outage) back() string {
	if o.Back != "" {
		return o.Back
	}
	return fmt.Sprintf("capacity=%g:%s", o.Capacity, o.Excess)
}

// outageRound holds the results of one round.
type outageRound struct {
	noticed, drained time.Duration // since the start and since the end of the outage
	drainedAtAll     bool
	backlog          float64         // pending at the end of the outage
	spent            float64         // attempts during the outage
	back             clock.Moment    // end of the outage
	then             target.Counters // the receiver's counters at that time
	beside           [3]float64      // the other host's arrival p99: before, during the outage, during the drain
	maxAttempts      int             // highest attempt count of any delivery
	timeline         []report.Sample
	outageEnd
}

// Execute implements bench.Scenario.
func (o *Outage) Execute(ctx context.Context, s *bench.Session) error {
	until := "until it is back"
	if o.KeepSending {
		until = "also once it is back"
	}
	s.AddSetting("load", fmt.Sprintf("%g sends/s to 1 host %s, %g/s to another all the time", o.Rate, until, o.Beside))
	s.AddSetting("away", fmt.Sprintf("after %s, for %s; %s", o.Before, o.Away, o.How))
	if o.Back != "" {
		s.AddSetting("back", o.Back)
	} else {
		s.AddSetting("back", fmt.Sprintf("%g attempts/s are taken; what is more: %s", o.Capacity, o.Excess))
	}
	s.AddSetting("policy", o.Delivery)
	f := flow{
		at: report.Load{Axis: "rate", Value: o.Rate, Unit: "/s"}, generator: openLoop(o.Rate, o.Connections),
		duration: o.Before + o.Away,
	}
	if o.KeepSending {
		f.duration += o.After
	}
	f.generator.Delivery = o.Delivery
	other := flow{at: report.Load{Axis: "beside", Value: o.Beside, Unit: "/s"}, generator: openLoop(o.Beside, o.Connections)}
	var all []outageRound
	for number := 1; number <= o.Rounds; number++ {
		var found outageRound
		flows, err := measureFlows(ctx, s, number, []flow{f, other}, func(ctx context.Context, all []*runningFlow) (err error) {
			found, err = o.control(ctx, all[0], all[1])
			return err
		})
		if err != nil {
			return err
		}
		if !found.drainedAtAll {
			s.AddNote("Round %d: the backlog had not drained %s after the receiver was back.", number, found.drained)
		}
		s.Report.Rounds[len(s.Report.Rounds)-2].Timeline = found.timeline
		found.outageEnd = o.end(found, flows[0].Arrivals)
		all = append(all, found)
	}
	o.addFindings(s, all)
	return nil
}

// addFindings adds the medians of the rounds as findings.
func (o *Outage) addFindings(s *bench.Session, all []outageRound) {
	find := func(name, unit string, better report.Direction, number func(outageRound) float64) {
		var numbers []float64
		for i := range all {
			numbers = append(numbers, number(all[i]))
		}
		s.AddFinding(name, bench.Median(numbers), unit, better)
	}
	find("first failed attempt, after it went", "ms", report.Lower, func(r outageRound) float64 { return bench.Millis(r.noticed) })
	find("attempts spent while it was away", "", report.Lower, func(r outageRound) float64 { return r.spent })
	find("backlog when it came back", "", report.Lower, func(r outageRound) float64 { return r.backlog })
	find("backlog drained, after it came back", "ms", report.Lower, func(r outageRound) float64 { return bench.Millis(r.drained) })
	find("the same, in backlog a second against the sends a second", "×", report.Higher, func(r outageRound) float64 {
		return r.backlog / max(r.drained.Seconds(), 0.001) / o.Rate
	})
	find("share of the attempts that it refused", "", report.Lower, func(r outageRound) float64 { return r.refused })
	if o.Back == "" {
		find("backlog drained at the capacity", "ms", report.Neither, func(r outageRound) float64 { return 1000 * r.backlog / o.Capacity })
		find("share of the attempts that were more than it takes", "", report.Lower, func(r outageRound) float64 { return r.above })
		find("longest stretch above 1.2 times the capacity", "ms", report.Lower, func(r outageRound) float64 { return bench.Millis(r.longest) })
		find("peak rate to it (1 s), against the capacity", "×", report.Lower, func(r outageRound) float64 { return r.peak })
	}
	find("most attempts of a delivery", "", report.Lower, func(r outageRound) float64 { return float64(r.maxAttempts) })
	for phase, name := range [...]string{"before", "while it was away", "while it drained"} {
		find("the other host's arrival p99, "+name, "ms", report.Lower, func(r outageRound) float64 { return r.beside[phase] })
	}
	for phase, name := range [...]string{"while it was away", "while it drained"} {
		find("the other host's arrival p99, "+name+" against before", "×", report.Lower, func(r outageRound) float64 {
			return r.beside[phase+1] / max(r.beside[0], 0.001)
		})
	}
}

// outageEnd describes the traffic that the receiver got after the outage.
type outageEnd struct {
	above, refused float64 // shares of attempts that exceeded the capacity, and that were refused
	longest        time.Duration
	peak           float64 // relative to the capacity
}

func (o *Outage) end(r outageRound, arrivals target.Report) (e outageEnd) {
	line := arrivals.Timeline
	if attempts := float64(arrivals.Attempts - r.then.Attempts); attempts > 0 {
		e.refused = float64(arrivals.Refused-r.then.Refused) / attempts
		e.above = line.Above(r.back, o.Capacity) / attempts
	}
	e.longest = line.LongestAbove(r.back, 1.2*o.Capacity)
	e.peak = line.Peak(r.back, arrivals.At, target.StepsPerSecond) / o.Capacity
	return e
}

// control takes the receiver down and brings it back while the flows run.
func (o *Outage) control(ctx context.Context, f, other *runningFlow) (found outageRound, err error) {
	if err := errors.Join(f.waitForTraffic(ctx), other.waitForTraffic(ctx)); err != nil {
		return found, err
	}
	if err := wake.After(ctx, *o.Warmup); err != nil {
		return found, err
	}
	sampling := bench.StartSampler(ctx, f.Testbed, o.Duration, func() load.Progress { return load.Progress{} }, other.addRecent)
	defer func() { found.timeline = sampling.Finish() }()
	if _, err := other.phase(); err != nil {
		return found, err
	}
	if err := wake.After(ctx, o.Before); err != nil {
		return found, err
	}
	if err := o.takeDown(ctx, f, other, &found); err != nil {
		return found, err
	}
	if err := o.bringBack(ctx, f, other, &found); err != nil {
		return found, err
	}
	found.maxAttempts, err = f.maxAttempts(ctx)
	return found, err
}

// takeDown takes the receiver down and waits for the length of the outage.
func (o *Outage) takeDown(ctx context.Context, f, other *runningFlow, found *outageRound) error {
	before, err := f.Testbed.System.Metrics(ctx)
	if err != nil {
		return err
	}
	if found.beside[0], err = other.phase(); err != nil {
		return err
	}
	gone, err := f.switchTo(0, o.How)
	if err != nil {
		return err
	}
	found.noticed, _, err = watchMetrics(ctx, f.Testbed, gone, o.Away, func(p system.Metrics) bool { return p[seriesFailed] > before[seriesFailed] })
	if err != nil {
		return err
	}
	if err := wake.After(ctx, o.Away-clock.Now().Sub(gone)); err != nil {
		return err
	}
	there, err := f.Testbed.System.Metrics(ctx)
	if err != nil {
		return err
	}
	found.backlog, found.spent = there[system.SeriesPending], there[seriesFailed]-before[seriesFailed]
	found.beside[1], err = other.phase()
	return err
}

// bringBack restores the receiver and waits until the backlog has drained.
func (o *Outage) bringBack(ctx context.Context, f, other *runningFlow, found *outageRound) (err error) {
	if found.then, err = f.Testbed.Counts(); err != nil {
		return err
	}
	if found.back, err = f.switchTo(0, o.back()); err != nil {
		return err
	}
	// Pending never reaches 0: the other host has deliveries in flight. With KeepSending, allow for
	// one more second of load, part of which may be retrying.
	left, limit := max(o.Beside/10, 1), o.After+o.DrainWait
	if o.KeepSending {
		left, limit = left+o.Rate, o.After
	}
	found.drained, found.drainedAtAll, err = watchMetrics(ctx, f.Testbed, found.back, limit, func(p system.Metrics) bool {
		return p[system.SeriesPending] <= left
	})
	if err == nil {
		found.beside[2], err = other.phase()
	}
	return err
}

// phase returns the arrival p99 since the previous call.
func (f *runningFlow) phase() (float64, error) {
	recent, err := f.Testbed.Recent(target.Phases)
	return histogram.Quantile(recent, 99), err
}

// addRecent adds this flow's recent arrival p99 to a sample of another flow.
func (f *runningFlow) addRecent(s report.Sample) {
	if recent, err := f.Testbed.Recent(target.OtherSamples); err == nil && recent.Count > 0 {
		s.Values[report.BesideP99] = histogram.Quantile(recent, 99)
	}
}

// maxAttempts returns the highest attempt count among the account's deliveries.
func (f *runningFlow) maxAttempts(ctx context.Context) (high int, err error) {
	c, closeClient, err := f.Testbed.System.Client()
	if err != nil {
		return 0, err
	}
	defer closeClient()
	for d, err := range c.Deliveries(ctx, client.Filter{Limit: client.MaxPage}) {
		if err != nil {
			return 0, fmt.Errorf("bench: list deliveries: %w", err)
		}
		high = max(high, d.Attempts)
	}
	return high, nil
}

// waitForTraffic waits for the flow's first request, which shows that its load has started.
func (f *runningFlow) waitForTraffic(ctx context.Context) error {
	return poll(ctx, func() (bool, error) {
		c, err := f.Testbed.Counts()
		return c.Attempts > 0, err
	})
}

// seriesFailed counts failed attempts that will be retried.
const seriesFailed = `harepost_attempts_total{outcome="failed"}`

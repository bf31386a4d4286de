package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/client"
)

// Outage takes a receiver down under load and brings it back with limited capacity. A second host
// has a constant load throughout.
type Outage struct {
	Options
	Rate        float64       // sends a second until it is back. Default: 2,000; quick: 300
	Before      time.Duration // of load, after the warm-up. Default: 10 s; quick: 2 s
	Away        time.Duration // Default: 60 s; quick: 3 s
	Capacity    float64       // attempts a second it takes once it is back. Default: a quarter of Rate
	Excess      string        // what becomes of more: a status, or slow. Default: 503
	Back        string        // behaviour once it is back, see behaviour, instead of Capacity and Excess
	KeepSending bool          // the load continues once it is back, until the end of After
	After       time.Duration // of the other host's load, once it is back. Default: 1.5 times what the capacity needs
	Beside      float64       // sends a second to the other host. Default: 200; quick: 50
	How         string        // behaviour while it is away, see behaviour. Default: down, which refuses
	Delivery    string        // policy. Default: 25 attempts, 10 s apart at most; quick: 1 s
	Connections int           // of each generator. Default: 64
}

func (o *Outage) name() string { return "outage" }

func (o *Outage) complete() error {
	setDefault(&o.Rate, sized(&o.Options, 300.0, 2000))
	setDefault(&o.Before, sized(&o.Options, 2*time.Second, 10*time.Second))
	setDefault(&o.Away, sized(&o.Options, 3*time.Second, time.Minute))
	setDefault(&o.Capacity, o.Rate/4)
	setDefault(&o.Excess, "503")
	if o.Back != "" {
		setDefault(&o.After, o.Away)
	}
	setDefault(&o.After, time.Duration(1.5*o.Rate/max(o.Capacity, 0.1)*float64(o.Away)))
	setDefault(&o.Beside, sized(&o.Options, 50.0, 200))
	setDefault(&o.How, Down)
	setDefault(&o.Delivery, sized(&o.Options,
		`{"max_attempts":25,"base_delay_ms":200,"max_delay_ms":1000,"timeout_ms":1000}`,
		`{"max_attempts":25,"max_delay_ms":10000}`))
	setDefault(&o.Connections, 64)
	setDefault(&o.Rounds, 1)
	if o.Duration != 0 {
		return errors.New("bench: an outage has a length before, away and after, not one")
	}
	o.Duration = o.Before + o.Away + o.After
	if o.How != Down {
		if _, err := parseBehaviour(behaviourPrefix + o.How); err != nil {
			return fmt.Errorf("bench: how it is away: %w", err)
		}
	}
	if _, err := parseBehaviour(behaviourPrefix + o.back()); err != nil {
		return fmt.Errorf("bench: how it is back: %w", err)
	}
	if err := atLeast(1, map[string]float64{"the rate": o.Rate, "the rate beside it": o.Beside, "the capacity": o.Capacity}); err != nil {
		return err
	}
	if err := atLeast(0.1, map[string]float64{"seconds before": o.Before.Seconds(), "seconds away": o.Away.Seconds(), "seconds after": o.After.Seconds()}); err != nil {
		return err
	}
	if err := checkConnections(o.Connections); err != nil {
		return err
	}
	if err := engineOnly(&o.Options); err != nil {
		return err
	}
	return o.Options.complete()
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
	backlog          float64        // pending at the end of the outage
	spent            float64        // attempts during the outage
	back             moment         // end of the outage
	then             ReceiverCounts // the receiver's counters at that time
	beside           [3]float64     // the other host's arrival p99: before, during the outage, during the drain
	mostAttempts     int            // of any delivery
	timeline         []report.Sample
}

func (o *Outage) play(ctx context.Context, s *session) error {
	until := "until it is back"
	if o.KeepSending {
		until = "also once it is back"
	}
	s.set("load", fmt.Sprintf("%g sends/s to 1 host %s, %g/s to another all the time", o.Rate, until, o.Beside))
	s.set("away", fmt.Sprintf("after %s, for %s; %s", o.Before, o.Away, o.How))
	if o.Back != "" {
		s.set("back", o.Back)
	} else {
		s.set("back", fmt.Sprintf("%g attempts/s are taken; what is more: %s", o.Capacity, o.Excess))
	}
	s.set("policy", o.Delivery)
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
	var ends []outageEnd
	for number := 1; number <= o.Rounds; number++ {
		var found outageRound
		flows, err := s.together(ctx, number, []flow{f, other}, func(ctx context.Context, all []*flowing) (err error) {
			found, err = o.direct(ctx, all[0], all[1])
			return err
		})
		if err != nil {
			return err
		}
		if !found.drainedAtAll {
			s.note("Round %d: the backlog had not drained %s after the receiver was back.", number, found.drained)
		}
		s.report.Rounds[len(s.report.Rounds)-2].Timeline = found.timeline
		all = append(all, found)
		ends = append(ends, o.end(found, flows[0].arrivals))
	}
	o.tell(s, all, ends)
	return nil
}

// tell adds the medians of the rounds as findings.
func (o *Outage) tell(s *session, all []outageRound, ends []outageEnd) {
	find := func(name, unit string, better report.Direction, number func(outageRound, outageEnd) float64) {
		var numbers []float64
		for i := range all {
			numbers = append(numbers, number(all[i], ends[i]))
		}
		s.find(name, median(numbers), unit, better)
	}
	find("first failed attempt, after it went", "ms", report.Lower, func(r outageRound, _ outageEnd) float64 { return millis(r.noticed) })
	find("attempts spent while it was away", "", report.Lower, func(r outageRound, _ outageEnd) float64 { return r.spent })
	find("backlog when it came back", "", report.Lower, func(r outageRound, _ outageEnd) float64 { return r.backlog })
	find("backlog drained, after it came back", "ms", report.Lower, func(r outageRound, _ outageEnd) float64 { return millis(r.drained) })
	find("the same, in backlog a second against the sends a second", "×", report.Higher, func(r outageRound, _ outageEnd) float64 {
		return r.backlog / max(r.drained.Seconds(), 0.001) / o.Rate
	})
	find("share of the attempts that it refused", "", report.Lower, func(_ outageRound, e outageEnd) float64 { return e.refused })
	if o.Back == "" {
		find("backlog drained at the capacity", "ms", report.Neither, func(r outageRound, _ outageEnd) float64 { return 1000 * r.backlog / o.Capacity })
		find("share of the attempts that were more than it takes", "", report.Lower, func(_ outageRound, e outageEnd) float64 { return e.above })
		find("longest stretch above 1.2 times the capacity", "ms", report.Lower, func(_ outageRound, e outageEnd) float64 { return millis(e.longest) })
		find("peak rate to it (1 s), against the capacity", "×", report.Lower, func(_ outageRound, e outageEnd) float64 { return e.peak })
	}
	find("most attempts of a delivery", "", report.Lower, func(r outageRound, _ outageEnd) float64 { return float64(r.mostAttempts) })
	for phase, name := range [...]string{"before", "while it was away", "while it drained"} {
		find("the other host's arrival p99, "+name, "ms", report.Lower, func(r outageRound, _ outageEnd) float64 { return r.beside[phase] })
	}
	for phase, name := range [...]string{"while it was away", "while it drained"} {
		find("the other host's arrival p99, "+name+" against before", "×", report.Lower, func(r outageRound, _ outageEnd) float64 {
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

func (o *Outage) end(r outageRound, arrivals receiverReport) (e outageEnd) {
	line := arrivals.timeline()
	if attempts := float64(arrivals.Attempts - r.then.Attempts); attempts > 0 {
		e.refused = float64(arrivals.Refused-r.then.Refused) / attempts
		e.above = line.above(r.back, o.Capacity) / attempts
	}
	e.longest = line.longestAbove(r.back, 1.2*o.Capacity)
	e.peak = line.peak(r.back, arrivals.At, second) / o.Capacity
	return e
}

// outagePoll is the interval at which scenarios poll the engine and the receiver.
const outagePoll = 50 * time.Millisecond

// direct takes the receiver down and brings it back while the flows run.
func (o *Outage) direct(ctx context.Context, f, other *flowing) (found outageRound, err error) {
	if err := errors.Join(f.arrives(ctx), other.arrives(ctx)); err != nil {
		return found, err
	}
	if err := pause(ctx, o.Warmup); err != nil {
		return found, err
	}
	sampling := startSampler(ctx, f.stage, o.Duration, func() Generating { return Generating{} }, other.addRecent)
	defer func() { found.timeline = sampling.finish() }()
	if _, err := other.phase(); err != nil {
		return found, err
	}
	if err := pause(ctx, o.Before); err != nil {
		return found, err
	}
	if err := o.goAway(ctx, f, other, &found); err != nil {
		return found, err
	}
	if err := o.comeBack(ctx, f, other, &found); err != nil {
		return found, err
	}
	found.mostAttempts, err = f.mostAttempts(ctx)
	return found, err
}

// goAway takes the receiver down and waits for the length of the outage.
func (o *Outage) goAway(ctx context.Context, f, other *flowing, found *outageRound) error {
	before, err := f.stage.system.metrics(ctx)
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
	found.noticed, _, err = f.watch(ctx, gone, o.Away, func(p page) bool { return p[seriesFailed] > before[seriesFailed] })
	if err != nil {
		return err
	}
	if err := pause(ctx, o.Away-now().sub(gone)); err != nil {
		return err
	}
	there, err := f.stage.system.metrics(ctx)
	if err != nil {
		return err
	}
	found.backlog, found.spent = there[seriesPending], there[seriesFailed]-before[seriesFailed]
	found.beside[1], err = other.phase()
	return err
}

// comeBack restores the receiver and waits until the backlog has drained.
func (o *Outage) comeBack(ctx context.Context, f, other *flowing, found *outageRound) (err error) {
	if found.then, err = f.stage.counts(); err != nil {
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
	found.drained, found.drainedAtAll, err = f.watch(ctx, found.back, limit, func(p page) bool {
		return p[seriesPending] <= left
	})
	if err == nil {
		found.beside[2], err = other.phase()
	}
	return err
}

// phase returns the arrival p99 since the previous call.
func (f *flowing) phase() (float64, error) {
	var recent report.Distribution
	err := f.stage.receiver.ask(request{Do: doRecent, Reader: phaseReader}, &recent)
	return quantile(recent, 99), err
}

// The readers of the other host's recent latencies.
const (
	sampleReader = 0
	phaseReader  = 1
)

// addRecent adds this flow's recent arrival p99 to a sample of another flow.
func (f *flowing) addRecent(s report.Sample) {
	var recent report.Distribution
	if err := f.stage.receiver.ask(request{Do: doRecent, Reader: sampleReader}, &recent); err == nil && recent.Count > 0 {
		s.Values[report.BesideP99] = quantile(recent, 99)
	}
}

// mostAttempts returns the highest attempt count among the account's deliveries.
func (f *flowing) mostAttempts(ctx context.Context) (most int, err error) {
	h := &http.Client{Transport: &http.Transport{}}
	defer h.CloseIdleConnections()
	c, err := client.New(f.stage.system.url, f.stage.system.keys[0], client.Options{HTTPClient: h})
	if err != nil {
		return 0, err
	}
	for d, err := range c.Deliveries(ctx, client.Filter{Limit: client.MaxPage}) {
		if err != nil {
			return 0, fmt.Errorf("bench: list deliveries: %w", err)
		}
		most = max(most, d.Attempts)
	}
	return most, nil
}

// arrives waits for the flow's first request, which shows that its load has started.
func (f *flowing) arrives(ctx context.Context) error {
	for {
		c, err := f.stage.counts()
		if err != nil || c.Attempts > 0 {
			return err
		}
		if err := pause(ctx, outagePoll); err != nil {
			return err
		}
	}
}

// watch polls the engine's metrics until ok returns true, and returns the time elapsed since from.
// It reports false if limit passes first.
func (f *flowing) watch(ctx context.Context, from moment, limit time.Duration, ok func(page) bool) (time.Duration, bool, error) {
	for {
		p, err := f.stage.system.metrics(ctx)
		took := now().sub(from)
		switch {
		case err != nil:
			return 0, false, err
		case ok(p):
			return took, true, nil
		case took > limit:
			return took, false, nil
		}
		if err := pause(ctx, outagePoll); err != nil {
			return 0, false, err
		}
	}
}

// seriesFailed counts failed attempts that will be retried.
const seriesFailed = `harepost_attempts_total{outcome="failed"}`

package scenario

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// A saasRound takes one server through the saas scenario. All its trials share the server and the
// receiver, and their sequence numbers follow each other, so a loss in any of them is found.
type saasRound struct {
	scenario    *SaaS
	session     *bench.Session
	measurement *bench.Measurement
	number      int // 0 for the profile
	population  load.Population

	api       *load.SvixAPI
	endpoints []int // see Population.FirstEndpoints
	created   int   // applications that may exist

	total        load.Result // of all loads, in the fields that addToTotal sets
	last, failed trial       // the latest trial, and the latest that failed
	passedRate   float64     // of the latest trial that passed
}

func (r *saasRound) run(ctx context.Context) (round report.Round, err error) {
	st := r.measurement.Testbed
	r.population.Prefix = fmt.Sprintf("bench-%08x-", st.Run)
	r.endpoints = r.population.FirstEndpoints()
	if r.api, err = st.API(); err != nil {
		return round, err
	}
	defer r.api.Close()
	if st.System.Name == report.Server {
		st.System.NoMetrics = true
		defer func() { err = errors.Join(err, r.removeApplications(context.WithoutCancel(ctx))) }()
	}
	firstRate, err := r.prepare(ctx)
	if err != nil {
		return round, err
	}
	prepared := measureStore(ctx, r.session, r.measurement, r.total.Accepted)
	highest, err := r.runTrials(ctx, firstRate)
	g := &r.measurement.Generated
	g.Accepted, g.AcceptedMarks, g.PayloadBytes = r.total.Accepted, r.total.AcceptedMarks, r.total.PayloadBytes
	g.FailedConnections, g.LongestPause = r.total.FailedConnections, r.total.LongestPause
	if err == nil {
		round, err = r.finish(ctx, highest)
	}
	if err != nil {
		return r.salvage(ctx), err
	}
	if prepared.bytes > 0 {
		addStoredBytes(&round, prepared, measureStore(ctx, r.session, r.measurement, r.total.Accepted))
	}
	return round, nil
}

// salvage returns the trial that an error has ended, and reports how far the search had come.
func (r *saasRound) salvage(ctx context.Context) report.Round {
	b := r.measurement
	if r.passedRate > 0 {
		r.session.AddFinding(b.Plan.System+": rate of the last trial that passed", r.passedRate, "/s", report.Neither)
	}
	round := b.Salvage(ctx, r.number)
	if round.Values != nil {
		round.Latencies[bench.LatencyArrival] = b.Arrivals.Reach.Latency
	}
	return round
}

func (r *saasRound) addToTotal(g load.Result) {
	r.total.Attempted, r.total.AcceptedMarks = g.Attempted, r.total.AcceptedMarks.Union(g.AcceptedMarks)
	r.total.Accepted += g.Accepted
	r.total.PayloadBytes += g.PayloadBytes
	r.total.FailedConnections += g.FailedConnections
	r.total.LongestPause = max(r.total.LongestPause, g.LongestPause)
}

// prepare creates the applications and sends each a message, so that no trial has a first contact,
// as on a server that has run for a while. It returns the rate of those deliveries.
func (r *saasRound) prepare(ctx context.Context) (rate float64, err error) {
	count := r.population.Applications
	r.session.Progress.Status("creating %d applications …", count)
	if r.created, err = load.ForEach(ctx, 0, count, r.create); err != nil {
		return 0, fmt.Errorf("create the applications: %w", err)
	}
	const batch = 250 // applications; the server has up to two batches to deliver
	began := clock.Now()
	for first := 0; first < count; first += batch {
		r.session.Progress.Status("contacting each host: %d of %d", r.endpoints[first], r.endpoints[count])
		if _, err := load.ForEach(ctx, first, min(first+batch, count), r.greet); err != nil {
			return 0, fmt.Errorf("send a first message: %w", err)
		}
		if err := r.awaitGreetings(ctx, uint64(r.endpoints[first])); err != nil {
			return 0, err
		}
	}
	hosts := uint64(r.endpoints[count])
	accepted := harness.NewSequenceSet()
	for sequence := range uint32(hosts) {
		accepted.Add(sequence)
	}
	r.total = load.Result{Attempted: hosts, Accepted: hosts, AcceptedMarks: accepted.Export()}
	err = r.awaitGreetings(ctx, hosts)
	return bench.PerSecond(hosts, clock.Now().Sub(began)), err
}

// awaitGreetings returns an error unless that many hosts get their first message.
func (r *saasRound) awaitGreetings(ctx context.Context, hosts uint64) error {
	const patience = 30 * time.Second
	c, err := r.awaitReached(ctx, hosts, patience)
	if err == nil && c.Reached < hosts {
		return fmt.Errorf("only %d of the first %d hosts got their message: see the server's failed attempts", c.Reached, hosts)
	}
	return err
}

func (r *saasRound) create(ctx context.Context, app int) error {
	var urls []string
	for i, host := range r.measurement.Testbed.Targets[r.endpoints[app]:r.endpoints[app+1]] {
		urls = append(urls, target.WithBehaviour(host, fmt.Sprintf("%s,offset=%d", saasBehaviour, i)))
	}
	return r.api.Create(ctx, r.population.UID(app), urls)
}

// greet sends an application its first message. Its sequence numbers are its endpoints' numbers.
func (r *saasRound) greet(ctx context.Context, app int) error {
	m := mark.Mark{Run: r.measurement.Testbed.Run, Sequence: uint32(r.endpoints[app]), SentAt: clock.Now()}
	_, err := r.api.Send(ctx, r.population.UID(app), m)
	return err
}

func (r *saasRound) removeApplications(ctx context.Context) error {
	if r.created == 0 {
		return nil
	}
	r.session.Progress.Line("removing %d applications from the server", r.created)
	_, err := load.ForEach(ctx, 0, r.created, func(ctx context.Context, app int) error {
		return r.api.Delete(ctx, r.population.UID(app))
	})
	if err != nil {
		return fmt.Errorf("remove the applications whose uid begins with %s: %w", r.population.Prefix, err)
	}
	return nil
}

// awaitReached waits until want deliveries have had an attempt, or none has for patience.
func (r *saasRound) awaitReached(ctx context.Context, want uint64, patience time.Duration) (c target.Counters, err error) {
	progress := clock.Now()
	err = poll(ctx, func() (bool, error) {
		before := c.Reached
		if c, err = r.measurement.Testbed.Counts(); c.Reached > before {
			progress = c.At
		}
		return c.Reached >= want || c.At.Sub(progress) > patience, err
	})
	return c, err
}

// runTrials searches for the highest rate, unless the rate is given.
func (r *saasRound) runTrials(ctx context.Context, firstRate float64) (highest float64, err error) {
	a, p := r.scenario, r.measurement.Plan
	found := func(system string) float64 {
		return bench.MedianOf(r.session.Rounds(system, p.Load), metricOf(report.HighestRate))
	}
	rate := float64(a.Rate)
	if rate == 0 && r.number == 0 {
		rate = max(found(p.System), minSearchRate)
	}
	if rate > 0 {
		return 0, r.try(ctx, rate, *a.Warmup, a.Duration, false)
	}
	if p.System == report.LogOnly {
		// It is no slower, which saves trials. The one at half that rate opens its connections.
		firstRate = max(firstRate, found(a.SystemUnderTest())/2)
	}
	search := rateSearch{precision: bench.Sized(&a.Options, 1.5, 1.1), try: func(rate float64, long bool) (bool, error) {
		part := bench.Sized(&a.Options, time.Duration(2), 8)
		if long {
			part = 1
		}
		err := r.try(ctx, rate, *a.Warmup/part, a.Duration/part, true)
		return r.last.passed(), err
	}}
	return search.run(firstRate)
}

// try runs one trial, and waits until each of its deliveries has had an attempt.
func (r *saasRound) try(ctx context.Context, rate float64, warmup, duration time.Duration, mayAbandon bool) error {
	b := r.measurement
	o := &b.Plan.Generator
	o.Population, o.First, o.Rate, o.Warmup, o.Duration = &r.population, r.total.Attempted, load.ConstantRate(rate), warmup, duration
	o.Connections = min(r.scenario.Connections, int(rate)/2+1) // so that none is idle for long
	shown := b.Plan
	shown.Load = report.Load{Axis: "rate", Value: rate, Unit: "/s"}
	watch := r.session.Progress.Watch(shown, r.number)
	var abandoned atomic.Bool
	err := b.RunLoad(ctx, func(s report.Sample) {
		watch(s)
		// Counters.Late includes deliveries of the warm-up, hence the margin.
		hopeless := 2 * rate * duration.Seconds() * maxLatePercent / 100
		if c, err := b.Testbed.Counts(); err == nil && mayAbandon && float64(c.Late) > hopeless && b.StopLoad(saasDeadline) {
			abandoned.Store(true)
		}
	})
	g := b.Generated
	r.addToTotal(g)
	if err != nil {
		return err
	}
	if _, err := r.awaitReached(ctx, r.total.Accepted, 2*saasDeadline); err != nil {
		return err
	}
	var arrivals target.Report
	if err := b.Testbed.Receiver.Call(child.Request{Do: child.DoReport}, &arrivals); err != nil {
		return err
	}
	r.last = newTrial(b, *arrivals.Reach, runtime.NumCPU())
	r.last.abandoned = abandoned.Load()
	verdict := "passed"
	if r.last.passed() {
		r.passedRate = rate
	} else {
		r.failed, verdict = r.last, "failed: "+r.last.limit()
	}
	r.session.Progress.Line("%s at %.0f/s for %.0f s: %.2f %% late, %s", b.Plan.System, rate, g.MeasuredTime.Seconds(), r.last.latePercent, verdict)
	return nil
}

// finish returns the round: the figures of the last trial, and the losses of all.
func (r *saasRound) finish(ctx context.Context, highest float64) (report.Round, error) {
	b := r.measurement
	round, err := b.Finish(ctx, r.number)
	if err != nil || r.number == 0 {
		return round, err
	}
	round.Latencies[bench.LatencyArrival] = r.last.reach.Latency
	round.Values[report.LateShare] = r.last.latePercent
	delete(round.Values, report.Reordered) // retries cause it
	if _, ok := round.Values[report.PeakRSS]; ok {
		round.Values[report.PeakRSS] = max(round.Values[report.RSS], maxOf(round.Timeline, report.RSS)) // without earlier trials
	}
	if r.scenario.Rate == 0 {
		round.Values[report.HighestRate] = highest
	}
	if t := r.failed; t.rate > 0 {
		r.session.AddNote("%s, round %d: at %.0f/s, %.1f %% were late: %s.", round.System, r.number, t.rate, t.latePercent, t.limit())
	}
	return round, nil
}

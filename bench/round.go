package bench

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// A Plan describes one system under one load. Each round measures it once.
type Plan struct {
	System    string
	Flags     []string // extra engine flags
	Env       []string // extra variables of the engine
	Label     string   // replaces the system's name in the report, if set
	Load      report.Load
	Generator load.Options // completed by Testbed.StartLoad
	Receiver  target.Options
	Accounts  int
	Overload  bool                                  // on purpose, so refusals and a missed rate get no warning
	Workers   int                                   // of a forwarder; default: the generator's connections
	Store     *AgedStore                            // optional; the engine starts on a copy of it
	Setup     func(context.Context, *Testbed) error // optional; runs before the load
	profile   string                                // path of a CPU profile to take; empty: none

	// Run, if not nil, takes over once the processes have started. It may call RunLoad several
	// times, and then calls Finish. number is 0 in the round that takes a profile.
	Run func(ctx context.Context, b *Measurement, number int) (report.Round, error)
	// Companion, if not nil, prepares a second load. It runs after Setup.
	Companion func(context.Context, *Testbed) (Companion, error)
}

// A Companion is a second load, which runs during the measured part of a round.
type Companion interface {
	Start(ctx context.Context) error
	// Stop is called once, even without Start. Its values and latencies are added to the round.
	Stop() (report.Round, error)
}

// name returns the system's name in the report.
func (p *Plan) name() string { return cmp.Or(p.Label, p.System) }

// A Measurement is a round in progress.
type Measurement struct {
	Plan    Plan
	Testbed *Testbed

	progress  *Progress
	companion Companion    // or nil
	beside    report.Round // the companion's results

	running      *child.Generator // of RunLoad
	began        clock.Moment     // when it started
	Generated    load.Result
	GeneratorCPU time.Duration
	Timeline     []report.Sample
	Arrivals     target.Report

	// These fields are used with Options.Behaviour.
	limitedPercent float64 // of the load's time, in which a destination was at its limit
	hasGivenUp     bool    // the server has reported the missing sends as failed

	// Snapshots after the warm-up, after the load, and once the system is idle again.
	Before, Loaded, Settled Snapshot
}

// measure starts all processes, runs one round and stops them. After an error, the round has
// values if a part of it was measured.
func (s *Session) measure(ctx context.Context, p Plan, number int) (r report.Round, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	o := s.Options.For(p.System)
	o.EngineFlags, o.engineEnv = slices.Concat(o.EngineFlags, p.Flags), p.Env
	if o.Behaviour != "" {
		p.setBehaviour(o.Behaviour)
	}
	st, err := NewTestbed(ctx, o, TestbedOptions{
		System: p.System, Receiver: p.Receiver, Accounts: p.Accounts, Workers: cmp.Or(p.Workers, p.Generator.Connections), Store: p.Store,
	})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	if p.Setup != nil {
		if err := p.Setup(ctx, st); err != nil {
			return r, err
		}
	}
	b := Measurement{Plan: p, Testbed: st, progress: s.Progress}
	if p.Companion != nil {
		if b.companion, err = p.Companion(ctx, st); err != nil {
			return r, err
		}
		defer func() { err = errors.Join(err, b.stopCompanion()) }()
	}
	// Dirty pages of other processes must not count as this system's writes.
	if err := st.Disk.Flush(); err != nil {
		return r, err
	}
	if p.Run != nil {
		r, err = p.Run(ctx, &b, number)
	} else if err = b.RunLoad(ctx, s.Progress.Watch(p, number)); err == nil {
		r, err = b.Finish(ctx, number)
	}
	if err != nil && r.Values == nil {
		r = b.Salvage(ctx, number)
	}
	return r, err
}

// stopCompanion stops the companion, if one is left.
func (b *Measurement) stopCompanion() (err error) {
	if b.companion != nil {
		b.beside, err = b.companion.Stop()
		b.companion = nil
	}
	return err
}

// Finish waits for outstanding deliveries, fetches the receiver's report and computes the round.
func (b *Measurement) Finish(ctx context.Context, number int) (r report.Round, err error) {
	if err := b.drain(ctx); err != nil {
		return r, err
	}
	if err := b.fetchArrivals(); err != nil {
		return r, err
	}
	if n := len(b.Timeline); n > 0 { // the last sample also gets the sends that have arrived after it
		for name, ms := range b.Testbed.recentLatency() {
			b.Timeline[n-1].Values[name] = max(b.Timeline[n-1].Values[name], ms)
		}
	}
	r = b.result(number)
	err = b.explainMissing(ctx, &r)
	return r, err
}

// Salvage takes the place of Finish after an error or an interruption, and waits for nothing. The round
// has no values if less than a second has been measured, because its rates would be noise.
func (b *Measurement) Salvage(ctx context.Context, number int) report.Round {
	isTooShort := b.Generated.MeasuredTime < min(time.Second, b.Plan.Generator.Duration)
	if isTooShort || b.Loaded.Counts.At <= b.Before.Counts.At || b.fetchArrivals() != nil {
		return report.Round{}
	}
	b.Settled, _ = b.Testbed.Snapshot(ctx, child.DoCounts) // a system that has exited has no costs in the round
	r := b.result(number)
	MarkIncomplete(&r)
	return r
}

// MarkIncomplete marks a round that has not waited for its sends, so that none of them counts as lost.
func MarkIncomplete(r *report.Round) {
	r.Incomplete = true
	r.Values[report.UnderWay], r.Values[report.Lost] = r.Values[report.Lost], 0
}

// RunLoad runs the generator and takes a snapshot at both ends of the measurement.
func (b *Measurement) RunLoad(ctx context.Context, notify func(report.Sample)) (err error) {
	b.Generated = load.Result{} // of an earlier load
	g, err := b.Testbed.StartLoad(ctx, b.Plan.Generator)
	if err != nil {
		return err
	}
	b.running, b.began = g, clock.Now()
	b.Testbed.recentLatency() // starts the recording
	length := b.Plan.Generator.Warmup + b.Plan.Generator.Duration
	sampling := StartSampler(ctx, b.Testbed, length, g.Progress, func(s report.Sample) {
		maps.Copy(s.Values, b.Testbed.recentLatency())
		notify(s)
	})
	defer func() { b.Timeline = sampling.Finish() }()
	defer b.followReceiver(ctx)()
	err = g.WaitWarm()
	if err == nil {
		b.Before, err = b.Testbed.Snapshot(ctx, child.DoMeasure)
	}
	if err == nil && b.companion != nil {
		err = b.companion.Start(ctx)
	}
	profiled := make(chan error, 1)
	if b.Plan.profile == "" || b.Testbed.System.Profile == nil {
		profiled <- nil
	} else {
		d := b.Plan.Generator.Duration - time.Second/2
		go func() { profiled <- b.Testbed.System.Profile(ctx, b.Plan.profile, d) }()
	}
	if err == nil {
		err = g.WaitMeasured()
	}
	if err == nil {
		b.Loaded, err = b.Testbed.Snapshot(ctx, child.DoCounts)
	}
	err = errors.Join(err, b.stopCompanion())
	var loadErr error
	b.Generated, loadErr = g.Wait()
	b.GeneratorCPU = g.CPU
	if loadErr != nil {
		err = loadErr // the cause of any other error
	}
	return errors.Join(err, <-profiled)
}

// StopLoad ends the load early, and reports true, if it is being measured and has been for at least
// after. Only the notify of RunLoad may call it.
func (b *Measurement) StopLoad(after time.Duration) bool {
	p := b.running.Progress()
	if !p.Measuring || p.At.Sub(b.began) < b.Plan.Generator.Warmup+after {
		return false
	}
	b.running.Stop()
	return true
}

func (b *Measurement) result(number int) report.Round {
	g, arrivals := b.Generated, b.Arrivals
	r := report.Round{
		System: b.Plan.name(), Load: b.Plan.Load, Number: number, Overload: b.Plan.Overload,
		Values: map[string]float64{
			report.Accepted:      float64(g.Accepted),
			report.Refused:       float64(g.Refused),
			report.Failed:        float64(g.Failed),
			report.Arrived:       float64(arrivals.Arrived),
			report.Duplicates:    float64(arrivals.Duplicates),
			report.Reordered:     float64(arrivals.Reordered),
			report.AcceptedRate:  PerSecond(g.MeasuredAccepted, g.MeasuredTime),
			report.DeliveredRate: PerSecond(b.Loaded.Counts.Arrived-b.Before.Counts.Arrived, b.Loaded.Counts.At.Sub(b.Before.Counts.At)),
			report.DrainTime:     max(0, Millis(arrivals.LastArrival.Sub(b.Loaded.Counts.At))),
		},
		Latencies:    map[string]report.Distribution{LatencyResponse: g.ResponseLatency, LatencyArrival: arrivals.Latency},
		Timeline:     b.Timeline,
		FirstFailure: cmp.Or(g.FirstFailure, b.beside.FirstFailure),
	}
	maps.Copy(r.Values, b.beside.Values)
	maps.Copy(r.Latencies, b.beside.Latencies)
	// These counts are usually zero, and are then omitted.
	for name, count := range map[string]uint64{
		report.Unadvised: g.Unadvised, report.Unsent: g.Unsent, report.Repeated: g.Repeated, report.Lookups: arrivals.Lookups,
		report.Refused429: g.Refused429, report.Refused503: g.Refused503, report.FailedConnections: g.FailedConnections,
	} {
		if count > 0 {
			r.Values[name] = float64(count)
		}
	}
	if g.LongestPause > 0 {
		r.Values[report.LongestPause] = Millis(g.LongestPause)
	}
	if b.limitedPercent > 0 {
		r.Values[report.LimitedShare] = b.limitedPercent
	}
	compareMarks(r.Values, g, arrivals)
	b.separateFailures(r.Values)
	b.fillCost(r.Values, float64(arrivals.Arrived-b.Before.Counts.Arrived))
	b.fillFromMetrics(r.Values)
	if b.Plan.Receiver.TLSTargets > 0 {
		b.Loaded.fillConnections(r.Values, b.Before)
	}
	if sends := g.Attempted - b.Plan.Generator.First; sends > 0 {
		r.Values[report.GeneratorCPU] = float64(b.GeneratorCPU.Microseconds()) / float64(sends+g.Repeated)
	}
	if !b.Plan.Generator.Rate.IsZero() {
		r.Values[report.GeneratorLateMax] = Millis(g.LateMax)
		r.Values[report.AskedRate] = PerSecond(g.Due, g.MeasuredTime)
		r.Values[report.BusyShare] = 100 * float64(g.Queued) / float64(max(g.Due, 1))
	}
	return r
}

// The names of the latencies of every round.
const (
	LatencyResponse = "answer"
	LatencyArrival  = "arrival"
)

// fillCost sets the CPU, memory and disk metrics, if the benchmark started the system.
func (b *Measurement) fillCost(values map[string]float64, delivered float64) {
	if b.Settled.Usage.RSSBytes == 0 {
		return
	}
	values[report.RSS] = float64(b.Loaded.Usage.RSSBytes)
	values[report.PeakRSS] = float64(b.Settled.Usage.PeakRSSBytes)
	if delivered > 0 {
		values[report.CPU] = float64((b.Settled.Usage.CPU - b.Before.Usage.CPU).Microseconds()) / delivered
	}
	if b.Testbed.Disk.Name == "" {
		return
	}
	written := float64(b.Settled.written - b.Before.written)
	values[report.WrittenBytes] = written
	if payload := delivered * float64(b.Generated.PayloadBytes) / float64(max(b.Generated.Accepted, 1)); payload > 0 {
		values[report.WrittenPerByte] = written / payload
	}
}

// fillConnections sets the receiver's CPU time and its kinds of connections, since before.
func (l Snapshot) fillConnections(values map[string]float64, before Snapshot) {
	attempts := float64(l.Counts.Attempts - before.Counts.Attempts)
	if attempts == 0 {
		return
	}
	fresh, resumed := float64(l.Counts.New-before.Counts.New), float64(l.Counts.Resumed-before.Counts.Resumed)
	attempts = max(attempts, fresh+resumed) // the counters are not read at one instant
	values[report.KeptShare] = 100 * (attempts - fresh - resumed) / attempts
	values[report.ResumedShare] = 100 * resumed / attempts
	values[report.NewShare] = 100 * fresh / attempts
	values[report.ReceiverCPU] = float64((l.ReceiverCPU - before.ReceiverCPU).Microseconds()) / float64(max(l.Counts.Arrived-before.Counts.Arrived, 1))
}

// fillFromMetrics sets the values that come from the system's /metrics.
func (b *Measurement) fillFromMetrics(values map[string]float64) {
	CopyGauges(values, b.Loaded.Metrics)
	syncs, ok := b.Loaded.Metrics.Since(b.Before.Metrics, system.SeriesSyncs)
	if !ok || syncs <= 0 {
		return
	}
	values[report.SyncRate] = syncs / b.Loaded.Counts.At.Sub(b.Before.Counts.At).Seconds()
	if entries, ok := b.Loaded.Metrics.Since(b.Before.Metrics, system.SeriesEntries); ok {
		values[report.EntriesPerSync] = entries / syncs
	}
}

// compareMarks counts lost and unexpected sends by mark, since equal totals could hide both.
func compareMarks(values map[string]float64, g load.Result, arrivals target.Report) {
	unsent := arrivals.Seen.CountFrom(g.Attempted)
	values[report.Lost] = float64(g.AcceptedMarks.CountMissing(arrivals.Seen))
	values[report.Unacknowledged] = float64(arrivals.Seen.CountMissing(g.AcceptedMarks) - unsent)
	values[report.Strangers] = float64(arrivals.Strangers + unsent)
}

// PerSecond returns count divided by d, or 0 unless d is positive.
func PerSecond(count uint64, d time.Duration) float64 {
	if d <= 0 {
		return 0
	}
	return float64(count) / d.Seconds()
}

// Millis returns d in milliseconds.
func Millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

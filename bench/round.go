package bench

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/harepost/harepost/bench/report"
)

// A plan describes one system under one load. Each round measures it once.
type plan struct {
	system    string
	flags     []string // extra engine flags
	as        string   // replaces the system's name in the report, if set
	load      report.Load
	generator GeneratorOptions // completed by Testbed.StartLoad
	receiver  ReceiverOptions
	accounts  int
	profile   string // path of a CPU profile to take; empty: none
}

// name returns the system's name in the report.
func (p *plan) name() string { return cmp.Or(p.as, p.system) }

// A bout is a round in progress.
type bout struct {
	plan  plan
	stage *stage

	generated    Generated
	generatorCPU time.Duration
	timeline     []report.Sample
	arrivals     receiverReport

	// Snapshots after the warm-up, after the load, and once the system is idle again.
	before, loaded, settled look
}

// measure starts all processes, runs one round and stops them.
func (s *session) measure(ctx context.Context, p plan, number int) (r report.Round, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	o := s.options
	if p.system == report.Against {
		o = o.forAgainst()
	}
	o.EngineFlags = slices.Concat(o.EngineFlags, p.flags)
	st, err := newStage(ctx, o, stageOptions{
		system: p.system, receiver: p.receiver, accounts: p.accounts, workers: p.generator.Connections,
	})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, st.close()) }()
	b := bout{plan: p, stage: st}
	// Dirty pages of other processes must not count as this system's writes.
	if err := st.disk.flush(); err != nil {
		return r, err
	}
	watch := s.progress.watch(p, number)
	if err := b.load(ctx, watch); err != nil {
		return r, err
	}
	return b.finish(ctx, number)
}

// finish waits for outstanding deliveries, fetches the receiver's report and computes the round.
func (b *bout) finish(ctx context.Context, number int) (r report.Round, err error) {
	if err := b.drain(ctx); err != nil {
		return r, err
	}
	if err := b.stage.receiver.ask(request{Do: doReport}, &b.arrivals); err != nil {
		return r, err
	}
	r = b.result(b.arrivals)
	r.System, r.Load, r.Number = b.plan.name(), b.plan.load, number
	return r, nil
}

// load runs the generator and takes a snapshot at both ends of the measurement.
func (b *bout) load(ctx context.Context, tell func(report.Sample)) (err error) {
	g, err := b.stage.load(ctx, b.plan.generator)
	if err != nil {
		return err
	}
	length := b.plan.generator.Warmup + b.plan.generator.Duration
	sampling := startSampler(ctx, b.stage, length, g.progress, tell)
	defer func() { b.timeline = sampling.finish() }()
	err = g.warmedUp()
	if err == nil {
		b.before, err = b.stage.look(ctx, doMeasure)
	}
	profiled := make(chan error, 1)
	if b.plan.profile == "" || b.stage.system.profile == nil {
		profiled <- nil
	} else {
		d := b.plan.generator.Duration - time.Second/2
		go func() { profiled <- b.stage.system.profile(ctx, b.plan.profile, d) }()
	}
	if err == nil {
		err = g.waitMeasured()
	}
	if err == nil {
		b.loaded, err = b.stage.look(ctx, doCounts)
	}
	var loadErr error
	b.generated, loadErr = g.wait()
	b.generatorCPU = g.cpu
	if loadErr != nil {
		err = loadErr // the cause of any other error
	}
	return errors.Join(err, <-profiled)
}

// drain waits until all accepted sends have arrived or none has for DrainWait. It then waits for
// the system to become idle, which also catches late duplicates.
func (b *bout) drain(ctx context.Context) error {
	if err := b.stage.drain(ctx, b.generated.Accepted, b.stage.options.DrainWait); err != nil {
		return err
	}
	if err := b.stage.system.settle(ctx, b.stage.options.SettleWait); err != nil {
		return err
	}
	if err := b.stage.disk.flush(); err != nil {
		return err
	}
	var err error
	b.settled, err = b.stage.look(ctx, doCounts)
	return err
}

func (b *bout) result(arrivals receiverReport) report.Round {
	g := b.generated
	r := report.Round{
		Values: map[string]float64{
			report.Accepted:      float64(g.Accepted),
			report.Refused:       float64(g.Refused),
			report.Failed:        float64(g.Failed),
			report.Arrived:       float64(arrivals.Arrived),
			report.Duplicates:    float64(arrivals.Duplicates),
			report.Reordered:     float64(arrivals.Reordered),
			report.AcceptedRate:  perSecond(g.MeasuredAccepted, g.MeasuredTime),
			report.DeliveredRate: perSecond(b.loaded.counts.Arrived-b.before.counts.Arrived, b.loaded.counts.At.sub(b.before.counts.At)),
			report.DrainTime:     max(0, millis(arrivals.LastArrival.sub(b.loaded.counts.At))),
		},
		Latencies:    map[string]report.Distribution{latencyAnswer: g.AnswerLatency, latencyArrival: arrivals.Latency},
		Timeline:     b.timeline,
		FirstFailure: g.FirstFailure,
	}
	// These counts are usually zero, and are then omitted.
	for name, count := range map[string]uint64{report.Unadvised: g.Unadvised, report.Unsent: g.Unsent, report.Repeated: g.Repeated} {
		if count > 0 {
			r.Values[name] = float64(count)
		}
	}
	if arrivals.Lookups > 0 {
		r.Values[report.Lookups] = float64(arrivals.Lookups)
	}
	compareMarks(r.Values, g, arrivals)
	b.fillCost(r.Values, float64(arrivals.Arrived-b.before.counts.Arrived))
	b.fillFromPages(r.Values)
	if g.Attempted > 0 {
		r.Values[report.GeneratorCPU] = float64(b.generatorCPU.Microseconds()) / float64(g.Attempted+g.Repeated)
	}
	if !b.plan.generator.Rate.IsZero() {
		r.Values[report.GeneratorLateMax] = millis(g.LateMax)
	}
	return r
}

// The names of the latencies of every round.
const (
	latencyAnswer  = "answer"
	latencyArrival = "arrival"
)

// fillCost sets the CPU, memory and disk metrics, if the benchmark started the system.
func (b *bout) fillCost(values map[string]float64, delivered float64) {
	if b.settled.usage.RSSBytes == 0 {
		return
	}
	values[report.RSS] = float64(b.loaded.usage.RSSBytes)
	values[report.PeakRSS] = float64(b.settled.usage.PeakRSSBytes)
	if delivered > 0 {
		values[report.CPU] = float64((b.settled.usage.CPU - b.before.usage.CPU).Microseconds()) / delivered
	}
	if b.stage.disk.name == "" {
		return
	}
	written := float64(b.settled.written - b.before.written)
	values[report.WrittenBytes] = written
	if payload := delivered * float64(b.generated.PayloadBytes) / float64(max(b.generated.Accepted, 1)); payload > 0 {
		values[report.WrittenPerByte] = written / payload
	}
}

// fillFromPages sets the values that come from the system's /metrics.
func (b *bout) fillFromPages(values map[string]float64) {
	fillFromPage(values, b.loaded.page)
	syncs, ok := b.loaded.page.since(b.before.page, seriesSyncs)
	if !ok || syncs <= 0 {
		return
	}
	values[report.SyncRate] = syncs / b.loaded.counts.At.sub(b.before.counts.At).Seconds()
	if entries, ok := b.loaded.page.since(b.before.page, seriesEntries); ok {
		values[report.EntriesPerSync] = entries / syncs
	}
}

// compareMarks counts lost and unexpected sends by mark, since equal totals could hide both.
func compareMarks(values map[string]float64, g Generated, arrivals receiverReport) {
	unsent := arrivals.Seen.CountFrom(g.Attempted)
	values[report.Lost] = float64(g.AcceptedMarks.CountMissing(arrivals.Seen))
	values[report.Unacknowledged] = float64(arrivals.Seen.CountMissing(g.AcceptedMarks) - unsent)
	values[report.Strangers] = float64(arrivals.Strangers + unsent)
}

func perSecond(count uint64, d time.Duration) float64 {
	if d <= 0 {
		return 0
	}
	return float64(count) / d.Seconds()
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

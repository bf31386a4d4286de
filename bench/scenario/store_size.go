package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/loopback"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// StoreSize compares the cost of a delivery in an empty store and in one with millions of finished
// deliveries of the same account. It also measures listing those deliveries.
type StoreSize struct {
	bench.Options
	Count       int           `name:"count" placeholder:"N" full:"10000000" quick:"100000" range:"100..67108864" help:"Finished deliveries in the filled store."`
	Connections int           `name:"connections" default:"256" range:"1..10000" help:"Connections of the generator."`
	Rest        time.Duration `name:"rest" placeholder:"DURATION" full:"5m" quick:"5s" help:"Maximum wait for the engine to become idle after the fill."`
}

// Name implements bench.Scenario.
func (z *StoreSize) Name() string { return "store-size" }

// Complete implements bench.Scenario.
func (z *StoreSize) Complete() error {
	bench.SetDefault(&z.Duration, bench.Sized(&z.Options, time.Second, 10*time.Second))
	return engineOnly(&z.Options)
}

// Execute implements bench.Scenario.
func (z *StoreSize) Execute(ctx context.Context, s *bench.Session) (err error) {
	s.AddSetting("finished deliveries", fmt.Sprintf("%d of one account, of %d bytes, made by batches of %d", z.Count, load.FillPayload, load.BatchSends))
	s.AddSetting("rounds' connections", fmt.Sprintf("%d, closed loop, the same account", z.Connections))
	s.AddSetting("warm-up", *s.Options.Warmup)
	s.AddSetting("measured", s.Options.Duration)
	s.AddSetting("pages", fmt.Sprintf("%d deliveries, %d times each over one connection, engine idle", system.PageSize, pageTimes))
	if err := s.MeasureCeiling(ctx, z.generator()); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(z.Dir, "bench-*")
	if err != nil {
		return fmt.Errorf("create a data directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	k := &filledStore{StoreSize: z, session: s, dir: dir}
	for _, phase := range []func(context.Context) error{k.fill, k.measureSize, k.compare, k.pages, k.console} {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	s.AddFinding("ready, after a restart on it", bench.Median(k.ready), "ms", report.Lower)
	return nil
}

func (z *StoreSize) generator() load.Options {
	return load.Options{Connections: z.Connections, Payload: load.FixedSize(load.FillPayload), Seed: 1}
}

// A filledStore is a data directory that successive engines reuse.
type filledStore struct {
	*StoreSize
	session *bench.Session
	dir     string
	keys    []string  // the account's API keys
	older   string    // cursor to the middle of its deliveries
	ready   []float64 // startup times in milliseconds
}

// open returns a testbed whose engine runs on the store. Closing it keeps the store.
func (k *filledStore) open(ctx context.Context, o bench.Options) (*bench.Testbed, error) {
	// Start the engine separately, because a testbed deletes its own directory.
	st, err := bench.NewTestbed(ctx, o, bench.TestbedOptions{System: report.Direct, Receiver: target.Options{Targets: 1}})
	if err != nil {
		return nil, err
	}
	accounts := 0
	if k.keys == nil {
		accounts = 1
	}
	began := clock.Now()
	engine, err := system.StartEngine(ctx, report.Engine, o.Config(), accounts, k.dir)
	if err != nil {
		return nil, errors.Join(err, st.Close())
	}
	if k.keys == nil {
		k.keys = engine.Keys
	} else {
		k.ready = append(k.ready, bench.Millis(clock.Now().Sub(began)))
	}
	engine.Keys, st.System = k.keys, engine
	return st, nil
}

// fill creates the finished deliveries and records that as a round.
func (k *filledStore) fill(ctx context.Context) (err error) {
	o := k.session.Options
	o.SettleWait = k.Rest
	st, err := k.open(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	c, closeClient, err := st.System.Client()
	if err != nil {
		return err
	}
	defer closeClient()
	b := bench.Measurement{Testbed: st, Plan: bench.Plan{System: report.Engine, Load: report.Load{Axis: axisFinished, Variant: "filling"}}}
	f := load.NewFiller(c, k.Count, load.MarkedLines(st.Run, "", st.Targets[0]))
	if err := k.run(ctx, &b, f); err != nil {
		return err
	}
	k.session.Progress.Status("filled: waiting for the engine to become idle")
	r, err := b.Finish(ctx, 1)
	if err != nil {
		return err
	}
	delete(r.Values, report.GeneratorCPU) // the filler runs in this process
	k.session.AddRound(r)
	k.addFillFindings(&b)
	return k.findOlder(st.System, f.Halfway())
}

// run runs the filler and takes a snapshot before and after.
func (k *filledStore) run(ctx context.Context, b *bench.Measurement, f *load.Filler) (err error) {
	if err := b.Testbed.Disk.Flush(); err != nil {
		return err
	}
	if b.Before, err = b.Testbed.Snapshot(ctx, child.DoMeasure); err != nil {
		return err
	}
	const guessedRate = 20_000 // per second; only determines the sampling interval
	length := time.Duration(k.Count) * time.Second / guessedRate
	sampling := bench.StartSampler(ctx, b.Testbed, length, f.Progress, func(s report.Sample) {
		k.session.Progress.Status("filling: %d of %d, %.0f delivered/s", f.Progress().Accepted, k.Count, s.Values[report.DeliveredRate])
	})
	err = f.Fill(ctx)
	b.Timeline = sampling.Finish()
	if err != nil {
		return err
	}
	b.Generated = f.Result()
	b.Loaded, err = b.Testbed.Snapshot(ctx, child.DoCounts)
	return err
}

func (k *filledStore) addFillFindings(b *bench.Measurement) {
	s, arrivals := k.session, b.Arrivals
	took := arrivals.LastArrival.Sub(b.Generated.Began)
	s.AddFinding("fill, until the last has arrived", bench.Millis(took), "ms", report.Lower)
	s.AddFinding("fill rate", bench.PerSecond(arrivals.Arrived, took), "/s", report.Higher)
	s.AddFinding("log after the fill", b.Settled.Metrics["harepost_log_bytes"], "B", report.Lower)
	rest := b.Settled.Counts.At.Sub(arrivals.LastArrival)
	s.AddFinding("at rest, after the last has arrived", bench.Millis(rest), "ms", report.Lower)
	if rest > k.Rest {
		s.AddNote("The engine was still busy %s after the fill: later rounds may include its compactions.", rest.Round(time.Second))
	}
}

func (k *filledStore) findOlder(engine *system.System, before time.Time) error {
	p, err := system.NewPager(engine)
	if err != nil {
		return err
	}
	defer p.Close()
	k.older, err = p.CursorBefore(before)
	return err
}

// measureSize records the store's size on disk while no engine is running.
func (k *filledStore) measureSize(context.Context) error {
	bytes, err := system.AllocatedBytes(k.dir)
	if err != nil {
		return err
	}
	k.session.AddFinding("data on disk after the fill", float64(bytes), "B", report.Lower)
	return nil
}

// compare alternates rounds on an empty store and on the filled one.
func (k *filledStore) compare(ctx context.Context) error {
	s := k.session
	s.AddNote("The filled store keeps growing with each round.")
	for number := 1; number <= s.Options.Rounds; number++ {
		for _, finished := range []int{0, k.Count} {
			if err := k.round(ctx, finished, number); err != nil {
				return fmt.Errorf("%s, round %d: %w", k.at(finished), number, err)
			}
		}
	}
	k.addPairedRatio("CPU per delivery", report.Lower, metricOf(report.CPU))
	k.addPairedRatio("delivered/s", report.Higher, metricOf(report.DeliveredRate))
	k.addPairedRatio("arrival p99", report.Lower, percentile(bench.LatencyArrival, 99))
	s.AddNote("A compaction falls into one round but is caused by many, and an empty store has none. Use several rounds, and prefer the ratios over all rounds.")
	k.addOverallRatio("CPU per delivery over all rounds, filled store against empty", report.CPU)
	k.addOverallRatio("written per payload byte over all rounds, filled store against empty", report.WrittenPerByte)
	return nil
}

const axisFinished = "finished"

// at labels the rounds on a store with that many finished deliveries.
func (k *filledStore) at(finished int) report.Load {
	return report.Load{Axis: axisFinished, Value: float64(finished)}
}

// round measures a closed loop against an engine that was just started.
func (k *filledStore) round(ctx context.Context, finished, number int) (err error) {
	s := k.session
	var st *bench.Testbed
	if finished == 0 {
		st, err = bench.NewTestbed(ctx, s.Options, bench.TestbedOptions{System: report.Engine, Receiver: target.Options{Targets: 1}})
	} else {
		st, err = k.open(ctx, s.Options)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	// Background work from startup must not count as delivery cost.
	if err := errors.Join(st.System.Settle(ctx, st.Options.SettleWait), st.Disk.Flush()); err != nil {
		return err
	}
	f := prepareFlow(s, flow{at: k.at(finished), generator: k.generator()}, st)
	if err := runFlows(ctx, s, number, []*runningFlow{f}, nil); err != nil {
		return err
	}
	if f.round, err = f.Finish(ctx, number); err != nil {
		return err
	}
	s.AddRound(f.round)
	return nil
}

// addPairedRatio reports the median ratio of filled to empty, and lists all ratios in a note.
func (k *filledStore) addPairedRatio(name string, better report.Direction, number func(report.Round) float64) {
	s := k.session
	name += ", filled store against empty"
	ratios := pairedRatios(s.Rounds(report.Engine, k.at(k.Count)), s.Rounds(report.Engine, k.at(0)), number)
	addRatio(s, name, better, ratios)
	s.AddNote("%s, by pairs of rounds: %.3f.", name, ratios)
}

// addOverallRatio reports the ratio of a metric's means, weighting rounds by their deliveries.
func (k *filledStore) addOverallRatio(name, metric string) {
	mean := func(finished int) float64 {
		var sum, deliveries float64
		for _, r := range k.session.Rounds(report.Engine, k.at(finished)) {
			sum += r.Values[metric] * r.Values[report.Arrived]
			deliveries += r.Values[report.Arrived]
		}
		return sum / max(deliveries, 1)
	}
	if empty := mean(0); empty > 0 {
		k.session.AddFinding(name, mean(k.Count)/empty, "×", report.Lower)
	}
}

// pageTimes is the number of requests for each page.
const pageTimes = 200

// pages measures list requests on a restarted engine, first with cold caches and then warm.
func (k *filledStore) pages(ctx context.Context) error {
	k.session.AddNote("The first page after a restart finds the engine's own caches empty; the system's page cache may have the files.")
	for _, kind := range []struct{ name, query string }{
		{"page of the newest", ""},
		{"page of the newest delivered", "&status=delivered"},
		{"page from the middle, by cursor", "&cursor=" + k.older},
	} {
		if err := k.page(ctx, kind.name, kind.query); err != nil {
			return fmt.Errorf("%s: %w", kind.name, err)
		}
	}
	return nil
}

func (k *filledStore) page(ctx context.Context, name, query string) (err error) {
	st, err := k.open(ctx, k.session.Options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	if err := st.System.Settle(ctx, k.Rest); err != nil {
		return err
	}
	p, err := system.NewPager(st.System)
	if err != nil {
		return err
	}
	defer p.Close()
	for _, when := range []string{", after a restart", ""} {
		latency, first, err := p.Pages(ctx, query, pageTimes)
		if err != nil {
			return err
		}
		k.addPageFindings(name+when, latency, first)
	}
	return nil
}

func (k *filledStore) addPageFindings(name string, d report.Distribution, first time.Duration) {
	k.session.AddFinding(name+", the first", bench.Millis(first), "ms", report.Lower)
	for _, percent := range []float64{50, 99} {
		k.session.AddFinding(fmt.Sprintf("%s, p%g", name, percent), histogram.Quantile(d, percent), "ms", report.Lower)
	}
	k.session.Progress.Line("%s: the first %.3f ms, p50 %.3f ms, p99 %.3f ms", name, bench.Millis(first), histogram.Quantile(d, 50), histogram.Quantile(d, 99))
}

// consoleTimes is the number of times that each request of the console is made.
const consoleTimes = 50

// console measures the console's other requests, after it has added dead letters.
func (k *filledStore) console(ctx context.Context) (err error) {
	dead := min(k.Count/10, 50_000)
	if err := k.addDeadLetters(ctx, dead); err != nil {
		return fmt.Errorf("add dead letters: %w", err)
	}
	k.session.AddNote("The console's requests follow one restart, with %d dead letters added.", dead)
	st, err := k.open(ctx, k.session.Options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	p, err := system.NewPager(st.System)
	if err != nil {
		return err
	}
	defer p.Close()
	for _, request := range []struct{ name, path string }{
		{"failures", "/v1/failures"},
		{"filter without a match", "/v1/deliveries?target_contains=absent&cursor=" + k.older},
		{"statistics", "/v1/stats"},
		{"destinations", "/v1/destinations?sort=pending"},
	} {
		latency, first, err := p.Gets(ctx, request.path, consoleTimes)
		if err != nil {
			return err
		}
		k.addPageFindings(request.name, latency, first)
	}
	return nil
}

// addDeadLetters sends n deliveries to a receiver that rejects them.
func (k *filledStore) addDeadLetters(ctx context.Context, n int) (err error) {
	gone, err := loopback.Serve("receiver", 1, func(c *fasthttp.RequestCtx) { c.Error("no such endpoint", fasthttp.StatusGone) })
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, gone.Close()) }()
	st, err := k.open(ctx, k.session.Options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	c, closeClient, err := st.System.Client()
	if err != nil {
		return err
	}
	defer closeClient()
	if err := load.NewFiller(c, n, load.MarkedLines(st.Run, "", "http://"+gone.Addr(0)+"/")).Fill(ctx); err != nil {
		return err
	}
	took, ok, err := watchMetrics(ctx, st, clock.Now(), time.Minute, func(m system.Metrics) bool { return m["harepost_deliveries_pending"] == 0 })
	if err == nil && !ok {
		return fmt.Errorf("deliveries are still pending after %s", took)
	}
	return err
}

package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/harepost/harepost/bench/report"
)

// StoreSize compares the cost of a delivery in an empty store and in one with millions of finished
// deliveries of the same account. It also measures listing those deliveries.
type StoreSize struct {
	Options
	Count       int           `name:"count" placeholder:"N" full:"10000000" quick:"100000" range:"100..67108864" help:"Finished deliveries in the filled store."`
	Connections int           `name:"connections" default:"256" range:"1..10000" help:"Connections of the generator."`
	Rest        time.Duration `name:"rest" placeholder:"DURATION" full:"5m" quick:"5s" help:"Maximum wait for the engine to become idle after the fill."`
}

// name implements bench.Scenario.
func (z *StoreSize) name() string { return "store-size" }

// complete implements bench.Scenario.
func (z *StoreSize) complete() error {
	setDefault(&z.Duration, sized(&z.Options, time.Second, 10*time.Second))
	return engineOnly(&z.Options)
}

// play implements bench.Scenario.
func (z *StoreSize) play(ctx context.Context, s *session) (err error) {
	s.set("finished deliveries", fmt.Sprintf("%d of one account, of %d bytes, made by batches of %d", z.Count, fillPayload, batchSends))
	s.set("rounds' connections", fmt.Sprintf("%d, closed loop, the same account", z.Connections))
	s.set("warm-up", *s.options.Warmup)
	s.set("measured", s.options.Duration)
	s.set("pages", fmt.Sprintf("%d deliveries, %d times each over one connection, engine idle", pageSize, pageTimes))
	if err := s.measureCeiling(ctx, z.generator()); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(z.Dir, "bench-*")
	if err != nil {
		return fmt.Errorf("create a data directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	k := &keptStore{StoreSize: z, session: s, dir: dir}
	for _, phase := range []func(context.Context) error{k.fill, k.weigh, k.compare, k.pages} {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	s.find("ready, after a restart on it", median(k.ready), "ms", report.Lower)
	return nil
}

func (z *StoreSize) generator() GeneratorOptions {
	return GeneratorOptions{Connections: z.Connections, Payload: FixedSize(fillPayload), Seed: 1}
}

// A keptStore is a data directory that successive engines reuse.
type keptStore struct {
	*StoreSize
	session *session
	dir     string
	keys    []string  // of its account
	older   string    // cursor to the middle of its deliveries
	ready   []float64 // startup times in milliseconds
}

// open returns a testbed whose engine runs on the store. Closing it keeps the store.
func (k *keptStore) open(ctx context.Context, o Options) (*stage, error) {
	// Start the engine separately, because a testbed deletes its own directory.
	st, err := newStage(ctx, o, stageOptions{system: report.Direct, receiver: ReceiverOptions{Targets: 1}})
	if err != nil {
		return nil, err
	}
	accounts := 0
	if k.keys == nil {
		accounts = 1
	}
	began := now()
	engine, err := startEngine(ctx, report.Engine, o.config(), accounts, k.dir)
	if err != nil {
		return nil, errors.Join(err, st.close())
	}
	if k.keys == nil {
		k.keys = engine.keys
	} else {
		k.ready = append(k.ready, millis(now().sub(began)))
	}
	engine.keys, st.system = k.keys, engine
	return st, nil
}

// fill creates the finished deliveries and records that as a round.
func (k *keptStore) fill(ctx context.Context) (err error) {
	o := k.session.options
	o.SettleWait = k.Rest
	st, err := k.open(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.close()) }()
	c, closeClient, err := st.system.client()
	if err != nil {
		return err
	}
	defer closeClient()
	b := bout{stage: st, plan: plan{system: report.Engine, load: report.Load{Axis: axisFinished, Variant: "filling"}}}
	f := newFiller(c, k.Count, markedLines(st.run, "", st.targets[0]))
	if err := k.run(ctx, &b, f); err != nil {
		return err
	}
	k.session.progress.passing("filled: waiting for the engine to become idle")
	r, err := b.finish(ctx, 1)
	if err != nil {
		return err
	}
	delete(r.Values, report.GeneratorCPU) // the filler runs in this process
	k.session.addRound(r)
	k.findFill(&b)
	return k.findOlder(st.system, f.halfway())
}

// run runs the filler and takes a snapshot before and after.
func (k *keptStore) run(ctx context.Context, b *bout, f *filler) (err error) {
	if err := b.stage.disk.flush(); err != nil {
		return err
	}
	if b.before, err = b.stage.look(ctx, doMeasure); err != nil {
		return err
	}
	const guessedRate = 20_000 // per second; only determines the sampling interval
	length := time.Duration(k.Count) * time.Second / guessedRate
	sampling := startSampler(ctx, b.stage, length, f.generating, func(s report.Sample) {
		k.session.progress.passing("filling: %d of %d, %.0f delivered/s", f.generating().Accepted, k.Count, s.Values[report.DeliveredRate])
	})
	err = f.fill(ctx)
	b.timeline = sampling.finish()
	if err != nil {
		return err
	}
	b.generated = f.generated()
	b.loaded, err = b.stage.look(ctx, doCounts)
	return err
}

func (k *keptStore) findFill(b *bout) {
	s, arrivals := k.session, b.arrivals
	took := arrivals.LastArrival.sub(b.generated.Began)
	s.find("fill, until the last has arrived", millis(took), "ms", report.Lower)
	s.find("fill rate", perSecond(arrivals.Arrived, took), "/s", report.Higher)
	s.find("log after the fill", b.settled.page["harepost_log_bytes"], "B", report.Lower)
	rest := b.settled.counts.At.sub(arrivals.LastArrival)
	s.find("at rest, after the last has arrived", millis(rest), "ms", report.Lower)
	if rest > k.Rest {
		s.note("The engine was still busy %s after the fill: later rounds may include its compactions.", rest.Round(time.Second))
	}
}

func (k *keptStore) findOlder(engine *system, before time.Time) error {
	p, err := newPager(engine)
	if err != nil {
		return err
	}
	defer p.close()
	k.older, err = p.cursorBefore(before)
	return err
}

// weigh records the store's size on disk while no engine is running.
func (k *keptStore) weigh(context.Context) error {
	bytes, err := allocatedBytes(k.dir)
	if err != nil {
		return err
	}
	k.session.find("data on disk after the fill", float64(bytes), "B", report.Lower)
	return nil
}

// compare alternates rounds on an empty store and on the filled one.
func (k *keptStore) compare(ctx context.Context) error {
	s := k.session
	s.note("The filled store keeps growing with each round.")
	for number := 1; number <= s.options.Rounds; number++ {
		for _, finished := range []int{0, k.Count} {
			if err := k.round(ctx, finished, number); err != nil {
				return fmt.Errorf("%s, round %d: %w", k.at(finished), number, err)
			}
		}
	}
	k.findRatio("CPU per delivery", report.Lower, metricOf(report.CPU))
	k.findRatio("delivered/s", report.Higher, metricOf(report.DeliveredRate))
	k.findRatio("arrival p99", report.Lower, percentile(latencyArrival, 99))
	s.note("A compaction falls into one round but is caused by many, and an empty store has none. Use several rounds, and prefer the ratios over all rounds.")
	k.findOverall("CPU per delivery over all rounds, filled store against empty", report.CPU)
	k.findOverall("written per payload byte over all rounds, filled store against empty", report.WrittenPerByte)
	return nil
}

const axisFinished = "finished"

// at labels the rounds on a store with that many finished deliveries.
func (k *keptStore) at(finished int) report.Load {
	return report.Load{Axis: axisFinished, Value: float64(finished)}
}

// round measures a closed loop against an engine that was just started.
func (k *keptStore) round(ctx context.Context, finished, number int) (err error) {
	s := k.session
	var st *stage
	if finished == 0 {
		st, err = newStage(ctx, s.options, stageOptions{system: report.Engine, receiver: ReceiverOptions{Targets: 1}})
	} else {
		st, err = k.open(ctx, s.options)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.close()) }()
	// Background work from startup must not count as delivery cost.
	if err := errors.Join(st.system.settle(ctx, st.options.SettleWait), st.disk.flush()); err != nil {
		return err
	}
	f := prepareFlow(s, flow{at: k.at(finished), generator: k.generator()}, st)
	if err := runFlows(ctx, s, number, []*flowing{f}, nil); err != nil {
		return err
	}
	if err := f.finish(ctx, number, 1); err != nil {
		return err
	}
	s.addRound(f.round)
	return nil
}

// findRatio reports the median ratio of filled to empty, and lists all ratios in a note.
func (k *keptStore) findRatio(name string, better report.Direction, number func(report.Round) float64) {
	s := k.session
	name += ", filled store against empty"
	ratios := pairedRatios(s.rounds(report.Engine, k.at(k.Count)), s.rounds(report.Engine, k.at(0)), number)
	addRatio(s, name, better, ratios)
	s.note("%s, by pairs of rounds: %.3f.", name, ratios)
}

// findOverall reports the ratio of a metric's means, weighting rounds by their deliveries.
func (k *keptStore) findOverall(name, metric string) {
	mean := func(finished int) float64 {
		var sum, deliveries float64
		for _, r := range k.session.rounds(report.Engine, k.at(finished)) {
			sum += r.Values[metric] * r.Values[report.Arrived]
			deliveries += r.Values[report.Arrived]
		}
		return sum / max(deliveries, 1)
	}
	if empty := mean(0); empty > 0 {
		k.session.find(name, mean(k.Count)/empty, "×", report.Lower)
	}
}

// pageTimes is the number of requests for each page.
const pageTimes = 200

// pages measures list requests on a restarted engine, first with cold caches and then warm.
func (k *keptStore) pages(ctx context.Context) error {
	k.session.note("The first page after a restart finds the engine's own caches empty; the system's page cache may have the files.")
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

func (k *keptStore) page(ctx context.Context, name, query string) (err error) {
	st, err := k.open(ctx, k.session.options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.close()) }()
	if err := st.system.settle(ctx, k.Rest); err != nil {
		return err
	}
	p, err := newPager(st.system)
	if err != nil {
		return err
	}
	defer p.close()
	for _, when := range []string{", after a restart", ""} {
		latency, first, err := p.pages(ctx, query, pageTimes)
		if err != nil {
			return err
		}
		k.findPage(name+when, latency, first)
	}
	return nil
}

func (k *keptStore) findPage(name string, d report.Distribution, first time.Duration) {
	k.session.find(name+", the first", millis(first), "ms", report.Lower)
	for _, percent := range []float64{50, 99} {
		k.session.find(fmt.Sprintf("%s, p%g", name, percent), quantile(d, percent), "ms", report.Lower)
	}
	k.session.progress.line("%s: the first %.3f ms, p50 %.3f ms, p99 %.3f ms", name, millis(first), quantile(d, 50), quantile(d, 99))
}

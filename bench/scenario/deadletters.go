package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/loopback"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/wake"
)

// DeadLetters creates dead letters, counts them, replays half, cancels the replay and purges the
// rest. Each phase is a round that shows the effect on concurrent fresh sends.
type DeadLetters struct {
	bench.Options `kong:"-"`    // only the Basics apply, and the command declares those
	Count         int           `name:"count" placeholder:"N" full:"1000000" quick:"20000" range:"100..67108864" help:"Dead letters to create."`
	ReplayRate    int           `name:"replay-rate" default:"5000" range:"1.." help:"Replays per second."`
	FreshRate     int           `name:"fresh-rate" default:"1000" range:"1.." help:"Fresh sends per second during all phases."`
	Alone         time.Duration `name:"alone" placeholder:"DURATION" full:"10s" quick:"3s" help:"How long to measure the fresh sends alone."`
}

// Name implements bench.Scenario.
func (d *DeadLetters) Name() string { return "dead-letters" }

// Complete implements bench.Scenario.
func (d *DeadLetters) Complete() error {
	return engineOnly(&d.Options)
}

// deadLetterRun is the state of one run of DeadLetters.
type deadLetterRun struct {
	o       *DeadLetters
	session *bench.Session
	client  *client.Client
	engine  *system.System

	target       *loopback.Server
	broken       atomic.Bool
	replayed     atomic.Int64
	duplicates   atomic.Uint64
	seen         *harness.SequenceSet
	freshSent    int64 // accepted in finished phases
	freshArrived atomic.Int64
	arrival      atomic.Pointer[histogram.Recorder]
	done         int64 // replays, as the engine counts them
}

// Execute implements bench.Scenario.
func (d *DeadLetters) Execute(ctx context.Context, s *bench.Session) (err error) {
	s.AddSetting("dead letters", d.Count)
	s.AddSetting("replays", fmt.Sprintf("%d/s", d.ReplayRate))
	s.AddSetting("fresh sends", fmt.Sprintf("%d/s, evenly", d.FreshRate))
	s.DisableBreakers()
	dir, err := os.MkdirTemp(d.Dir, "bench-*")
	if err != nil {
		return fmt.Errorf("create a data directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	a := &deadLetterRun{o: d, session: s, seen: harness.NewSequenceSet()}
	a.arrival.Store(histogram.NewRecorder())
	if a.target, err = loopback.Serve("receiver", 2, a.receive); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.target.Close()) }()
	if a.engine, err = system.StartEngine(ctx, report.Engine, s.Options.Config(), 1, dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.engine.Stop()) }()
	c, closeClient, err := a.engine.Client()
	if err != nil {
		return err
	}
	defer closeClient()
	a.client = c
	return a.runPhases(ctx)
}

// receive records fresh sends and replays. While broken is set, all but fresh sends get a 500.
func (a *deadLetterRun) receive(ctx *fasthttp.RequestCtx) {
	body := ctx.PostBody()
	if string(ctx.Path()) == "/fresh" {
		due, err := strconv.ParseInt(string(body), 10, 64)
		if err != nil {
			ctx.SetStatusCode(fasthttp.StatusBadRequest)
			return
		}
		a.freshArrived.Add(1)
		a.arrival.Load().Record(uint32(due), clock.Now().Sub(clock.Moment(due)))
		return
	}
	if a.broken.Load() {
		ctx.SetStatusCode(fasthttp.StatusInternalServerError)
		return
	}
	n, err := strconv.ParseUint(string(body), 10, 32)
	if err != nil || int(n) >= a.o.Count {
		ctx.SetStatusCode(fasthttp.StatusBadRequest)
		return
	}
	if a.seen.Add(uint32(n)) {
		a.replayed.Add(1)
	} else {
		a.duplicates.Add(1)
	}
}

func (a *deadLetterRun) runPhases(ctx context.Context) error {
	begin := time.Now()
	a.broken.Store(true)
	if err := a.fill(ctx); err != nil {
		return err
	}
	a.broken.Store(false)
	a.addDuration("fill", time.Since(begin))

	begin = time.Now()
	counted, err := a.client.StartReplay(ctx, client.Bulk{All: true, DryRun: true})
	if err != nil {
		return err
	}
	a.addDuration("dry run", time.Since(begin))
	if counted.Matched == nil || *counted.Matched != int64(a.o.Count) {
		return fmt.Errorf("a dry run matches %v of %d", counted.Matched, a.o.Count)
	}
	phases := []struct {
		name string
		work func(context.Context) error
	}{
		{"alone", func(ctx context.Context) error { return wake.After(ctx, a.o.Alone) }},
		{besideReplay, a.replayHalf},
		{"beside a purge", a.purge},
	}
	for i, phase := range phases {
		load := report.Load{Axis: "phase", Value: float64(i + 1), Variant: phase.name}
		if err := a.withFreshSends(ctx, load, phase.work); err != nil {
			return fmt.Errorf("%s: %w", phase.name, err)
		}
	}
	return a.settle(ctx)
}

// besideReplay names the phase that missing replays are charged to.
const besideReplay = "beside a replay"

// addDuration adds a duration to the report.
func (a *deadLetterRun) addDuration(name string, took time.Duration) {
	a.session.AddFinding(name, bench.Millis(took), "ms", report.Lower)
	a.session.Progress.Line("%s took %.1f s", name, took.Seconds())
}

// fill sends batches until Count deliveries are dead.
func (a *deadLetterRun) fill(ctx context.Context) error {
	to := "http://" + a.target.Addr(0) + "/dead"
	f := load.NewFiller(a.client, a.o.Count, func(b []byte, n uint32) []byte {
		return fmt.Appendf(b, `{"target":%q,"body":%d,"delivery":{"max_attempts":1}}`+"\n", to, n)
	})
	f.Eager = true
	if err := f.Fill(ctx); err != nil {
		return err
	}
	return a.until(ctx, "all deliveries are dead letters", func() (bool, error) { return a.none(ctx, "queued", "retrying") })
}

// none reports whether the account has no delivery in these statuses.
func (a *deadLetterRun) none(ctx context.Context, statuses ...string) (bool, error) {
	for _, s := range statuses {
		page, err := a.client.DeliveriesPage(ctx, client.Filter{Status: s, Limit: 1})
		if err != nil || len(page.Data) > 0 {
			return false, err
		}
	}
	return true, nil
}

// deadLetterWait bounds every wait of this scenario.
const deadLetterWait = 15 * time.Minute

func (a *deadLetterRun) until(ctx context.Context, what string, ok func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, deadLetterWait)
	defer cancel()
	if err := poll(ctx, ok); err != nil {
		return fmt.Errorf("wait until %s: %w", what, err)
	}
	return nil
}

func (a *deadLetterRun) replayHalf(ctx context.Context) error {
	j, err := a.client.StartReplay(ctx, client.Bulk{All: true, RatePerSecond: a.o.ReplayRate})
	if err != nil {
		return err
	}
	begin := time.Now()
	err = a.until(ctx, "half is replayed", func() (bool, error) {
		now, err := a.client.Job(ctx, j.JobID)
		return now.Done >= int64(a.o.Count)/2 || now.Status != client.JobRunning, err
	})
	if err != nil {
		return err
	}
	took := time.Since(begin)
	begin = time.Now()
	id := j.JobID
	if j, err = a.client.CancelJob(ctx, id); errors.Is(err, client.ErrConflict) { // the job has already finished
		j, err = a.client.Job(ctx, id)
	}
	if err != nil {
		return err
	}
	a.addDuration("stopping a replay", time.Since(begin))
	a.done = j.Done
	a.session.AddFinding("replayed", float64(j.Done), "", report.Neither)
	a.session.AddFinding("replayed per second", float64(j.Done)/took.Seconds(), "/s", report.Higher)
	return nil
}

func (a *deadLetterRun) purge(ctx context.Context) error {
	begin := time.Now()
	j, err := a.client.Purge(ctx, client.Bulk{All: true})
	if err == nil {
		j, err = a.client.WaitJob(ctx, j, nil)
	}
	a.addDuration("purge", time.Since(begin))
	a.session.AddFinding("purged", float64(j.Done), "", report.Neither)
	return err
}

// settle waits for pending deliveries and checks the totals. A missing replay counts as lost.
func (a *deadLetterRun) settle(ctx context.Context) error {
	err := a.until(ctx, "nothing is pending", func() (bool, error) { return a.none(ctx, "queued", "retrying") })
	if err != nil {
		return err
	}
	left, err := a.client.StartReplay(ctx, client.Bulk{All: true, DryRun: true})
	if err != nil {
		return err
	}
	leftOver := int64(0)
	if left.Matched != nil {
		leftOver = *left.Matched
	}
	missing := a.done - a.replayed.Load()
	a.session.AddFinding("dead letters left", float64(leftOver), "", report.Lower)
	a.session.AddFinding("replays missing", float64(missing), "", report.Lower)
	a.session.AddFinding("replays twice", float64(a.duplicates.Load()), "", report.Lower)
	for _, r := range a.session.Report.Rounds {
		if r.Load.Variant == besideReplay {
			r.Values[report.Lost] += float64(missing)
		}
	}
	if leftOver > 0 {
		return fmt.Errorf("%d dead letters were not purged", leftOver)
	}
	return nil
}

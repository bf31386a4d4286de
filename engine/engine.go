package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/clock"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/internal/delivery/dispatch"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/internal/delivery/transform"
	"github.com/harepost/harepost/engine/internal/intake/admission"
	"github.com/harepost/harepost/engine/internal/intake/budget"
	"github.com/harepost/harepost/engine/internal/intake/messages"
	"github.com/harepost/harepost/engine/internal/objects/accounts"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/objects/queues"
	"github.com/harepost/harepost/engine/internal/objects/receivers"
	"github.com/harepost/harepost/engine/internal/objects/schedules"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/internal/upkeep/descent"
	"github.com/harepost/harepost/engine/internal/upkeep/erasure"
	"github.com/harepost/harepost/engine/internal/upkeep/jobs"
	"github.com/harepost/harepost/engine/internal/upkeep/retention"
	"github.com/harepost/harepost/engine/internal/upkeep/shipping"
	"github.com/harepost/harepost/engine/internal/upkeep/space"
	"github.com/harepost/harepost/engine/internal/upkeep/timecheck"
	"github.com/harepost/harepost/engine/internal/vault"
	"github.com/harepost/harepost/engine/internal/views/census"
	"github.com/harepost/harepost/engine/internal/views/customers"
	"github.com/harepost/harepost/engine/internal/views/events"
	"github.com/harepost/harepost/engine/internal/views/finder"
	"github.com/harepost/harepost/engine/internal/views/history"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/engine/internal/views/trail"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/audit"
	"github.com/harepost/harepost/internal/condition"
	"github.com/harepost/harepost/internal/private"
	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/scheduler"
)

// Subdirectories of the engine's directory.
const (
	walDir   = "wal"
	stateDir = "state"
	statsDir = "stats"
)

// clockFile holds the engine's own time between two runs.
const clockFile = "clock"

// Engine accepts sends and delivers them. It is safe for concurrent use.
type Engine struct {
	opts Options
	dir  string
	core *core.Core
	log  Log
	run  *runner.Runner

	current atomic.Pointer[state.State] // see state

	// Admission of sends.
	limiter *admission.Limiter
	lookups *admission.Lookups
	gate    *admission.Gate
	space   *space.Monitor
	quota   *retention.Quota

	// The path of a delivery.
	ids         idSource
	messages    *messages.Service
	attempts    dispatch.Options
	vault       *vault.Vault
	commits     committer
	dispatching atomic.Pointer[dispatch.Dispatcher] // replaced in each term; a follower's has term 0

	// The remaining features.
	accounts     *accounts.Service
	catalog      *catalog.Service
	destinations *destinations.Service
	queues       *queues.Service
	customers    *customers.Service
	receivers    *receivers.Service
	census       *census.Census
	reads        *reads.Reader
	history      *history.Service
	finder       *finder.Service
	jobs         *jobs.Service
	schedules    *schedules.Service
	retention    *retention.Service
	events       *events.Reporter
	compactor    *space.Compactor
	scrubber     *erasure.Scrubber
	stats        *stats.Collector
	timecheck    *timecheck.Service
	trail        *trail.Service
	backups      backups
	descent      *descent.Keeper
	feed         *shipping.Feed
	conditions   *condition.Board

	doors   doors
	private private.Services

	compacted atomic.Uint64 // files that compactions have created

	started   chan struct{}  // closed when Open is done with the stores
	past      sync.WaitGroup // dispatchers of earlier terms with attempts in flight
	closeOnce sync.Once
	closeErr  error
}

// Open opens or creates the engine in dir. It returns when every acknowledged send is readable and
// attempts have started.
func Open(dir string, o Options) (*Engine, error) {
	o.withDefaults()
	if o.Transport == nil {
		return nil, errors.New("engine: Options.Transport is required")
	}
	opened := make(chan struct{})
	defer close(opened)
	o.State.CompactAfter = opened
	e := newEngine(dir, o)
	if err := e.openStores(dir); err != nil {
		return nil, err
	}
	if err := e.vault.Unlock(e.state().Directory()); err != nil && o.Replica != nil && !o.Replica.LeadsAlone() {
		e.logLocked(err)
	} else if err != nil {
		return nil, errors.Join(err, e.log.Close(), e.state().Close())
	}
	e.addTasks()
	e.space.Init(e.state()) // the first periodic check is a second away
	close(e.started)
	e.commits.start()
	e.run.Start()
	if err := e.log.Start(); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

// newEngine connects the parts of an engine. openStores adds those that depend on the disk.
func newEngine(dir string, o Options) *Engine {
	clk := clock.New(o.Now, o.Elapsed)
	o.Now = clk.Now
	e := &Engine{opts: o, dir: dir, started: make(chan struct{})}
	e.core = core.New(&e.current, clk, o.Logger, e.onFailure)
	e.core.Space, e.core.Tracer = sharedSpace{e}, o.Tracer
	e.run = runner.New(e.core)
	e.timecheck = timecheck.New(e.core, o.FS, o.FS.PathJoin(dir, clockFile), timecheck.Hooks{
		WentBack: func() { e.dispatcher().EndWaits() },
		Certain:  e.resumeUndecided,
	})
	e.commits.init(e)
	e.descent = descent.New(e.core, descent.Options{
		FS: o.FS, StateDir: o.FS.PathJoin(dir, stateDir), Looks: o.BacksUp, Activated: func() { e.dispatcher().Activate() },
	})
	e.feed = shipping.NewFeed(e.core)
	inspect := func() *schedbridge.Inspector { return e.dispatcher().Inspector() }

	e.limiter = admission.NewLimiter(e.ratePerMinute)
	e.lookups = admission.NewLookups()
	e.gate = admission.NewGate(e.core.Context(), o.SendsAtOnce, admission.Backlog{
		Total: func() (int, int) { return e.dispatcher().Waiting() },
		Of:    func(a AccountID) int { return e.dispatcher().WaitingOf(a) },
	})
	e.vault = vault.New(e.core, o.Keyring)
	e.trail = trail.New(e.core, trail.Options{
		Retain: o.RetainAudit,
		NewID:  func() audit.ID { return audit.ID(e.ids.next(o.Now())) },
	})
	e.core.Trail = e.trail
	e.compactor = space.NewCompactor(e.core)
	e.scrubber = erasure.NewScrubber(e.core, erasure.Options{
		Settle:      machine{e}.Settle,
		ScrubLog:    e.scrubLog,
		CheckCopies: e.backups.checkScrubbed,
		Compacted:   e.compacted.Load,
	})
	e.retention = retention.New(e.core, retention.Periods{
		Finished:    o.RetainFinished,
		Dead:        o.RetainDead,
		Payload:     o.RetainPayload,
		Idempotency: max(o.IdempotencyWindow, messages.IdempotencyWindow),
		Messages:    o.FanOut.RetainMessages,
	})
	e.accounts = accounts.New(e.core, e.vault, accounts.Options{
		KeysPerAccount:    o.KeysPerAccount,
		DomainsPerAccount: o.DomainsPerAccount,
		SendsEvents:       o.Events.Target != nil,
		EventSecret:       o.Events.Secret,
		AdminToken:        o.AdminToken,
		LookupTXT:         o.Transport.LookupTXT,
		Deleted:           e.retention.SweepSoon,
	})
	budgets := budget.New(e.core, o.FanOut.BudgetBytes, func() { e.jobs.Wake() })
	e.catalog = catalog.New(e.core, e.vault, catalog.Options{
		EndpointsPerApp: o.FanOut.EndpointsPerApp,
		Ed25519:         o.FanOut.Ed25519,
		RetainDeleted:   o.FanOut.RetainMessages,
		NewID:           func() fanout.ID { return fanout.IDOf(e.ids.next(o.Now())) },
		Covers:          e.covers,
		Budgets:         budgets,
		AppDeleted:      func(a AccountID) { e.jobs.AppDeleted(a) },
		CreateAccount:   e.accounts.CreateOrgAccount,
	})
	e.destinations = destinations.New(e.core, inspect, o.SettingsPerAccount)
	e.queues = queues.New(e.core, func(ctx context.Context, a AccountID, q *Queue) (int64, error) {
		return e.jobs.DeleteQueue(ctx, a, q)
	})
	e.finder = finder.New(e.core, e.destinations.Names, max(o.IdempotencyWindow, messages.IdempotencyWindow))
	e.stats = stats.New(e.core, o.FS, o.FS.PathJoin(dir, statsDir))
	e.customers = customers.New(e.core, e.catalog, e.destinations, e.stats, customers.Options{ConsoleURL: o.ConsoleURL, NamesInMetrics: o.NamesInMetrics})
	e.core.Customers = e.customers
	e.reads = reads.New(e.core, e.vault, e.destinations.WaitingFor)
	e.history = history.New(e.core, e.vault, e.destinations.WaitingFor)
	e.messages = messages.New(e.core, e.vault, e.catalog, messages.Options{
		Intake:   intake{e},
		Gate:     e.gate,
		Budgets:  budgets,
		Attempts: len(o.FanOut.RetrySchedule) + 1,
		Timeout:  o.FanOut.Timeout,
		Probe:    e.probeEndpoint,
	})
	e.jobs = jobs.New(e.core, e.reads, jobs.Options{
		JobsPerAccount: o.JobsPerAccount,
		Busy:           func(id DeliveryID) bool { return e.dispatcher().Busy(id) },
		NextID:         e.ids.next,
		Catalog:        e.catalog,
		Messages:       e.messages,
		Budgets:        budgets,
		Queues:         e.queues,
		Probe:          e.probeEndpoint,

		Vault:     e.vault,
		ProbeLane: func(l state.Lane) { e.dispatcher().Probe(l) },
		NoteLane:  e.destinations.NoteLane,
	})
	e.schedules = schedules.New(e.core, e.catalog, intake{e})
	pool := script.NewPool(script.Options{Program: o.FanOut.ScriptProgram, Children: o.FanOut.ScriptProcesses, Memory: o.Memory, Logger: o.Logger})
	scripts := &transform.Transformer{Pool: pool, Metrics: e.core.Metrics, Covers: e.covers}
	e.receivers = receivers.New(receivers.Options{Core: e.core, Catalog: e.catalog, History: e.history, Messages: e.messages, Jobs: e.jobs, Scripts: scripts})
	e.census = census.New(e.core)
	monitor := messages.NewMonitor(e.messages, o.FanOut.DisableAfter)
	e.catalog.OnEndpointChange(monitor)
	e.attempts = dispatch.Options{
		Core: e.core, Vault: e.vault, Catalog: e.catalog, Destinations: e.destinations, Reads: e.reads, Monitor: monitor,
		Budgets:   budgets,
		Refusals:  &dispatch.Refusals{Core: e.core, Egress: o.Transport, Trusted: e.Trusted},
		Egress:    o.Transport,
		Scripts:   scripts,
		Callbacks: callbackIntake{e},
		Covers:    e.covers,
		Trusted:   e.Trusted,
		Schedule:  o.FanOut.RetrySchedule,
		Scheduler: scheduler.Options{
			Slots: o.MaxInFlight, LongSlots: o.MaxLongInFlight, PayloadBytes: o.MaxPayloadBytesInFlight,
			LaneConcurrency: o.LaneConcurrency, TripAfter: o.BreakerFailures,
		},
	}
	e.dispatching.Store(dispatch.New(&e.attempts, 0))
	e.conditions = e.newBoard()
	e.events = events.New(e.core, o.Events, events.Sources{
		Board: e.conditions, Reads: e.reads, Inspect: inspect, NameOf: e.destinations.NameOf, AppOf: e.catalog.AppOfEndpoint,
	}, e.sendEvent)
	e.doors, e.private = e.newDoors(), e.newPrivate()
	e.registerGauges()
	return e
}

// onFailure prevents new attempts and notifies the engine's owner.
func (e *Engine) onFailure(err error) {
	e.dispatcher().Halt()
	if e.opts.Failed != nil {
		e.opts.Failed(err)
	}
}

// state returns the current state. Outside of Open, Close and the applier, its rows must be read
// through the core, because a snapshot may replace it.
func (e *Engine) state() *state.State { return e.current.Load() }

// dispatcher returns the current term's dispatcher. A follower's is empty.
func (e *Engine) dispatcher() *dispatch.Dispatcher { return e.dispatching.Load() }

// openStores opens the state and the log, and applies the committed entries that the state lacks.
func (e *Engine) openStores(dir string) error {
	if err := e.opts.FS.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("engine: make %s: %w", dir, err)
	}
	if err := e.removeBackup(); err != nil { // left by a crash
		return err
	}
	if err := e.prepareState(); err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	reserve := e.opts.fitSizes(dir)
	e.space = space.NewMonitor(e.core, e.opts.FS, dir, reserve, e.compactor)
	e.quota = e.retention.NewQuota(e.opts.MaxDataBytes, e.opts.LogBytes, e.opts.IdempotencyWindow, e.compactor.RequestAll)
	so := &e.opts.State
	so.FS = space.LimitCompactions(e.opts.FS, min(e.opts.LogSegmentBytes+2*so.MemTableBytes, reserve), &e.compacted)
	so.Logger, so.Durable = e.opts.Logger, e.release
	so.Failed = e.core.Fail
	st, err := state.Open(e.opts.FS.PathJoin(dir, stateDir), *so)
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	open := openWAL
	if e.opts.Replica != nil {
		open = e.opts.Replica.OpenLog
	}
	log, err := open(LogOptions{
		FS:           e.opts.FS,
		Dir:          e.opts.FS.PathJoin(dir, walDir),
		SegmentBytes: e.opts.LogSegmentBytes,
		ReserveBytes: reserve,
		QueueBytes:   e.opts.LogQueueBytes,
		LogBytes:     e.opts.LogBytes,
		Applied:      st.Applied(),
		Low:          st.Low(),
		Machine:      machine{e},
		Observe:      e.core.Metrics.ObserveCommit,
		Now:          e.opts.Now,
		Logger:       e.opts.Logger,
	})
	if err != nil {
		return errors.Join(fmt.Errorf("engine: %w", err), st.Close())
	}
	e.current.Store(st)
	e.stats.Load()
	if err = e.replay(log); err == nil {
		err = e.descent.Load(st)
	}
	if err != nil {
		return errors.Join(err, log.Close(), st.Close())
	}
	e.log, e.core.Log = log, log
	e.openFeed()
	return nil
}

// prepareState completes a replacement of the state that the last run did not finish.
func (e *Engine) prepareState() error {
	if e.opts.Replica != nil {
		restore, err := e.opts.Replica.Prepare(e.opts.FS, e.dir)
		if err != nil {
			return err
		}
		if restore != "" {
			if err := e.offerState(restore); err != nil {
				return err
			}
		}
	}
	return e.adoptState()
}

// replayBytes is about how much of the log goes into one batch of the state.
const replayBytes = 1 << 20

// replay brings the state up to date with the log. Commands of one index are applied together.
func (e *Engine) replay(log Log) error {
	st := e.state()
	low, applied := st.Low(), st.Applied()
	if first := log.FirstIndex(); first > low {
		return fmt.Errorf("engine: the log begins at %d, the state needs it from %d: entries are missing", first, low)
	}
	began := e.opts.Now()
	var batch []state.Entry
	size := 0
	flush := func() error {
		if len(batch) == 0 {
			return nil
		}
		if err := st.Apply(batch, nil); err != nil {
			return err
		}
		e.stats.Count(batch)
		e.timecheck.Replayed(batch)
		batch, size = batch[:0], 0
		return nil
	}
	err := log.Replay(low, func(c Committed) error {
		entry := state.Entry{Index: c.Index, Command: bytes.Clone(c.Cmd)}
		if size >= replayBytes && entry.Index != e.commits.lastSeen {
			if err := flush(); err != nil {
				return err
			}
		}
		e.commits.lastSeen = entry.Index
		if entry.Index <= applied {
			return st.Rebuild(entry)
		}
		batch = append(batch, entry)
		size += len(c.Cmd)
		return nil
	})
	if err == nil {
		err = flush()
	}
	if err != nil {
		return fmt.Errorf("engine: replay the log from %d: %w", low, err)
	}
	e.opts.Logger.Info("log replayed", "from", low, "applied", st.Applied(),
		"entries", st.Applied()+1-low, "pending", st.Pending(), "took", e.opts.Now().Sub(began))
	return nil
}

// Close stops accepting sends and waits up to DrainTimeout for the attempts in flight. It then
// records them, flushes the state and closes the stores. After a failure it only closes the stores.
// It may be called twice.
func (e *Engine) Close() error {
	e.closeOnce.Do(func() { e.closeErr = e.shutdown() })
	return e.closeErr
}

func (e *Engine) shutdown() error {
	e.core.Stop()
	e.run.Wait()
	last := e.dispatcher()
	drained := last.Stop(e.opts.DrainTimeout)
	unfinished := last.Counts().InFlight
	e.accounts.SaveLastUseAtClose()
	err := e.log.Close()
	e.commits.close()
	if e.core.Err() == ErrClosed { // not failed
		err = errors.Join(err, e.flushAtClose())
		if err := errors.Join(e.stats.Save(), e.timecheck.Save()); err != nil {
			e.opts.Logger.Warn("a file was not saved at shutdown", "error", err)
		}
	}
	if !drained {
		// Their records cannot be appended, so the attempts will be repeated. Finished attempts
		// are on disk by now, even if the caller stops waiting for Close.
		e.opts.Logger.Warn("attempts in flight exceeded the drain timeout; they will be repeated after the next start", "attempts", unfinished)
	}
	last.Abandon()
	last.Wait()
	if begun := e.dispatcher(); begun != last { // a term began meanwhile
		begun.Stop(0)
		begun.Abandon()
		begun.Wait()
	}
	e.past.Wait()
	e.attempts.Scripts.Pool.Close()
	e.core.CloseReads()
	return errors.Join(err, e.state().Close())
}

// flushAtClose flushes the state so that the next start needs no replay. The wait is bounded,
// because the disk may stay full and the log already holds all the data.
func (e *Engine) flushAtClose() error {
	if e.state().NoSpace() != nil {
		e.opts.Logger.Warn("the disk has no space to flush the state, the next start replays the log")
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeFlushWait)
	defer cancel()
	err := e.state().FlushContext(ctx)
	if ctx.Err() != nil {
		e.opts.Logger.Warn("flushing the state timed out, the next start replays the log", "no_space", e.state().NoSpace() != nil)
		return nil
	}
	return err
}

// closeFlushWait is much longer than a flush takes on a disk with free space.
const closeFlushWait = 20 * time.Second

package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// Subdirectories of the engine's directory.
const (
	walDir   = "wal"
	stateDir = "state"
)

// Engine accepts sends and delivers them. It is safe for concurrent use.
type Engine struct {
	opts Options
	dir  string

	log         Log
	commits     committer
	stored      atomic.Pointer[state.State] // replaced by Machine.Restore
	dispatching atomic.Pointer[dispatcher]  // replaced in each term; a follower's has term 0
	term        atomic.Uint64               // the current term, or 0 unless this node is the leader
	metrics     *engineMetrics

	past sync.WaitGroup // dispatchers of earlier terms with attempts in flight

	ids      idSource
	flights  flights
	limiter  limiter
	gate     gate // admission control for sends
	lookups  lookups
	refusals refusals
	vault    vault
	lastUse  lastUse
	control  sync.Mutex // one decision about deliveries at a time
	clerk    clerk
	admin    sync.Mutex // one change of accounts, keys or domains at a time
	reads    reads
	chores   sync.RWMutex // held shared by long background reads, so that Restore waits for them
	backups  backups

	background sync.WaitGroup
	started    chan struct{} // closed when Open is done with the stores

	ctx    context.Context // canceled when the engine fails or is closed
	cancel context.CancelFunc

	space diskSpace

	sweeping chan struct{} // asks the maintenance loop to sweep a deleted account
	retained cutoffs       // bounds of the last complete pass; owned by the maintenance loop
	released state.Order   // where releaseOrders resumes; owned by the maintenance loop
	quota    quota

	compactor compactor
	events    events
	operator  operatorSecrets

	settings   settingLocks
	lanes      laneCache
	urls       laneCache // by account and Target.URLHash
	laneTotals laneTotals

	failOnce  sync.Once
	failure   atomic.Pointer[error] // set before ctx is canceled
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
	e := &Engine{
		opts:    o,
		dir:     dir,
		started: make(chan struct{}),

		sweeping: make(chan struct{}, 1),
	}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.commits.init(e)
	e.vault.keys = o.Keyring
	e.quota.max = o.MaxDataBytes
	e.limiter.rate = e.ratePerMinute
	e.gate.init(e.opts.SendsAtOnce)
	e.gate.throttle.engine = e
	e.dispatching.Store(newDispatcher(e, 0))
	e.gate.throttle.young = func(a AccountID) int { return e.dispatcher().waitingOf(a) }
	e.clerk.init()
	e.compactor.init()
	e.events.engine = e
	e.operator.adminToken, e.operator.eventSecret = o.AdminToken, o.Events.Secret
	e.space.init()
	e.lookups.init()
	e.metrics = newEngineMetrics(e)
	if err := e.openStores(dir); err != nil {
		return nil, err
	}
	if err := e.vault.unlock(e.state().Directory()); err != nil && o.Replica != nil && !o.Replica.LeadsAlone() {
		e.logLocked(err)
	} else if err != nil {
		return nil, errors.Join(err, e.log.Close(), e.state().Close())
	}
	e.space.short.Store(e.space.check(e) != nil) // the first periodic check is a second away
	close(e.started)
	e.commits.start()
	e.background.Go(e.maintain)
	e.background.Go(e.runJobs)
	e.background.Go(e.compact)
	e.background.Go(e.watchEvents)
	if err := e.log.Start(); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

// state returns the current state. A replicated log may replace it, so a caller that reads rows
// must hold reads or chores.
func (e *Engine) state() *state.State { return e.stored.Load() }

// dispatcher returns the current term's dispatcher. A follower's is empty.
func (e *Engine) dispatcher() *dispatcher { return e.dispatching.Load() }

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
	e.space.reserve = e.opts.fitSizes(dir)
	so := &e.opts.State
	so.FS = compactionFS{e.opts.FS, min(e.opts.LogSegmentBytes+2*so.MemTableBytes, e.space.reserve)}
	so.Logger, so.Durable = e.opts.Logger, e.release
	so.Failed = e.fail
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
		ReserveBytes: e.space.reserve,
		QueueBytes:   e.opts.LogQueueBytes,
		LogBytes:     e.opts.LogBytes,
		Applied:      st.Applied(),
		Low:          st.Low(),
		Machine:      machine{e},
		Observe:      e.metrics.observeCommit,
		Now:          e.opts.Now,
		Logger:       e.opts.Logger,
	})
	if err != nil {
		return errors.Join(fmt.Errorf("engine: %w", err), st.Close())
	}
	e.stored.Store(st)
	if err := e.replay(log); err != nil {
		return errors.Join(err, log.Close(), st.Close())
	}
	e.log = log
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
		err := st.Apply(batch, nil)
		batch, size = batch[:0], 0
		return err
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

// restore loads the pending deliveries into the scheduler.
func (d *dispatcher) restore() error {
	e := d.engine
	dir := e.state().Directory()
	for _, a := range slices.Concat(dir.Suspended(), dir.Deleted()) {
		d.syncAccount(a)
	}
	dir.EachSetting(func(set lane.Setting) {
		d.setLimits(&set, state.Lane{Account: set.Account, Destination: set.Destination}, false)
	})
	err := e.state().Lanes(func(l state.Lane, first state.Position) {
		d.sched.Restore(laneKey(l), schedulerPosition(first), d.now())
	})
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	e.state().EachYoung(func(y *state.Young) {
		e.ids.observe(y.ID)
		e.lanes.learn(y.Lane(), y.Accept.Record)
		d.addYoung(y, y.Index(), d.now())
	})
	return nil
}

// Ready returns nil while sends are accepted. It returns ErrNotLeader on a follower, ErrOverloaded
// while the disk is full, and ErrStorageFull while the data is at its limit. Any other error means
// that the engine has failed or is closed.
func (e *Engine) Ready() error {
	if err := e.ended(); err != nil {
		return err
	}
	if e.term.Load() == 0 {
		return ErrNotLeader
	}
	if e.space.isShort() {
		return fmt.Errorf("%w: the disk is full", ErrOverloaded)
	}
	if e.quota.isFull() {
		return ErrStorageFull
	}
	return nil
}

// ended returns ErrUnknown after a failure, ErrClosed once Close has begun, and nil otherwise.
func (e *Engine) ended() error {
	stopped := e.ctx.Err() != nil // read first, so that a failure is never reported as ErrClosed
	if err := e.failedErr(); err != nil || !stopped {
		return err
	}
	return ErrClosed
}

// failedErr returns ErrUnknown with its cause if the engine has failed, and nil otherwise.
func (e *Engine) failedErr() error {
	if cause := e.failure.Load(); cause != nil {
		return fmt.Errorf("%w: %w", ErrUnknown, *cause)
	}
	return nil
}

// fail stops the engine permanently. Waiters get ErrUnknown, no new attempt starts, and
// Options.Failed is called.
func (e *Engine) fail(err error) {
	e.failOnce.Do(func() {
		cause := err
		e.failure.Store(&cause)
		e.cancel()
		e.commits.waiters.abort(err)
		e.dispatcher().halt()
		if e.opts.Failed != nil {
			e.opts.Failed(err)
		}
	})
}

// Close stops accepting sends and waits up to DrainTimeout for the attempts in flight. It then
// records them, flushes the state and closes the stores. After a failure it only closes the stores.
// It may be called twice.
func (e *Engine) Close() error {
	e.closeOnce.Do(func() { e.closeErr = e.shutdown() })
	return e.closeErr
}

func (e *Engine) shutdown() error {
	e.cancel()
	e.background.Wait()
	last := e.dispatcher()
	drained := last.stop(e.opts.DrainTimeout)
	e.saveLastUseAtClose()
	err := e.log.Close()
	e.commits.close()
	if e.ended() == ErrClosed { // not failed
		err = errors.Join(err, e.flushAtClose())
	}
	if !drained {
		// Their records cannot be appended, so the attempts will be repeated. Finished attempts
		// are on disk by now, even if the caller stops waiting for Close.
		e.opts.Logger.Warn("attempts in flight exceeded the drain timeout; they will be repeated after the next start")
	}
	last.wait()
	if begun := e.dispatcher(); begun != last { // a term began meanwhile
		begun.stop(0)
		begun.wait()
	}
	e.past.Wait()
	e.reads.close()
	return errors.Join(err, e.state().Close())
}

// flushAtClose saves the next start a replay. The wait is bounded, because the disk may stay full
// and the log has everything.
func (e *Engine) flushAtClose() error {
	if e.state().NoSpace() != nil {
		e.opts.Logger.Warn("the disk has no space to flush the state, the next start replays the log")
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeFlushWait)
	defer cancel()
	err := e.state().FlushContext(ctx)
	if ctx.Err() != nil {
		e.opts.Logger.Warn("the state is not flushed in time, the next start replays the log", "no_space", e.state().NoSpace() != nil)
		return nil
	}
	return err
}

// closeFlushWait is much longer than a flush takes on a disk with free space.
const closeFlushWait = 20 * time.Second

// idSource generates ids that ascend within the process, even if the clock jitters.
//
// If the clock is set back by more than idsAhead, the ids follow it. An id is also the due time of
// the first attempt, which must not be delayed by the clock's error. The random half keeps such
// ids distinct from earlier ones.
type idSource struct{ last atomic.Uint64 }

// idsAhead is how far the time in an id may be ahead of the clock.
const idsAhead = time.Second

func (s *idSource) next(now time.Time) DeliveryID {
	want, limit := delivery.Sequence(now), delivery.Sequence(now.Add(idsAhead))
	for {
		last := s.last.Load()
		seq := max(want, last+1)
		if seq > limit {
			seq = want
		}
		if s.last.CompareAndSwap(last, seq) {
			return delivery.MakeID(seq, rand.Uint64())
		}
	}
}

// observe makes later ids larger than id.
func (s *idSource) observe(id DeliveryID) {
	if seq := id.Sequence(); seq > s.last.Load() {
		s.last.Store(seq)
	}
}

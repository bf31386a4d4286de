package engine

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/internal/limits/space"
	"github.com/harepost/harepost/engine/state"
)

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
	e.warnOfUnusedStates()
	reserve := e.opts.fitSizes(dir)
	e.space = space.NewMonitor(e.core, e.opts.FS, dir, reserve, e.compactor)
	e.quota = e.retention.NewQuota(e.opts.MaxDataBytes, e.opts.LogBytes, e.opts.IdempotencyWindow, e.compactor.RequestAll)
	e.outlook = space.NewOutlook(e.space, e.quota, space.OutlookOptions{
		Finished: e.opts.RetainFinished, Payloads: e.opts.RetainPayload, Messages: e.opts.FanOut.RetainMessages,
		IdempotencyWindow: e.opts.IdempotencyWindow, LimitBytes: e.opts.MaxDataBytes, InCluster: e.opts.Replica != nil,
	})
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
		FS:           &e.logDisk,
		Dir:          e.logDisk.dir,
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
		err = e.lineages.Load(st)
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
	if e.opts.Replica == nil {
		return nil // a single server receives no state, so a newStateDir is the operator's
	}
	restore, err := e.opts.Replica.Prepare(e.opts.FS, e.dir)
	if err != nil {
		return err
	}
	if restore != "" {
		if err := e.offerState(restore); err != nil {
			return err
		}
	}
	return e.adoptState()
}

// oldStateDir is where an operator, or a replacement by a release up to 0.8.0, may have left a state.
const oldStateDir = "state.old"

// warnOfUnusedStates logs the states beside the engine's own. They are never deleted, because they
// may be the only copy of the data.
func (e *Engine) warnOfUnusedStates() {
	for _, name := range []string{oldStateDir, newStateDir} {
		dir := e.opts.FS.PathJoin(e.dir, name)
		if _, err := e.opts.FS.Stat(dir); err == nil {
			e.opts.Logger.Warn("the data directory has an unused state, which erasure does not reach; "+
				"delete it once the server runs with all its data", "dir", dir)
		}
	}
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
		if err := st.Apply(batch); err != nil {
			return err
		}
		e.countEntries(batch)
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

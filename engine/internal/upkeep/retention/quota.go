package retention

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/state"
)

// A Quota keeps the data within a size limit by dropping the oldest finished deliveries of the
// largest accounts. Sends are refused if none are left, or as far as they outrun the steps. Pending
// deliveries are unaffected.
//
// It pauses after each step, because the log shrinks with a delay and the next step must see the
// result. Steps are sized in bytes rather than time, since the clock may have leapt.
type Quota struct {
	core     *core.Core
	service  *Service
	compact  func()
	logBytes int64
	window   time.Duration // for which an eventId outlives its message
	max      int64         // 0 means no limit

	full   atomic.Bool  // sends are refused
	used   atomic.Int64 // bytes on disk at the last measurement
	since  atomic.Int64 // bytes accepted since then
	intake intake

	space      atomic.Int64 // bytes that may be accepted until the next measurement
	hasHistory atomic.Bool  // the last step dropped data, and had enough to remove the excess

	deadDeletedAt atomic.Int64 // Unix milliseconds

	mu   sync.Mutex    // held during a Check; guards the rest
	wait time.Duration // until the next step
	err  error         // of the last step
}

// trimPause is the time between steps.
const trimPause = time.Second

// NewQuota returns a Quota of maxBytes, or without a limit if that is 0. logBytes is the intended
// maximum size of the log. An eventId stays in use for the window, even if its message is trimmed.
// compact requests a compaction and must not block.
func (s *Service) NewQuota(maxBytes, logBytes int64, window time.Duration, compact func()) *Quota {
	q := &Quota{core: s.core, service: s, max: maxBytes, logBytes: logBytes, window: window, compact: compact}
	q.space.Store(q.highWater())
	return q
}

// Without enough history to drop, sends are refused above highWater, and accepted again at lowWater.
// The gap prevents flapping.
func (q *Quota) highWater() int64 { return q.max + q.max/10 }
func (q *Quota) lowWater() int64  { return q.max - q.max/50 }

// allowedWithHistory returns the size up to which sends are accepted while steps can remove the excess.
// After a burst the data stays above highWater for some steps, also because pending deliveries move from
// memory to the state before the log shrinks. So it does while a scrub slows the steps. The usual bytes of a
// second must pass meanwhile, and the burst must not.
func (q *Quota) allowedWithHistory(used, usual int64) int64 {
	perMeasurement, ceiling := max(min(q.max/100, 1<<20), 2*usual), q.max+q.max/4
	return min(max(used+perMeasurement, q.highWater()), ceiling)
}

// DataBytes returns the size of the log and the state on disk.
func (q *Quota) DataBytes(st *state.State) int64 { return q.core.Log.Bytes() + st.DiskBytes() }

// Task returns the task that trims the data. compacted counts the files that compactions create.
func (q *Quota) Task(compacted func() uint64) runner.Task {
	const every = time.Second
	return runner.Task{Name: "data_limit", Every: every, Progress: compacted,
		Step: runner.Reading(q.core, func(ctx context.Context, st *state.State) error { return q.Check(ctx, st, every) })}
}

// Measure starts or stops refusing sends by the size of the data, and reports whether that needs
// trimming. It does not wait for a Check.
func (q *Quota) Measure(st *state.State) (used int64, tooLarge bool) {
	if q.max == 0 {
		return 0, false
	}
	used = q.core.Log.Bytes() + state.LastingBytes(st) // the disk's margin is for temporary files
	q.admitAt(used)
	return used, used > q.max || q.full.Load()
}

// admitAt decides how much is accepted until the next measurement.
func (q *Quota) admitAt(used int64) {
	allowed, hasHistory := q.highWater(), q.hasHistory.Load()
	usual := q.intake.add(q.since.Swap(0), time.Now())
	if hasHistory {
		allowed = q.allowedWithHistory(used, usual)
	}
	q.space.Store(allowed - used)
	q.used.Store(used)
	if hasHistory || used <= q.lowWater() || used > allowed {
		q.SetFull(used > allowed, used)
	}
}

// Check measures the data and trims it if necessary. elapsed is the time since the last call.
func (q *Quota) Check(ctx context.Context, st *state.State, elapsed time.Duration) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, tooLarge := q.Measure(st); !tooLarge {
		q.wait, q.err = 0, nil
	} else if q.wait -= elapsed; q.wait < 0 {
		q.wait = trimPause
		q.err = q.step(ctx, st)
	}
	return q.err
}

// step frees the space of what is dropped already, and trims only if that is not enough. Pebble alone
// hardly compacts messages that were dropped between pending ones. A follower only frees what its leader drops.
func (q *Quota) step(ctx context.Context, st *state.State) error {
	notFreed := freeDropped(ctx, st)
	used, tooLarge := q.Measure(st)
	if !tooLarge || !q.core.IsLeader() {
		return notFreed
	}
	left, err := q.Trim(ctx, st, used)
	if !left {
		q.compact() // dropped rows may still take space
		q.SetFull(true, used)
		return errors.Join(notFreed, err)
	}
	return errors.Join(err, freeDropped(ctx, st))
}

func freeDropped(ctx context.Context, st *state.State) error {
	if err := state.FreeDropped(ctx, st); !errors.Is(err, state.ErrNoSpace) { // a full disk has its own report
		return err
	}
	return nil
}

// Charge counts a send until the next measurement.
func (q *Quota) Charge(bytes int) {
	if q.max > 0 {
		q.since.Add(int64(bytes))
	}
}

// IsFull reports whether sends are refused.
func (q *Quota) IsFull() bool {
	return q.full.Load() || q.max > 0 && q.since.Load() > q.space.Load()
}

// IsNear reports whether the data had three quarters of its limit at the last measurement.
func (q *Quota) IsNear() bool { return q.max > 0 && q.used.Load() > q.max/4*3 }

// DeadLettersDeletedAt returns when this process has last dropped dead letters because they were half of a history.
func (q *Quota) DeadLettersDeletedAt() time.Time { return time.UnixMilli(q.deadDeletedAt.Load()) }

// SetFull starts or stops refusing sends, and logs a change.
func (q *Quota) SetFull(full bool, used int64) {
	if q.full.Swap(full) == full {
		return
	}
	if full {
		q.core.Logger.Error("the data has reached its limit: sends are refused, deliveries continue; raise --max-data-bytes or cancel pending deliveries", "bytes", used, "limit", q.max)
		return
	}
	q.core.Logger.Info("the data has space again: sends are accepted", "bytes", used, "limit", q.max)
}

// unpinLog commits an empty command if the log is too large. Applying it moves the in-memory
// deliveries that pin the log to the disk queue.
func (q *Quota) unpinLog(ctx context.Context) error {
	if q.core.Log.Bytes() <= q.logBytes {
		return nil
	}
	return q.core.Propose(ctx, q.core.Term(), command.AppendTrim(nil, &command.Trim{}))
}

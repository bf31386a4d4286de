package retention

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/meter"
	"github.com/harepost/harepost/engine/state"
)

// A Quota keeps the data within a size limit by dropping the oldest finished deliveries. Sends are
// refused if none are left or space is not freed fast enough. Pending deliveries are unaffected.
//
// It pauses after each step, because Pebble frees the space with a delay and the next step must see
// the result. Steps are sized in bytes rather than time, since the clock may have leapt.
type Quota struct {
	core     *core.Core
	compact  func()
	logBytes int64
	window   time.Duration // for which an eventId outlives its message
	max      int64         // 0 means no limit

	full  atomic.Bool  // sends are refused
	used  atomic.Int64 // bytes on disk at the last check
	since atomic.Int64 // bytes accepted since the last check

	mu     sync.Mutex    // held during a check; guards the rest
	wait   time.Duration // until the next step
	logged bool          // full, as last logged
}

const (
	// A step drops the excess, clamped to between 1/minTrimPart and 1/maxTrimPart of the finished
	// deliveries.
	minTrimPart, maxTrimPart = 64, 8

	// trimTries bounds the binary search for a step's cutoff.
	trimTries = 20

	// trimPause is the time between steps, and trimUrgently the time while sends are
	// refused.
	trimPause, trimUrgently = 5 * time.Second, 2 * time.Second
)

// NewQuota returns a Quota of maxBytes, or without a limit if that is 0. logBytes is the intended
// maximum size of the log. An eventId stays in use for the window, even if its message is trimmed.
// compact requests a compaction and must not block.
func NewQuota(c *core.Core, maxBytes, logBytes int64, window time.Duration, compact func()) *Quota {
	return &Quota{core: c, max: maxBytes, logBytes: logBytes, window: window, compact: compact}
}

// Sends are refused above highWater, even while trimming, and accepted again at lowWater. The gap
// prevents flapping.
func (q *Quota) highWater() int64 { return q.max + q.max/10 }
func (q *Quota) lowWater() int64  { return q.max - q.max/50 }

// DataBytes returns the size of the log and the state on disk.
func (q *Quota) DataBytes(st *state.State) int64 { return q.core.Log.Bytes() + st.DiskBytes() }

// Check measures the data and trims it if necessary. elapsed is the time since the last call.
func (q *Quota) Check(st *state.State, elapsed time.Duration) {
	if q.max == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	used := q.DataBytes(st)
	q.setUsed(used)
	if used <= q.lowWater() {
		q.SetFull(false, used)
	}
	if used <= q.max && !q.full.Load() {
		q.wait = 0
		return
	}
	left := true
	if q.wait -= elapsed; q.wait < 0 && q.core.IsLeader() {
		if q.wait = trimPause; used > q.highWater() {
			q.wait = trimUrgently
		}
		var err error
		if left, err = q.Trim(st, used); err != nil && q.core.Err() == nil {
			q.core.Logger.Error("trimming the data to --max-data-bytes failed and will be retried", "error", err)
		}
	}
	if !left {
		q.compact() // dropped rows may still take space
	}
	if !left || used > q.highWater() {
		q.SetFull(true, used)
	}
}

// setUsed stores a new measurement.
func (q *Quota) setUsed(used int64) {
	q.used.Store(used)
	q.since.Store(0)
}

// Charge counts a send until the next Check measures it.
func (q *Quota) Charge(bytes int) {
	if q.max > 0 {
		q.since.Add(int64(bytes))
	}
}

// IsFull reports whether sends are refused.
func (q *Quota) IsFull() bool {
	return q.full.Load() || q.max > 0 && q.used.Load()+q.since.Load() > q.highWater()
}

// SetFull starts or stops refusing sends, and logs a change. It must not run concurrently with a
// Check that has a limit to enforce.
func (q *Quota) SetFull(full bool, used int64) {
	q.full.Store(full)
	if q.logged == full {
		return
	}
	if q.logged = full; full {
		q.core.Logger.Error("the data has reached its limit: sends are refused, deliveries continue; raise --max-data-bytes or cancel pending deliveries", "bytes", used, "limit", q.max)
		return
	}
	q.core.Logger.Info("the data is below its limit again: sends are accepted", "bytes", used, "limit", q.max)
}

// Trim drops the oldest part of the finished deliveries and messages. It reports false when there
// are none.
func (q *Quota) Trim(st *state.State, used int64) (left bool, err error) {
	// A flush lets the log be truncated immediately.
	if err := st.FlushSoon(); err != nil {
		return true, err
	}
	locate, withHistory := st.Finished, canDropHistory(q.core)
	if withHistory {
		locate = st.FinishedWithHistory
	}
	finished, err := locate()
	if err != nil {
		return true, err
	}
	remembered := q.core.TrustedNow().Add(-q.window).UnixMilli()
	if finished == nil && withHistory { // only rows may be left, which kept their eventIds
		if left, _, err = dropHistory(st, q.core, state.HistoryCutoffs{Before: remembered, EventIDs: true}); left || err != nil {
			return true, err
		}
	}
	if finished == nil {
		return false, q.unpinLog()
	}
	until, err := trimUntil(finished, used-q.lowWater())
	if err != nil {
		return true, fmt.Errorf("trim: %w", err)
	}
	var dropped int64
	term := q.core.Term()
	err = eachSpan(q.core, func(first, last account.ID) error {
		c := command.Trim{First: first, Last: last, Accepted: until}
		needed, bytes, err := st.NeedsTrim(c)
		if err != nil || !needed {
			return err
		}
		dropped += bytes
		return q.core.Propose(q.core.Context(), term, command.AppendTrim(nil, &c))
	})
	if err == nil && withHistory {
		var bytes int64
		_, bytes, err = dropHistory(st, q.core, state.HistoryCutoffs{Before: until, EventIDs: true, Remembered: remembered})
		dropped += bytes
	}
	if err != nil {
		return true, fmt.Errorf("trim: %w", err)
	}
	reportDrop(q.core, meter.DroppedForSize, dropped, time.UnixMilli(until), "bytes_before", used, "limit", q.max)
	return true, st.FlushSoon() // a deletion frees no space until it is flushed
}

// trimUntil returns a step's cutoff in Unix milliseconds. Deliveries accepted earlier are dropped.
func trimUntil(finished *state.Finished, tooMuch int64) (until int64, err error) {
	after, until := finished.Oldest, finished.Newest+1
	all, err := finished.DiskBytes(until)
	want := min(max(tooMuch, all/minTrimPart), all/maxTrimPart)
	for try := 0; try < trimTries && until-after > 1 && err == nil; try++ {
		var n int64
		middle := after + (until-after)/2
		if n, err = finished.DiskBytes(middle); n >= want {
			until = middle
		} else {
			after = middle
		}
	}
	return until, err
}

// unpinLog commits an empty command if the log is too large. Applying it moves the in-memory
// deliveries that pin the log to the disk queue.
func (q *Quota) unpinLog() error {
	if q.core.Log.Bytes() <= q.logBytes {
		return nil
	}
	return q.core.Propose(q.core.Context(), q.core.Term(), command.AppendTrim(nil, &command.Trim{}))
}

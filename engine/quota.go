package engine

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state"
)

// A quota keeps the data within a size limit by dropping the oldest finished deliveries. Sends are
// refused if none are left or space is not freed fast enough. Pending deliveries are unaffected.
//
// It pauses after each step, because Pebble frees the space with a delay and the next step must see
// the result. Steps are sized in bytes rather than time, since the clock may have leapt.
type quota struct {
	max int64 // 0 means no limit

	full  atomic.Bool  // sends are refused
	used  atomic.Int64 // bytes on disk at the last check
	since atomic.Int64 // bytes accepted since the last check

	mu     sync.Mutex // held during a check; guards the rest
	wait   int        // seconds before the next step
	logged bool       // full, as last logged
}

const (
	// A step drops the excess, clamped to between 1/minTrimPart and 1/maxTrimPart of the finished
	// deliveries.
	minTrimPart, maxTrimPart = 64, 8

	// trimTries bounds the binary search for a step's cutoff.
	trimTries = 20

	// trimPause is the number of seconds between steps, and trimUrgently the number while sends are
	// refused.
	trimPause, trimUrgently = 5, 2
)

// Sends are refused above highWater, even while trimming, and accepted again at lowWater. The gap
// prevents flapping.
func (q *quota) highWater() int64 { return q.max + q.max/10 }
func (q *quota) lowWater() int64  { return q.max - q.max/50 }

// dataBytes returns the size of the log and the state on disk.
func (e *Engine) dataBytes() int64 { return e.log.Bytes() + e.state().DiskBytes() }

// watchQuota measures the data and trims it if necessary. It must be called once a second.
func (e *Engine) watchQuota() {
	q := &e.quota
	if q.max == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	used := e.dataBytes()
	q.setUsed(used)
	if used <= q.lowWater() {
		e.setFull(false, used)
	}
	if used <= q.max && !q.full.Load() {
		q.wait = 0
		return
	}
	left := true
	if q.wait--; q.wait < 0 && e.isLeader() {
		if q.wait = trimPause; used > q.highWater() {
			q.wait = trimUrgently
		}
		var err error
		if left, err = e.trim(used); err != nil && e.ended() == nil {
			e.opts.Logger.Error("trimming the data to --max-data-bytes failed and will be retried", "error", err)
		}
	}
	if !left {
		e.compactor.requestAll() // dropped rows may still take space
	}
	if !left || used > q.highWater() {
		e.setFull(true, used)
	}
}

// setUsed stores a new measurement.
func (q *quota) setUsed(used int64) {
	q.used.Store(used)
	q.since.Store(0)
}

func (q *quota) taken(bytes int) {
	if q.max > 0 {
		q.since.Add(int64(bytes))
	}
}

// isFull reports whether sends are refused.
func (q *quota) isFull() bool {
	return q.full.Load() || q.max > 0 && q.used.Load()+q.since.Load() > q.highWater()
}

func (e *Engine) setFull(full bool, used int64) {
	q := &e.quota
	q.full.Store(full)
	if q.logged == full {
		return
	}
	if q.logged = full; full {
		e.opts.Logger.Error("the data has reached its limit: sends are refused, deliveries continue; raise --max-data-bytes or cancel pending deliveries", "bytes", used, "limit", q.max)
		return
	}
	e.opts.Logger.Info("the data is below its limit again: sends are accepted", "bytes", used, "limit", q.max)
}

// trim drops the oldest part of the finished deliveries. It reports false when
// there are none.
func (e *Engine) trim(used int64) (left bool, err error) {
	// A flush lets the log be truncated immediately.
	if err := e.state().FlushSoon(); err != nil {
		return true, err
	}
	finished, err := e.state().Finished()
	if err != nil {
		return true, err
	}
	if finished == nil {
		return false, e.unpinLog()
	}
	until, err := trimUntil(finished, used-e.quota.lowWater())
	if err != nil {
		return true, fmt.Errorf("trim: %w", err)
	}
	var dropped int64
	term := e.term.Load()
	err = e.eachSpan(func(first, last AccountID) error {
		c := command.Trim{First: first, Last: last, Accepted: until}
		needed, bytes, err := e.state().NeedsTrim(c)
		if err != nil || !needed {
			return err
		}
		dropped += bytes
		return e.commits.propose(e.ctx, term, command.AppendTrim(nil, &c))
	})
	if err != nil {
		return true, fmt.Errorf("trim: %w", err)
	}
	e.reportDrop(droppedForSize, dropped, time.UnixMilli(until), "bytes_before", used, "limit", e.quota.max)
	return true, e.state().FlushSoon() // a deletion frees no space until it is flushed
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
func (e *Engine) unpinLog() error {
	if e.log.Bytes() <= e.opts.LogBytes {
		return nil
	}
	return e.commits.propose(e.ctx, e.term.Load(), command.AppendTrim(nil, &command.Trim{}))
}

// eachSpan calls fn for ranges of retainAccounts accounts, so that no command blocks the applier
// for long. The last range has no upper bound.
func (e *Engine) eachSpan(fn func(first, last AccountID) error) error {
	accounts, first := e.state().Directory().Accounts(), AccountID(0)
	for {
		last, more := AccountID(math.MaxUint64), len(accounts) > retainAccounts
		if more {
			last = accounts[retainAccounts-1]
			accounts = accounts[retainAccounts:]
		}
		if err := fn(first, last); err != nil || !more {
			return err
		}
		first = last + 1
	}
}

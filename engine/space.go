package engine

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/harepost/harepost/engine/state"
)

// diskSpace refuses sends early enough that pending deliveries can still finish.
//
// Freeing space takes space: the log records each attempt and deletion, and a compaction
// writes its output before it removes its input. A fixed part of the disk is kept free for
// that. Besides, a delivery that finishes is written again under its final status, and the
// pending copy stays until it is compacted. So the size of the backlog is kept free too,
// and a quarter more: a cancellation can move all of it while compactions are running.
type diskSpace struct {
	short    atomic.Bool  // sends are refused
	spare    atomic.Int64 // free bytes beyond both reserves at the last check; MaxInt64: unknown
	accepted atomic.Int64 // bytes of sends since the last check

	reserve int64 // the fixed part

	mu        sync.Mutex // held during a check; guards the rest
	logged    bool       // short, as last logged
	backlog   int64      // bytes that pending deliveries take on disk
	measureAt time.Time  // when backlog may be measured again
}

const (
	// The fixed reserve is 1/reservePart of the disk, at most maxReserve.
	reservePart = 10
	maxReserve  = 1 << 30

	// finishBytes is reserved for each pending delivery, for the record of its last
	// attempt and the tombstones of its pending keys.
	finishBytes = 256

	// writtenAs is how many bytes a byte of a send counts for until the next check:
	// in the log, in the state, and in the reserve for the backlog.
	writtenAs = 3

	// Measuring the backlog takes longer the more accounts there are. The pause after it
	// is measurePause times as long as it took.
	measurePause = 20
)

func (d *diskSpace) init() { d.spare.Store(math.MaxInt64) }

// taken counts a send that is being accepted.
func (d *diskSpace) taken(bytes int) { d.accepted.Add(int64(bytes)) }

// isShort reports whether sends are refused.
func (d *diskSpace) isShort() bool {
	return d.short.Load() || d.spare.Load() < writtenAs*d.accepted.Load()
}

// check returns an error if too little of the disk is free. Once sends are refused, a
// quarter of the fixed reserve must be free in addition, so that the result does not flap.
func (d *diskSpace) check(e *Engine) error {
	usage, err := e.opts.FS.GetDiskUsage(e.dir)
	if err != nil {
		return nil // the file system does not report it; a write will
	}
	free := int64(min(usage.AvailBytes, math.MaxInt64))
	accepted := d.accepted.Load()
	d.updateBacklog(e.state(), free, accepted)
	forPending := d.backlog + d.backlog/4 + finishBytes*e.state().Pending()
	want := d.reserve + forPending
	d.spare.Store(free - want)
	d.accepted.Add(-accepted)
	if d.short.Load() {
		want += d.reserve / 4
	}
	if free < want {
		return fmt.Errorf("%d bytes are free and %d must be, %d of them to finish the pending deliveries: %w",
			free, want, forPending, syscall.ENOSPC)
	}
	return nil
}

// updateBacklog sets d.backlog to the backlog's size on disk, or to an upper bound.
func (d *diskSpace) updateBacklog(st *state.State, free, accepted int64) {
	all, began := st.DiskBytes(), time.Now()
	switch {
	case all < (free-d.reserve)/8: // too far from full to be worth measuring
		d.backlog = all
	case began.Before(d.measureAt):
		d.backlog = min(d.backlog+accepted, all)
	default:
		d.backlog = all
		// A damaged file leaves the upper bound. The state reports the damage.
		if pending, err := st.MeasurePending(); err == nil {
			d.backlog = min(pending, all)
		}
		d.measureAt = began.Add(measurePause * time.Since(began))
	}
}

// watchSpace refuses sends while the disk is too full, and works on freeing space.
// A flush lets the log drop segments and makes purges take effect. A compaction removes
// the pending copies of deliveries that have finished.
func (e *Engine) watchSpace() {
	d := &e.space
	d.mu.Lock()
	defer d.mu.Unlock()
	err := errors.Join(d.check(e), e.log.NoSpace(), e.state().NoSpace())
	d.short.Store(err != nil)
	switch short := err != nil; {
	case d.logged == short:
	case short:
		e.opts.Logger.Error("the disk is full: sends are refused, deliveries continue; free or add disk space", "error", err)
	default:
		e.opts.Logger.Info("the disk has space again: sends are accepted")
	}
	d.logged = err != nil
	if err == nil {
		return
	}
	if err := e.state().FlushSoon(); err != nil {
		e.opts.Logger.Error("flush to free disk space failed and will be retried", "error", err)
	}
	e.compactor.requestPending()
}

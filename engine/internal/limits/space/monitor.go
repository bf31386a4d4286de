package space

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/state"
)

// Monitor refuses sends early enough that pending deliveries can still finish.
//
// Freeing space takes space: the log records each attempt and deletion, and a compaction
// writes its output before it removes its input. A fixed part of the disk is kept free for
// that. Besides, a delivery that finishes is written again under its final status, and the
// pending copy stays until it is compacted. So the size of the backlog is kept free too,
// and a quarter more: a cancellation can move all of it while compactions are running.
type Monitor struct {
	core      *core.Core
	fs        vfs.FS
	dir       string
	compactor *Compactor

	short    atomic.Bool  // sends are refused
	spare    atomic.Int64 // free bytes beyond both reserves at the last check; MaxInt64: unknown
	accepted atomic.Int64 // bytes of sends since the last check
	events   atomic.Int64 // bytes of operator events since sends are refused

	reserve int64 // the fixed part

	mu        sync.Mutex // held during a check; guards the rest
	logged    bool       // short, as last logged
	backlog   int64      // bytes that pending deliveries take on disk
	measureAt time.Time  // when backlog may be measured again
}

const (
	// The fixed reserve is 1/ReservePart of the disk, at most MaxReserve.
	ReservePart = 10
	MaxReserve  = 1 << 30

	// finishBytes is reserved for each pending delivery, for the record of its last
	// attempt and the tombstones of its pending keys.
	finishBytes = 256

	// historyBytes is reserved in addition on a server with applications, for a message's attempt
	// with its index entries and ResponseBytes. The state does not count such deliveries separately.
	historyBytes = 1024

	// ResponseBytes is how much of the response to a message is stored while the disk is full.
	ResponseBytes = 128

	// maxEventBytes is how much of the reserve the operator's events may use, which is about 500 of them.
	maxEventBytes = 512 << 10

	// WriteFactor estimates the disk space used per accepted byte until the next check: one byte
	// each in the log, the state and the reserve for the backlog.
	WriteFactor = 3

	// Measuring the backlog takes longer the more accounts there are. The pause after it
	// is measurePause times as long as it took.
	measurePause = 20
)

// NewMonitor returns a Monitor for the disk that holds dir. reserve is the fixed reserve in bytes.
func NewMonitor(c *core.Core, fs vfs.FS, dir string, reserve int64, compactor *Compactor) *Monitor {
	m := &Monitor{core: c, fs: fs, dir: dir, reserve: reserve, compactor: compactor}
	m.spare.Store(math.MaxInt64)
	return m
}

// Init takes the first measurement.
func (m *Monitor) Init(st *state.State) { m.short.Store(m.measure(st) != nil) }

// MarkShort refuses sends until the next Check.
func (m *Monitor) MarkShort() { m.short.Store(true) }

// Charge counts a send that is being accepted.
func (m *Monitor) Charge(bytes int) { m.accepted.Add(int64(bytes)) }

// IsShort reports whether sends are refused.
func (m *Monitor) IsShort() bool {
	return m.short.Load() || m.spare.Load() < WriteFactor*m.accepted.Load()
}

// AdmitEvent reports whether an operator event is accepted although sends are refused, and counts it.
func (m *Monitor) AdmitEvent(bytes int) bool {
	if m.core.Log.NoSpace() != nil || m.events.Load() >= maxEventBytes {
		return false
	}
	m.events.Add(int64(bytes))
	return true
}

// measure returns an error if too little of the disk is free. Once sends are refused, a
// quarter of the fixed reserve must be free in addition, so that the result does not flap.
func (m *Monitor) measure(st *state.State) error {
	usage, err := m.fs.GetDiskUsage(m.dir)
	if err != nil {
		return nil // the file system does not report it; a write will
	}
	free := int64(min(usage.AvailBytes, math.MaxInt64))
	accepted := m.accepted.Load()
	m.updateBacklog(st, free, accepted)
	forPending := reserveFor(st, m.backlog)
	want := m.reserve + forPending
	m.spare.Store(free - want)
	m.accepted.Add(-accepted)
	if m.short.Load() {
		want += m.reserve / 4
	}
	if free < want {
		return fmt.Errorf("%d bytes are free but %d are required, %d of them to finish the pending deliveries: %w",
			free, want, forPending, syscall.ENOSPC)
	}
	return nil
}

// reserveFor returns how many bytes are kept free for the pending deliveries, which take backlogBytes.
func reserveFor(st *state.State, backlogBytes int64) int64 {
	each := int64(finishBytes)
	if st.Records().Used() {
		each += historyBytes
	}
	return backlogBytes + backlogBytes/4 + each*st.Pending()
}

// updateBacklog sets m.backlog to the backlog's size on disk, or to an upper bound.
func (m *Monitor) updateBacklog(st *state.State, free, accepted int64) {
	all, began := st.DiskBytes(), time.Now()
	switch {
	case all < (free-m.reserve)/8: // too far from full to be worth measuring
		m.backlog = all
	case began.Before(m.measureAt):
		m.backlog = min(m.backlog+accepted, all)
	default:
		m.backlog = all
		// A damaged file leaves the upper bound. The state reports the damage.
		if pending, err := st.MeasurePending(); err == nil {
			m.backlog = min(pending, all)
		}
		m.measureAt = began.Add(measurePause * time.Since(began))
	}
}

// Check refuses sends while the disk is too full, and works on freeing space.
// A flush lets the log drop segments and makes purges take effect. A compaction removes
// the pending copies of deliveries that have finished.
func (m *Monitor) Check(st *state.State) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	err := errors.Join(m.measure(st), m.core.Log.NoSpace(), st.NoSpace())
	m.short.Store(err != nil)
	switch short := err != nil; {
	case m.logged == short:
	case short:
		m.core.Logger.Error("the disk is full: sends are refused, deliveries continue; free or add disk space", "error", err)
	default:
		m.core.Logger.Info("the disk has space again: sends are accepted")
	}
	m.logged = err != nil
	if err == nil {
		m.events.Store(0)
		return nil
	}
	m.compactor.requestPending()
	return st.FlushSoon()
}

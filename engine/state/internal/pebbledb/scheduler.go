package pebbledb

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/internal/wake"
)

const (
	// maxCompactionDelay is how long after Open compactions begin at the latest. A long replay
	// needs them, because each flush makes its reads slower.
	maxCompactionDelay = 5 * time.Second

	// grantInterval is how often a scheduler looks for a change that it is not notified of.
	grantInterval = 100 * time.Millisecond
)

// A scheduler is a pebble.CompactionScheduler that pauses compactions in two cases.
//
// While the server starts: a crash often interrupts a large compaction, which Pebble would repeat
// immediately, on the CPUs that the replay needs.
//
// After a compaction has failed on a damaged file: in level 0, Pebble would repeat it in a busy
// loop. It picks that compaction first after the pause too, but allows a second one beside it once
// level 0 has grown. Each success ends the pause, so that the undamaged tables catch up.
//
// Flushes, and compactions that only drop tables, need no grant.
type scheduler struct {
	db   pebble.DBForCompaction
	wake chan struct{}

	mu          sync.Mutex // taken after Pebble's lock; guards the rest
	running     int
	pausedUntil time.Time // by damage
	starting    bool
	closed      bool
}

// run grants waiting compactions until stop is closed. The start is over when started is closed.
func (s *scheduler) run(started, stop <-chan struct{}) {
	deadline, tick := time.After(maxCompactionDelay), time.Tick(grantInterval)
	for {
		select {
		case <-started:
			started = nil
			s.update(func() { s.starting = false })
		case <-deadline:
			s.update(func() { s.starting = false })
		case <-tick:
		case <-s.wake:
		case <-stop:
			return
		}
		for s.reserve() {
			if !s.db.Schedule(s) {
				s.update(func() { s.running-- })
				break
			}
		}
	}
}

func (s *scheduler) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// reserve counts one more compaction as running, if it may start now.
func (s *scheduler) reserve() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.starting || s.closed || time.Now().Before(s.pausedUntil) || s.running >= s.db.GetAllowedWithoutPermission() {
		return false
	}
	s.running++
	return true
}

// pause delays compactions for DamagePause, or until resume.
func (s *scheduler) pause() { s.update(func() { s.pausedUntil = time.Now().Add(DamagePause) }) }

func (s *scheduler) resume() { s.update(func() { s.pausedUntil = time.Time{} }) }

// Register implements pebble.CompactionScheduler.
func (s *scheduler) Register(_ int, db pebble.DBForCompaction) { s.db = db }

// Unregister implements pebble.CompactionScheduler. DB.Close has waited for run by then.
func (s *scheduler) Unregister() { s.update(func() { s.closed = true }) }

// TrySchedule implements pebble.CompactionScheduler.
func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) { return s.reserve(), s }

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler.
func (s *scheduler) UpdateGetAllowedWithoutPermission() { wake.Signal(s.wake) }

// Done implements pebble.CompactionGrantHandle.
func (s *scheduler) Done() {
	s.update(func() { s.running-- })
	wake.Signal(s.wake)
}

// Started implements pebble.CompactionGrantHandle.
func (*scheduler) Started() {}

// MeasureCPU implements pebble.CompactionGrantHandle.
func (*scheduler) MeasureCPU(pebble.CompactionGoroutineKind) {}

// CumulativeStats implements pebble.CompactionGrantHandle.
func (*scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}

package wal

import (
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/harepost/harepost/internal/syserr"
)

// A spare is a file that can become a segment by getting a header and a name.
type spare struct {
	file  vfs.File
	name  string
	bytes int64
}

func (s *spare) close() error {
	if s == nil {
		return nil
	}
	return s.file.Close()
}

// spares is the preparer's state, guarded by Log.mu.
type spares struct {
	ready         *spare   // an open file for the writer's next segment
	readyRecycled bool     // ready has the bytes of an earlier segment
	making        bool     // makeSpare is running
	recycled      []string // names of files of SegmentBytes, at most Options.Spares
	wanted        bool     // the writer is waiting for a file
	pastFirst     bool     // the small first segment has been prepared
	noSpace       error    // set if the last attempt failed on a full disk
	retryDue      bool
	retry         *time.Timer
	serial        uint64 // counter for file names
}

// spaceRetry is how long the preparer waits before it retries on a full disk.
const spaceRetry = time.Second

// prepare is the preparer's loop. It keeps a segment file ready, so that the writer need not wait
// for zero-filling, and recycles dropped segments. It is modelled on etcd's file pipeline.
func (l *Log) prepare() {
	for {
		drops, needSpare, ok := l.waitForPreparerWork()
		if !ok {
			return
		}
		if len(drops) > 0 {
			if err := l.dropSegments(drops); err != nil {
				l.fail(err)
			}
		}
		if err := l.discardRecycled(); err != nil {
			l.fail(err)
		}
		if needSpare {
			l.makeSpare()
		}
	}
}

// waitForPreparerWork waits for work. ok is false once the writer has exited or the log has failed.
func (l *Log) waitForPreparerWork() (drops []*segment, makeSpare, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		if l.idle || l.failed != nil {
			if l.spares.retry != nil {
				l.spares.retry.Stop()
			}
			return nil, false, false
		}
		drops = l.droppableLocked()
		p := &l.spares
		makeSpare = p.ready == nil && (p.noSpace == nil || p.retryDue || p.wanted)
		if len(drops) > 0 || makeSpare || l.discardDueLocked() {
			return drops, makeSpare, true
		}
		l.sparesChanged.Wait()
	}
}

// droppableLocked removes and returns the dropped segments that no reader has pinned.
func (l *Log) droppableLocked() []*segment {
	if !l.dropsDue {
		return nil
	}
	l.dropsDue = false
	var free, pinned []*segment
	for _, s := range l.drops {
		if s.pins > 0 {
			pinned = append(pinned, s)
		} else {
			free = append(free, s)
		}
	}
	l.drops = pinned
	return free
}

// dropSegments recycles or deletes dropped segments. It updates meta first, so that recovery
// ignores any that survive a crash, in whatever order the removals reached the disk.
func (l *Log) dropSegments(drops []*segment) error {
	l.mu.Lock()
	first := l.segments[0].number
	l.mu.Unlock()
	if err := l.meta.update(func(m *metaState) { m.firstSegment = max(m.firstSegment, first) }); err != nil {
		return err
	}
	for _, s := range drops {
		if err := l.recycle(s); err != nil {
			return err
		}
	}
	if err := l.d.sync(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range drops {
		s.removed = true
	}
	l.sparesChanged.Broadcast()
	if l.spares.noSpace != nil {
		l.spares.retryDue = true // the drop may have freed space
	}
	return nil
}

// recycle keeps a segment's file as a spare. It deletes the file if there are enough spares, if its
// size differs from SegmentBytes, or during a scrub.
func (l *Log) recycle(s *segment) error {
	l.mu.Lock()
	enough := len(l.spares.recycled) >= l.o.Spares || s.bytes != l.o.SegmentBytes || l.scrub != nil
	name := l.spareNameLocked()
	l.mu.Unlock()
	if enough {
		if err := l.d.fs.Remove(l.d.path(s.name)); err != nil {
			return fmt.Errorf("remove segment %d: %w", s.number, err)
		}
		return nil
	}
	if err := l.d.fs.Rename(l.d.path(s.name), l.d.path(name)); err != nil {
		return fmt.Errorf("recycle segment %d: %w", s.number, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spares.recycled = append(l.spares.recycled, name)
	return nil
}

func (l *Log) spareNameLocked() string {
	l.spares.serial++
	return fmt.Sprintf("%08x%s", l.spares.serial, spareSuffix)
}

// makeSpare prepares the next segment file, preferring a recycled file. A full disk fails the log
// only if the writer is waiting for the file. Until then the active segment has space.
func (l *Log) makeSpare() {
	l.mu.Lock()
	p := &l.spares
	recycled, size := "", l.o.SegmentBytes
	name := l.spareNameLocked()
	if n := len(p.recycled); n > 0 {
		recycled, p.recycled = p.recycled[n-1], p.recycled[:n-1]
	} else if !p.pastFirst {
		size = min(size, firstSegmentBytes)
	}
	p.pastFirst, p.retryDue, p.making = true, false, true
	reserve := l.o.ReserveBytes
	if p.wanted || l.scrub != nil && !l.scrub.rotateDue && !l.scrub.rotated { // a scrub frees as much
		reserve = 0
	}
	l.mu.Unlock()

	s, err := l.openSpare(recycled, name, size, reserve)
	if errors.Is(err, errStopped) {
		return
	}
	l.mu.Lock()
	p.making = false
	full := syserr.DiskFull(err)
	switch {
	case err == nil:
		p.ready, p.readyRecycled, p.noSpace = s, recycled != "", nil
	case full && !p.wanted:
		l.o.Logger.Warn("wal: no space for the next segment; free some disk space before the active segment is full", "error", err)
		p.noSpace, p.retry = err, time.AfterFunc(spaceRetry, l.retrySpace)
	default:
		l.mu.Unlock()
		l.fail(fmt.Errorf("prepare a segment: %w", err))
		return
	}
	l.sparesChanged.Broadcast()
	l.mu.Unlock()
}

func (l *Log) openSpare(recycled, name string, size, reserve int64) (*spare, error) {
	if recycled != "" {
		f, err := l.d.fs.OpenReadWrite(l.d.path(recycled), vfs.WriteCategoryUnspecified)
		if err != nil {
			return nil, err
		}
		return &spare{f, recycled, size}, nil
	}
	if err := l.d.checkFreeSpace(size + reserve); err != nil {
		return nil, err
	}
	f, err := l.d.createFilled(name, size, l.stopping)
	if err != nil {
		return nil, err
	}
	return &spare{f, name, size}, nil
}

func (l *Log) stopping() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.idle || l.failed != nil
}

func (l *Log) retrySpace() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spares.retryDue = true
	l.sparesChanged.Broadcast()
}

// NoSpace returns an error while the disk is too full to prepare the next segment. The log accepts
// entries until the active segment is full, and then fails. So the caller should stop accepting new
// work and truncate the log.
func (l *Log) NoSpace() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.spares.noSpace
}

// takeSpare waits for a prepared file with space for a frame of need bytes.
func (l *Log) takeSpare(need int64) (*spare, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &l.spares
	p.wanted = true
	defer func() { p.wanted = false }()
	for {
		if l.failed != nil {
			return nil, l.failed
		}
		s := p.ready
		if s == nil {
			l.sparesChanged.Broadcast()
			l.sparesChanged.Wait()
			continue
		}
		p.ready = nil
		l.sparesChanged.Broadcast()
		if capacityBytes(s.bytes) >= need {
			return s, nil
		}
		// The frame does not fit into the small first segment.
		l.mu.Unlock()
		err := errors.Join(s.close(), l.d.fs.Remove(l.d.path(s.name)))
		l.mu.Lock()
		if err != nil {
			return nil, fmt.Errorf("remove a small segment: %w", err)
		}
	}
}

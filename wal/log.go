package wal

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/harepost/harepost/internal/groupcommit"
)

// A Log is an open write-ahead log. Its methods may be called from any goroutine.
type Log struct {
	o        Options
	d        directory
	lock     io.Closer
	meta     *metaFile
	identity [16]byte
	salt     uint64
	recovery Recovery
	w        writer // Open fills it in, then the writer's goroutine owns it

	mu sync.Mutex // everything below; never held across disk, callbacks or channels

	queue      groupcommit.Queue[Entry] // an entry counts against its bound until Committed returns
	nextAppend Index                    // index of the next appended entry
	request    *request                 // the truncation that is pending or running
	truncated  sync.Cond                // wakes truncations that wait for request to be nil

	segments []*segment // live, by number; the last one is the newest
	next     Index      // index after the last durable entry

	sparesChanged sync.Cond // wakes the preparer, Scrub, and the writer when it waits for a segment
	spares        spares
	drops         []*segment // dropped by TruncateFront, still on disk
	dropsDue      bool       // the preparer should check drops again
	scrub         *scrub     // the running Scrub, or nil; no file is recycled meanwhile

	started bool
	closing bool
	idle    bool  // the writer has exited, so the preparer may exit
	failed  error // wraps ErrFailed; sticky
	running sync.WaitGroup

	closeOnce sync.Once
	closeErr  error
}

// Append queues an entry and returns immediately. Options.Committed reports when it is durable.
// Entries are committed in the order of their appends. After ErrQueueFull, ErrTooLarge, ErrIndex,
// ErrTruncating or ErrClosed nothing is queued. Any other error wraps ErrFailed.
//
// Entries may be appended before Start, up to the queue's bound. They are written after Start.
func (l *Log) Append(e Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.spaceReservedLocked() {
		return ErrQueueFull
	}
	return l.appendLocked(&e, true)
}

// MaxEntryBytes returns the maximum combined size of an entry's Ext and Data.
func (l *Log) MaxEntryBytes() int { return l.o.MaxEntryBytes }

// AppendBatch queues all entries consecutively, or none. They are written in as few frames as
// possible. It returns the same errors as Append. Each Index must be 0, and is set by the call.
func (l *Log) AppendBatch(entries []Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.spaceReservedLocked() {
		return ErrQueueFull
	}
	bytes := int64(0)
	for i := range entries {
		bytes += entries[i].queueBytes()
		if entries[i].bytes() > int64(l.o.MaxEntryBytes) {
			return ErrTooLarge
		}
		if entries[i].Index != 0 {
			return ErrIndex
		}
	}
	if !l.queue.Fits(bytes) {
		return ErrQueueFull
	}
	for i := range entries {
		// After the checks above, only the first entry can fail.
		if err := l.appendLocked(&entries[i], true); err != nil {
			return err
		}
	}
	return nil
}

// AppendWait is like Append, but waits for space when the queue is full. While it waits, it has
// priority over Append. It must not be called from Committed.
func (l *Log) AppendWait(e Entry) error { return l.appendWait(&e, true) }

// AppendLater is AppendWait for an entry that is not urgent. The entry shares the frame of the
// next urgent entry, or is written after Options.Later. It keeps its place in the order.
func (l *Log) AppendLater(e Entry) error { return l.appendWait(&e, false) }

func (l *Log) appendWait(e *Entry, urgent bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		err := l.appendLocked(e, urgent)
		if err != ErrQueueFull && err != ErrTruncating {
			return err
		}
		l.queue.WaitForSpace()
	}
}

func (l *Log) appendLocked(e *Entry, urgent bool) error {
	bytes := e.queueBytes()
	switch {
	case l.failed != nil:
		return l.failed
	case l.closing:
		return ErrClosed
	case e.bytes() > int64(l.o.MaxEntryBytes):
		return ErrTooLarge
	case l.request != nil:
		return ErrTruncating
	case !l.queue.Fits(bytes):
		return ErrQueueFull
	case e.Index != 0 && e.Index != l.nextAppend:
		return fmt.Errorf("%w: index %d, expected %d", ErrIndex, e.Index, l.nextAppend)
	}
	e.Index = l.nextAppend
	l.nextAppend++
	if urgent {
		l.queue.Push(*e, bytes)
	} else {
		l.queue.PushDeferred(*e, bytes)
	}
	return nil
}

// spaceReservedLocked reports whether free space is reserved for callers blocked in AppendWait.
// A failed or closed log returns its own error instead.
func (l *Log) spaceReservedLocked() bool {
	return l.queue.Blocked() > 0 && l.failed == nil && !l.closing
}

// FirstIndex returns the index of the oldest entry, or 0 if the log is empty.
func (l *Log) FirstIndex() Index {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.firstLocked()
}

func (l *Log) firstLocked() Index {
	for _, s := range l.segments {
		if !s.empty() {
			return s.start
		}
	}
	return 0
}

// LastIndex returns the index of the last durable entry, or 0 if the log is empty.
func (l *Log) LastIndex() Index {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.firstLocked() == 0 {
		return 0
	}
	return l.next - 1
}

// NextIndex returns the index after the last durable entry, even if the log is empty.
func (l *Log) NextIndex() Index {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next
}

// SizeBytes returns the total size of the live segment files.
func (l *Log) SizeBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	var n int64
	for _, s := range l.segments {
		n += s.bytes
	}
	return n
}

// BytesFrom returns the size on disk of the durable entries from index i on. It may be up to 64
// KiB too high, because only some offsets are indexed.
func (l *Log) BytesFrom(i Index) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	var n int64
	for _, s := range l.segments {
		if !s.empty() && s.last >= i {
			n += s.end - s.from(i)
		}
	}
	return n
}

// Identity returns the identity with which the directory was created.
func (l *Log) Identity() [16]byte { return l.identity }

// Recovery returns the result of the recovery in Open.
func (l *Log) Recovery() Recovery { return l.recovery }

// Err returns the error that failed the log, or nil.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed
}

// Stable returns the bytes last passed to SetStable, or nil.
func (l *Log) Stable() []byte {
	return append([]byte(nil), l.meta.get().stable...)
}

// SetStable stores up to MaxStableBytes beside the log, such as a term and a vote. The write is
// atomic and synced. b may be reused afterwards. A failed write fails the whole log.
func (l *Log) SetStable(b []byte) error {
	if len(b) > MaxStableBytes {
		return fmt.Errorf("wal: %d stable bytes, at most %d fit", len(b), MaxStableBytes)
	}
	if err := l.usable(); err != nil {
		return err
	}
	kept := append([]byte(nil), b...)
	switch err := l.meta.update(func(m *metaState) { m.stable = kept }); {
	case err == ErrClosed: // closed since the check above
		return err
	case err != nil:
		return l.fail(err)
	}
	return nil
}

func (l *Log) usable() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failed != nil {
		return l.failed
	}
	if l.closing {
		return ErrClosed
	}
	return nil
}

// Start starts the writer and the segment preparer. Further calls do nothing.
func (l *Log) Start() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closing {
		l.startLocked()
	}
}

func (l *Log) startLocked() {
	if l.started || l.failed != nil {
		return
	}
	l.started = true
	l.running.Go(l.w.run)
	l.running.Go(l.prepare)
}

// Close commits the queued entries, syncs, waits for the goroutines and unlocks the directory. It
// returns the error of a failed log. Further calls return the same result.
func (l *Log) Close() error {
	l.closeOnce.Do(func() { l.closeErr = l.close() })
	return l.closeErr
}

func (l *Log) close() error {
	l.mu.Lock()
	if l.queue.Len() > 0 {
		l.startLocked()
	}
	l.closing = true
	if !l.started {
		l.idle = true
	}
	l.wakeLocked()
	l.mu.Unlock()
	l.running.Wait()
	l.queue.Stop()

	l.mu.Lock()
	failed, spare := l.failed, l.spares.ready
	l.spares.ready = nil
	l.mu.Unlock()
	err := errors.Join(l.w.close(), spare.close(), l.meta.close(), l.lock.Close())
	if failed != nil {
		return failed
	}
	if err != nil {
		return fmt.Errorf("wal: close: %w", err)
	}
	return nil
}

// wakeLocked wakes every goroutine that waits on the log.
func (l *Log) wakeLocked() {
	l.queue.WakeAll()
	l.truncated.Broadcast()
	l.sparesChanged.Broadcast()
}

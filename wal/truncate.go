package wal

import "fmt"

// A request asks the writer for a truncation. The writer first commits all earlier appends. Append
// returns ErrTruncating while a request is pending.
type request struct {
	next  Index
	reset bool
	done  chan error // buffered
}

// TruncateFront drops the oldest segments whose entries are all below keep, except the newest
// segment. The entries become unreadable immediately. The files are removed in the background, so
// some entries may reappear after a crash.
func (l *Log) TruncateFront(keep Index) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failed != nil {
		return l.failed
	}
	if l.closing {
		return ErrClosed
	}
	l.dropLocked(keep)
	return nil
}

func (l *Log) dropLocked(keep Index) {
	n := 0
	for n < len(l.segments)-1 && (l.segments[n].empty() || l.segments[n].last < keep) {
		n++
	}
	if n == 0 {
		return
	}
	for _, s := range l.segments[:n] {
		s.dropped = true
	}
	l.drops = append(l.drops, l.segments[:n]...)
	l.segments = append([]*segment(nil), l.segments[n:]...)
	l.dropsDue = true
	l.sparesChanged.Broadcast()
}

// TruncateBack durably removes all entries above last, so that the next entry gets index last+1.
// Concurrent calls of Append return ErrTruncating. The log must be started. After an error the
// truncation may or may not have happened.
func (l *Log) TruncateBack(last Index) error {
	return l.truncate(&request{next: last + 1, done: make(chan error, 1)})
}

// Reset durably removes all entries and sets the next index, which must be at least 1. It is used
// when a snapshot replaces the state. Otherwise it behaves like TruncateBack.
func (l *Log) Reset(next Index) error {
	if next == 0 {
		return fmt.Errorf("wal: reset to index 0")
	}
	return l.truncate(&request{next: next, reset: true, done: make(chan error, 1)})
}

func (l *Log) truncate(r *request) error {
	l.mu.Lock()
	for l.request != nil && l.failed == nil && !l.closing {
		l.truncated.Wait()
	}
	err := l.failed
	switch {
	case err != nil:
	case l.closing:
		err = ErrClosed
	case !l.started:
		err = fmt.Errorf("wal: truncate before Start")
	default:
		l.request = r
		l.queue.WakeConsumer()
	}
	l.mu.Unlock()
	if err != nil {
		return err
	}
	return <-r.done
}

// truncate executes a request on the writer's goroutine, with the queue empty. It never modifies
// written data: it appends a truncation frame and starts a new segment. The truncation takes effect
// when meta lists that segment. After an earlier crash, recovery ignores the frame.
func (w *writer) truncate(r *request) error {
	l := w.l
	if r.reset || r.next < l.NextIndex() {
		if err := w.cut(r); err != nil {
			return err
		}
	}
	l.mu.Lock()
	if l.failed != nil { // another goroutine failed the log meanwhile
		l.mu.Unlock()
		return l.failed
	}
	l.request = nil
	l.truncated.Broadcast()
	l.queue.WakeAll()
	l.mu.Unlock()
	r.done <- nil
	return nil
}

func (w *writer) cut(r *request) error {
	l := w.l
	if w.file == nil { // nothing was written since Open, and the frame needs a segment
		if err := w.rotate(l.NextIndex(), 0); err != nil {
			return err
		}
	}
	var b [frameHeaderBytes]byte
	h := &frameHeader{kind: kindTruncate, first: r.next}
	if r.reset {
		h.flags = flagReset
	}
	if err := w.write(b[:], h, nil); err != nil {
		return fmt.Errorf("truncate to %d: %w", r.next-1, err)
	}
	w.segment.truncated = true
	if err := w.rotate(r.next, 0); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	cutAll(l.segments, r.next, r.reset)
	l.next, l.nextAppend = r.next, r.next
	if r.reset {
		l.dropLocked(r.next)
	}
	return nil
}

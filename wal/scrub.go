package wal

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// A scrub is the progress of a call of Scrub, guarded by Log.mu.
type scrub struct {
	discarded bool // the preparer has deleted the recycled files
	rotateDue bool // the writer should start a segment
	rotated   bool

	// Set when the writer has started the segment.
	old  []*segment
	last Index // of the entries in old
}

// Scrub deletes every file that holds, or has held, an entry that is durable now. TruncateFront
// alone keeps the active segment, and recycles files without overwriting them.
//
// Scrub starts a segment in a new file, and calls release with the last index before it. The caller
// must then cause TruncateFront(last+1). Scrub returns once the older files are deleted. Appends
// continue meanwhile. The log must be started, and only one Scrub may run at a time.
//
// The new file may use Options.ReserveBytes. An error, even of a full disk, does not fail the log.
func (l *Log) Scrub(ctx context.Context, release func(last Index) error) error {
	s := new(scrub)
	if err := l.beginScrub(s); err != nil {
		return err
	}
	defer l.endScrub()
	// The writer must not wait for a file: that would delay appends, and a full disk would be fatal.
	err := l.awaitScrub(ctx, func() (bool, error) {
		p := &l.spares
		awaitsSpare := p.ready == nil && (p.noSpace == nil || p.retryDue || p.making)
		if !s.discarded || awaitsSpare {
			return false, nil
		}
		if p.ready == nil {
			return false, p.noSpace
		}
		s.rotateDue = true
		l.queue.WakeConsumer()
		return true, nil
	})
	if err == nil {
		err = l.awaitScrub(ctx, func() (bool, error) { return s.rotated, nil })
	}
	if err == nil {
		err = release(s.last)
	}
	if err == nil {
		err = l.awaitScrub(ctx, func() (bool, error) {
			return !slices.ContainsFunc(s.old, func(seg *segment) bool { return !seg.removed }), nil
		})
	}
	if err != nil {
		return fmt.Errorf("wal: scrub: %w", err)
	}
	return nil
}

func (l *Log) beginScrub(s *scrub) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !l.started:
		return errors.New("wal: scrub before Start")
	case l.scrub != nil:
		return errors.New("wal: another scrub is running")
	}
	l.scrub, l.spares.retryDue = s, true
	l.sparesChanged.Broadcast()
	return nil
}

func (l *Log) endScrub() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.scrub = nil
}

// awaitScrub waits until done returns true or an error. It calls done with l.mu held.
func (l *Log) awaitScrub(ctx context.Context, done func() (bool, error)) error {
	defer context.AfterFunc(ctx, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.sparesChanged.Broadcast()
	})()
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		switch {
		case l.failed != nil:
			return l.failed
		case l.closing:
			return ErrClosed
		case ctx.Err() != nil:
			return ctx.Err()
		}
		if ok, err := done(); ok || err != nil {
			return err
		}
		l.sparesChanged.Wait()
	}
}

func (l *Log) discardDueLocked() bool  { return l.scrub != nil && !l.scrub.discarded }
func (l *Log) rotationDueLocked() bool { return l.scrub != nil && l.scrub.rotateDue }

// discardRecycled deletes the recycled files for a scrub. It runs on the preparer's goroutine.
func (l *Log) discardRecycled() error {
	l.mu.Lock()
	s, p := l.scrub, &l.spares
	if !l.discardDueLocked() {
		l.mu.Unlock()
		return nil
	}
	names, open := p.recycled, (*spare)(nil)
	p.recycled = nil
	if p.ready != nil && p.readyRecycled {
		open, p.ready = p.ready, nil
		names = append(names, open.name)
	}
	l.mu.Unlock()
	err := open.close()
	for _, name := range names {
		err = errors.Join(err, l.d.fs.Remove(l.d.path(name)))
	}
	if err := errors.Join(err, l.d.sync()); err != nil {
		return fmt.Errorf("remove recycled segments: %w", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.discarded = true
	l.sparesChanged.Broadcast()
	return nil
}

// rotateForScrub starts the segment that a scrub waits for, if any. It runs between two frames.
func (w *writer) rotateForScrub() error {
	l := w.l
	l.mu.Lock()
	s, next := l.scrub, l.next
	if !l.rotationDueLocked() {
		l.mu.Unlock()
		return nil
	}
	s.rotateDue = false
	old := slices.Concat(l.drops, l.segments)
	l.mu.Unlock()
	// Without this case, each retry of a failed scrub would add a segment to an idle log.
	if w.segment != nil && w.segment == w.scrubbed && w.end == headerBytes {
		old = old[:len(old)-1]
	} else if err := w.rotate(next, 0); err != nil {
		return err
	}
	w.scrubbed = w.segment
	l.mu.Lock()
	defer l.mu.Unlock()
	s.old, s.last, s.rotated = old, next-1, true
	l.sparesChanged.Broadcast()
	return nil
}

package wal

import (
	"errors"
	"fmt"
)

// A Cursor reads single entries and is fast for consecutive indexes. It keeps the file open and the
// last frame decoded, so sequential reads cost about as much as Replay. Other orders work too, at
// the cost of [Log.Read], which starts from the offset table each time.
//
// A cursor pins no segment between calls. It keeps a read buffer and one decoded frame, unless they
// exceed 8 MiB.
//
// A Cursor is not safe for concurrent use, but other goroutines may append and truncate. Read
// returns the entry as it was at some point during the call.
type Cursor struct {
	l *Log
	d decoder

	segment *segment // the segment that reader has open, or nil
	reader  *frameReader
	off     int64          // offset of the next frame
	at      int64          // offset of the decoded frame
	first   Index          // first index of the decoded frame; 0 if there is none
	last    Index          // its last index
	marks   []entryDecoder // saved decoder state for every markEntries-th entry so far
	next    entryDecoder   // where decoding stopped
	found   segmentWindow  // valid during a call
}

// A segmentWindow is the part of a pinned segment that one call may read.
type segmentWindow struct {
	segment *segment
	last    Index
	from    int64 // the nearest known frame at or before the entry
	end     int64
}

const (
	// markEntries is the number of entries between the restart points in a decoded frame.
	markEntries = 64
	// cursorKeepBytes is the largest buffer that a cursor keeps between calls.
	cursorKeepBytes = 8 << 20
)

// Cursor returns a new cursor. The caller must close it; closing the log does not.
func (l *Log) Cursor() *Cursor { return &Cursor{l: l} }

// Close releases the cursor's file and buffers. The cursor remains usable.
func (c *Cursor) Close() error {
	r := c.reader
	c.segment, c.reader, c.first, c.marks, c.next, c.d = nil, nil, 0, nil, entryDecoder{}, decoder{}
	if r == nil {
		return nil
	}
	return r.close()
}

// Read returns a copy of a durable entry, or ErrNotFound or ErrClosed. A CorruptionError means that
// the log is damaged, and any other error that the read failed.
func (c *Cursor) Read(i Index) (Entry, error) {
	if err := c.pin(i); err != nil {
		return Entry{}, err
	}
	defer c.unpin()
	e, err := c.read(i)
	if err != nil {
		return Entry{}, errors.Join(err, c.Close())
	}
	e.Ext = append([]byte(nil), e.Ext...)
	e.Data = append([]byte(nil), e.Data...)
	if cap(c.reader.window) > cursorKeepBytes || cap(c.d.scratch) > cursorKeepBytes {
		c.forget()
	}
	return e, nil
}

func (c *Cursor) forget() {
	c.first, c.marks, c.next = 0, nil, entryDecoder{}
	c.d.scratch, c.reader.window = nil, nil
}

// pin finds the segment of an entry and keeps its file from being recycled during the call.
func (c *Cursor) pin(i Index) error {
	l := c.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closing {
		return ErrClosed
	}
	first := l.firstLocked()
	if first == 0 || i < first || i >= l.next {
		return fmt.Errorf("%w: %d, the log holds %d to %d", ErrNotFound, i, first, l.next-1)
	}
	// If the previous segment still covers i, the cached frame is valid: a truncation ends a
	// segment and lowers its last index, so a reused index is always in a later segment. Dropped
	// segments are the exception, because truncations and resets no longer update them.
	s := c.segment
	if s == nil || s.dropped || i < s.start || i > s.last {
		s = l.segmentOfLocked(i)
	}
	s.pins++
	c.found = segmentWindow{segment: s, last: s.last, from: s.from(i), end: s.end}
	return nil
}

// segmentOfLocked returns the segment that holds entry i, which must exist.
func (l *Log) segmentOfLocked(i Index) *segment {
	for _, s := range l.segments {
		if s.start <= i && i <= s.last {
			return s
		}
	}
	panic(fmt.Sprintf("wal: entry %d below next index %d is in no segment", i, l.next))
}

func (c *Cursor) unpin() {
	l := c.l
	l.mu.Lock()
	defer l.mu.Unlock()
	c.found.segment.pins--
	if len(l.drops) > 0 {
		l.dropsDue = true
		l.sparesChanged.Broadcast()
	}
	c.found = segmentWindow{}
}

func (c *Cursor) read(i Index) (Entry, error) {
	w := &c.found
	if w.segment != c.segment {
		if err := c.open(w.segment); err != nil {
			return Entry{}, err
		}
	}
	c.reader.size = w.end // never buffer bytes that are not written yet
	if c.first == 0 || i < c.first || i > c.last {
		if err := c.seek(i); err != nil {
			return Entry{}, err
		}
	}
	return c.entry(i)
}

func (c *Cursor) open(s *segment) error {
	if c.reader != nil {
		old := c.reader
		c.segment, c.reader = nil, nil
		if err := old.close(); err != nil {
			return fmt.Errorf("wal: close segment after reading: %w", err)
		}
	}
	r, err := openFrameReader(c.l.d.fs, c.l.d.path(s.name))
	if err != nil {
		return fmt.Errorf("wal: open segment %d: %w", s.number, err)
	}
	r.seed = frameSeed(c.l.salt, s.number)
	c.segment, c.reader, c.first, c.off = s, r, 0, 0
	return nil
}

// seek decodes the frame that holds entry i. It starts from the end of the previous frame or from
// the offset table, whichever is closer.
func (c *Cursor) seek(i Index) error {
	w := &c.found
	onward := c.first != 0 && i > c.last && c.off >= w.from
	c.reader.ahead = 0
	if !onward {
		c.off, c.reader.ahead = w.from, pointBytes
	}
	c.first = 0
	for c.off < w.end {
		f, bad, err := c.reader.frameAt(c.off)
		if err != nil {
			return fmt.Errorf("wal: read segment %d: %w", w.segment.number, err)
		}
		if bad != "" {
			return c.corrupt(c.off, i, bad)
		}
		c.off = f.end()
		if f.kind != kindEntries || f.first+Index(f.count) <= i {
			continue
		}
		if f.first > i {
			return c.corrupt(f.off, i, fmt.Sprintf("frame begins with entry %d, expected at most %d", f.first, i))
		}
		return c.decode(&f, i)
	}
	return c.corrupt(w.end, i, "entries are missing")
}

func (c *Cursor) decode(f *frame, i Index) error {
	raw, grown, err := decodePayload(&f.frameHeader, f.payload, c.d.scratch)
	c.d.scratch = grown
	if err != nil {
		return c.corrupt(f.off, i, err.Error())
	}
	c.at, c.first, c.last = f.off, f.first, f.first+Index(f.count)-1
	c.next = entryDecoder{rest: raw, next: f.first}
	c.marks = c.marks[:0]
	return nil
}

// entry returns entry i of the decoded frame.
func (c *Cursor) entry(i Index) (Entry, error) {
	if i < c.next.next { // rewind to the preceding restart point
		c.next = c.marks[(i-c.first)/markEntries]
	}
	if known := Index(len(c.marks)); known > 0 {
		if m := min((i-c.first)/markEntries, known-1); c.marks[m].next > c.next.next {
			c.next = c.marks[m]
		}
	}
	for {
		if n := c.next.next - c.first; n%markEntries == 0 && n/markEntries == Index(len(c.marks)) {
			c.marks = append(c.marks, c.next)
		}
		e, err := c.next.entry()
		if err != nil {
			return Entry{}, c.corrupt(c.at, i, err.Error())
		}
		if e.Index == i {
			return e, nil
		}
	}
}

func (c *Cursor) corrupt(off int64, i Index, reason string) *CorruptionError {
	s := c.found.segment
	return &CorruptionError{Segment: s.number, File: s.name, Offset: off, First: i, Last: c.found.last, Reason: reason}
}

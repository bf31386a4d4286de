package wal

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
)

// CopyTo is CopyRange to the last durable entry.
func (l *Log) CopyTo(dir string, from Index) (last Index, err error) {
	return l.CopyRange(dir, from, math.MaxUint64)
}

// CopyRange copies the durable entries in [from, last] to a new log in dir, which must not exist.
// It returns the last index copied, or from-1 if there is none. The copy is synced and closed, and
// has this log's identity and stable bytes.
//
// The entries are pinned during the call, and later appends are not copied. A full disk fails the
// copy immediately. After an error the caller must remove dir.
func (l *Log) CopyRange(dir string, from, last Index) (copied Index, err error) {
	fail := func(err error) (Index, error) { return 0, fmt.Errorf("wal: copy to %s: %w", dir, err) }
	if exists(l.o.FS, dir) {
		return fail(errors.New("the directory already exists"))
	}
	sources, err := l.pin(from)
	if err != nil {
		return fail(err)
	}
	defer l.unpin(sources)
	wanted := 0
	for wanted < len(sources) && sources[wanted].first <= last {
		sources[wanted].last = min(sources[wanted].last, last)
		wanted++
	}
	c, err := Open(dir, Options{
		FS: l.o.FS, Identity: l.identity, Compression: l.o.Compression,
		Now: l.o.Now, Rand: l.o.Rand, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return fail(err)
	}
	c.next = from
	err = c.fillFrom(l, sources[:wanted])
	if stable := l.Stable(); err == nil && len(stable) > 0 {
		err = c.SetStable(stable)
	}
	if err := errors.Join(err, c.Close()); err != nil {
		return fail(err)
	}
	return c.next - 1, nil
}

// fillFrom copies each source into a segment of l, which must be new and not started. Without
// sources it writes an empty segment, whose header records the next index.
func (l *Log) fillFrom(from *Log, sources []source) error {
	if len(sources) == 0 {
		if err := l.beginCopy(0, nil); err != nil {
			return err
		}
	}
	for i := range sources {
		if err := l.copySource(from, &sources[i]); err != nil {
			return err
		}
	}
	return l.w.mark(true)
}

// beginCopy seals the active segment and starts the next, sized for the given bytes of frames.
func (l *Log) beginCopy(frames int64, fill func() error) error {
	const name = "copy" + tempSuffix
	w, open := &l.w, l.w.file != nil
	if err := w.seal(); err != nil {
		return err
	}
	h := l.nextHeader(l.next)
	if open {
		h.previousEnd, h.previousCRC = w.end, w.crc // the seal included
	}
	size := (frames + frames/8 + 5*headerBytes) &^ (headerBytes - 1)
	f, err := l.d.createFilled(name, size, func() bool { return false })
	if err != nil {
		return err
	}
	return w.begin(&spare{f, name, size}, h, fill)
}

func (l *Log) copySource(from *Log, s *source) (err error) {
	r, err := openFrameReader(from.d.fs, from.d.path(s.name))
	if err != nil {
		return fmt.Errorf("open segment %d: %w", s.segment.number, err)
	}
	defer func() { err = errors.Join(err, r.close()) }()
	r.seed = frameSeed(from.salt, s.segment.number)
	return l.beginCopy(s.end-s.from, func() error {
		var d decoder
		for off := s.from; off < s.end && l.next <= s.last; {
			f, bad, err := r.frameAt(off)
			if err != nil {
				return fmt.Errorf("read segment %d: %w", s.segment.number, err)
			}
			if bad == "" && f.kind == kindEntries {
				bad, err = l.w.copyEntries(&f, s, &d)
			}
			if err != nil {
				return err
			}
			if bad != "" {
				return &CorruptionError{Segment: s.segment.number, File: s.name, Offset: off, First: l.next, Last: s.last, Reason: bad}
			}
			off = f.end()
		}
		if l.next <= s.last {
			return &CorruptionError{Segment: s.segment.number, File: s.name, Offset: s.end, First: l.next, Last: s.last, Reason: "entries are missing"}
		}
		return nil
	})
}

// copyEntries writes the entries of a frame that the source covers. A fully covered frame is copied
// verbatim, but is still decoded first to prove that the copy is readable.
func (w *writer) copyEntries(f *frame, s *source, d *decoder) (bad string, err error) {
	first := w.l.next
	next := first
	w.frame = append(w.frame[:0], make([]byte, frameHeaderBytes)...)
	var term uint64
	var entries []Entry
	if bad, err := d.frame(f, s, &next, func(e Entry) error {
		w.frame = appendEntry(w.frame, &e, term)
		term = e.Term
		entries = append(entries, Entry{Index: e.Index})
		return nil
	}); bad != "" || err != nil || len(entries) == 0 {
		return bad, err
	}
	var h frameHeader
	var frame []byte
	if f.first == first && f.count == uint32(len(entries)) {
		frame = append(append(w.packed[:0], make([]byte, frameHeaderBytes)...), f.payload...)
		h, w.packed = f.frameHeader, frame
	} else {
		frame, h = w.pack(entries)
	}
	at := w.end
	if err := w.put(frame, &h); err != nil {
		return "", err
	}
	w.synced = w.end // the file is synced before it is renamed
	return "", w.publish(next-1, at)
}

package wal

import (
	"encoding/binary"
	"fmt"
	"math"
)

// pointBytes is the minimum distance between the points of a segment's offset table.
const pointBytes = 64 << 10

// A point maps the first index of a frame to its offset.
type point struct {
	first Index
	off   int64
}

// A boundary is a place between two frames, and the state of the log there.
type boundary struct {
	off  int64
	crc  uint32 // checksum of the frame that ends here, or of the segment header
	next Index
}

// maxUnprovenFrames bounds the frames that no later frame records as synced. With one write
// outstanding at a time, only a mark and the frame after it should ever be unproven.
const maxUnprovenFrames = 4

// A segmentScan walks the frames of one segment in order and checks each against its neighbours.
type segmentScan struct {
	r      *frameReader
	name   string
	number uint32

	at       boundary
	proven   boundary   // a later frame records everything before it as synced
	unproven []boundary // starts of the valid frames after proven
	tail     []point    // the unproven frames that hold entries
	points   []point
	truncate *truncation // the truncation that ends the segment, if any
	ended    bool

	frames  int64
	entries int64
	visit   func(*frame) error // called with every valid frame; may be nil

	bad    int64 // newest segment: where valid frames end
	torn   bool  // newest segment: an incomplete write starts at bad
	reason string
}

type truncation struct {
	before Index // the next index before the truncation
	next   Index // the next index after it
	reset  bool
}

// end returns the index after the segment's last entry, ignoring a final truncation.
func (s *segmentScan) end() Index {
	if s.truncate != nil {
		return s.truncate.before
	}
	return s.at.next
}

func newSegmentScan(r *frameReader, h *segmentHeader) *segmentScan {
	start := boundary{off: headerBytes, crc: h.crc, next: h.first}
	return &segmentScan{r: r, name: h.fileName(), number: h.number, at: start, proven: start}
}

func (s *segmentScan) corrupt(off int64, reason string) *CorruptionError {
	return &CorruptionError{Segment: s.number, File: s.name, Offset: off, First: s.at.next, Reason: reason}
}

// sealed scans a segment that has a successor, whose header records its end offset and last
// checksum. Every frame before that offset must be valid. Later bytes are ignored: they are a torn
// tail, or frames that recovery has copied.
func (s *segmentScan) sealed(after *segmentHeader) error {
	for s.at.off < after.previousEnd {
		f, bad, err := s.r.frameAt(s.at.off)
		if err != nil {
			return err
		}
		if bad != "" {
			return s.corrupt(s.at.off, bad)
		}
		if err := s.accept(&f); err != nil {
			return err
		}
	}
	if s.at.off != after.previousEnd || s.at.crc != after.previousCRC {
		return s.corrupt(s.at.off, fmt.Sprintf("segment end does not match the header of segment %d (offset %d, checksum %08x; found %08x)",
			after.number, after.previousEnd, after.previousCRC, s.at.crc))
	}
	s.proven, s.unproven, s.tail = s.at, nil, nil
	return nil
}

// newest scans the last segment up to the first invalid frame, and distinguishes a torn tail from
// damage. Only the write that was in progress at a crash may be missing or incomplete.
func (s *segmentScan) newest() error {
	for {
		f, bad, err := s.r.frameAt(s.at.off)
		if err != nil {
			return err
		}
		if bad != "" {
			s.bad, s.reason = s.at.off, bad
			break
		}
		if err := s.accept(&f); err != nil {
			return err
		}
	}
	at, found, err := s.r.lookAhead(s.bad+frameAlignBytes, s.bad, s.at.next)
	if err != nil {
		return err
	}
	if found {
		return s.corrupt(s.bad, fmt.Sprintf("%s, but the frame at %d records that this offset was synced", s.reason, at))
	}
	return s.noteTorn()
}

// noteTorn distinguishes a torn write from a clean end, for reporting only. A header that chains to
// the last valid frame is the start of a torn write.
func (s *segmentScan) noteTorn() error {
	if s.bad+frameHeaderBytes > s.r.size {
		return nil
	}
	b, err := s.r.view(s.bad, frameHeaderBytes)
	if err != nil {
		return err
	}
	h := parseFrameHeader(b)
	s.torn = h.previous == s.at.crc && h.first == s.at.next
	return nil
}

// accept checks a valid frame against its predecessor and advances the scan. A mismatch is never a
// torn write, because no part of a segment is written twice.
func (s *segmentScan) accept(f *frame) error {
	switch {
	case s.ended:
		return s.corrupt(f.off, "frame after the end of the segment")
	case f.previous != s.at.crc:
		return s.corrupt(f.off, "frame does not follow the one before it")
	case f.synced < s.proven.off:
		return s.corrupt(f.off, "frame's synced offset is below the previous frame's")
	case f.kind != kindTruncate && f.first != s.at.next:
		return s.corrupt(f.off, fmt.Sprintf("frame begins with entry %d, expected %d", f.first, s.at.next))
	case f.codec > codecS2 || f.flags&^flagReset != 0:
		return &CorruptionError{Segment: s.number, File: s.name, Offset: f.off, First: s.at.next,
			Reason: fmt.Sprintf("codec %d, flags %#x are unknown", f.codec, f.flags), Err: ErrVersion}
	}
	s.unproven = append(s.unproven, s.at)
	if err := s.prove(f); err != nil {
		return err
	}
	if err := s.applyFrame(f); err != nil {
		return err
	}
	s.frames++
	s.at.off, s.at.crc = f.end(), f.crc
	if s.visit != nil {
		return s.visit(f)
	}
	return nil
}

// prove advances the proven boundary to the frame's synced offset.
func (s *segmentScan) prove(f *frame) error {
	for i, b := range s.unproven {
		if b.off == f.synced {
			s.proven = b
			s.unproven = append(s.unproven[:0], s.unproven[i:]...)
			break
		}
	}
	if s.proven.off != f.synced {
		return s.corrupt(f.off, "frame's synced offset is not between two frames")
	}
	if len(s.unproven) > maxUnprovenFrames {
		return s.corrupt(f.off, "too many frames without a sync between them")
	}
	for len(s.tail) > 0 && s.tail[0].off < s.proven.off {
		s.tail = s.tail[1:]
	}
	return nil
}

func (s *segmentScan) applyFrame(f *frame) error {
	switch f.kind {
	case kindEntries:
		if uint64(f.count) > math.MaxUint64-uint64(s.at.next) {
			return s.corrupt(f.off, "frame runs past the last possible index")
		}
		s.points = addPoint(s.points, f.first, f.off)
		s.tail = append(s.tail, point{f.first, f.off})
		s.entries += int64(f.count)
		s.at.next += Index(f.count)
	case kindSeal:
		s.ended = true
		if string(f.payload) != string(appendTable(nil, s.points)) {
			return s.corrupt(f.off, "offset table does not match the segment")
		}
	case kindTruncate:
		s.ended = true
		reset := f.flags&flagReset != 0
		if !reset && f.first > s.at.next {
			return s.corrupt(f.off, fmt.Sprintf("truncation to entry %d, but the log ends at %d", f.first, s.at.next-1))
		}
		s.truncate = &truncation{before: s.at.next, next: f.first, reset: reset}
		s.at.next = f.first
	}
	return nil
}

// addPoint adds a frame to an offset table if it is far enough from the last point. The writer and
// recovery share it, so they build identical tables.
func addPoint(points []point, first Index, off int64) []point {
	if n := len(points); n > 0 && off-points[n-1].off < pointBytes {
		return points
	}
	return append(points, point{first, off})
}

const tablePointBytes = 16

// appendTable encodes an offset table: per point, u64 index and u64 offset.
func appendTable(dst []byte, points []point) []byte {
	for _, p := range points {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(p.first))
		dst = binary.LittleEndian.AppendUint64(dst, uint64(p.off))
	}
	return dst
}

// endReserveBytes returns the space reserved at the end of a segment for the seal with its offset
// table, a truncation and a mark.
func endReserveBytes(segmentBytes int64) int64 {
	points := segmentBytes/pointBytes + 1
	return frameBytes(int(points*tablePointBytes)) + 2*frameHeaderBytes
}

// capacityBytes returns the space for frames of entries in a segment of the given size.
func capacityBytes(segmentBytes int64) int64 {
	return segmentBytes - headerBytes - endReserveBytes(segmentBytes)
}

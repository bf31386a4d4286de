package wal

// A segment describes one file of the log. It is guarded by Log.mu. The writer extends the newest
// segment, and the others change only by truncation.
type segment struct {
	number uint32
	name   string
	start  Index // first index, as in the header and the file name
	last   Index // last live entry; start-1 when there is none
	end    int64 // end offset of the durable frames
	crc    uint32
	bytes  int64 // file size
	points []point
	pins   int // readers; a pinned file is not recycled

	dropped   bool // no longer part of the log; the file is recycled once it is unpinned
	removed   bool // the file is deleted or recycled
	truncated bool // the writer ended it with a truncation
}

func (s *segment) empty() bool { return s.last < s.start }

// cut removes the entries from next on, or all entries if reset is set.
func (s *segment) cut(next Index, reset bool) {
	switch {
	case reset || next <= s.start:
		s.last = s.start - 1
	case s.last >= next:
		s.last = next - 1
	}
}

// from returns the offset at which to start reading for index i.
func (s *segment) from(i Index) int64 {
	off := int64(headerBytes)
	for lo, hi := 0, len(s.points); lo < hi; {
		mid := (lo + hi) / 2
		if s.points[mid].first <= i {
			off, lo = s.points[mid].off, mid+1
		} else {
			hi = mid
		}
	}
	return off
}

func cutAll(segments []*segment, next Index, reset bool) {
	for _, s := range segments {
		s.cut(next, reset)
	}
}

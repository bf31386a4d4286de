package keyfilter

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"sort"
	"sync/atomic"
)

// A Space describes the keys that begin with one letter.
type Space struct {
	Letter   byte
	PeriodAt int // the offset of the 4 bytes that number the time at which a key was written
}

// A space is the filter of one key space. Filter.mu guards it.
type space struct {
	Space
	used atomic.Bool // a key is stored, or was written or looked up; until then no page is built

	pages   []page // in key order; each ends where the next begins
	covered bool   // every page has a bloom
	periods span   // of all pages
	floor   []byte // the keys below it stay uncovered; see Filter.CoverFrom
}

// A page is a range of keys.
type page struct {
	lower   []byte
	bloom   *bloom // nil if the page is uncovered
	periods span   // of the keys in the bloom
	changes int    // how many keys may be set or deleted before the page is stale
	stale   bool
}

// pageOverheadBytes is about the size of a page and its key.
const pageOverheadBytes = 128

func (p *page) bytes() int64 {
	if p.bloom == nil {
		return 0
	}
	return int64(len(p.bloom.blocks))*blockBytes + pageOverheadBytes
}

// A span is a range of periods, including both ends.
type span struct{ first, last uint32 }

var emptySpan = span{first: math.MaxUint32}

func (s span) join(t span) span { return span{min(s.first, t.first), max(s.last, t.last)} }

// periodOf returns the span that has only the period of a key.
func (s *space) periodOf(key []byte) span {
	if len(key) < s.PeriodAt+4 {
		return emptySpan
	}
	period := binary.BigEndian.Uint32(key[s.PeriodAt:])
	return span{period, period}
}

// find returns the index of the page that has a key of the space.
func (s *space) find(key []byte) int {
	return sort.Search(len(s.pages)-1, func(i int) bool { return bytes.Compare(key, s.pages[i+1].lower) < 0 })
}

// upper returns the key at which page i ends.
func (s *space) upper(i int) []byte {
	if i == len(s.pages)-1 {
		return []byte{s.Letter + 1}
	}
	return s.pages[i+1].lower
}

// lastStale returns the index of the last stale page, or -1.
func (s *space) lastStale() int {
	i := len(s.pages) - 1
	for i >= 0 && !s.pages[i].stale {
		i--
	}
	return i
}

// markStale marks the pages that overlap [lower, upper).
func (s *space) markStale(lower, upper []byte) {
	for i := s.find(lower); i < len(s.pages) && bytes.Compare(s.pages[i].lower, upper) < 0; i++ {
		s.pages[i].stale = true
	}
}

// applyFloor makes the keys below the floor one page that is never built.
func (s *space) applyFloor() {
	if s.floor == nil || len(s.pages) > 1 && bytes.Equal(s.pages[1].lower, s.floor) && !s.pages[0].stale && s.pages[0].bloom == nil {
		return
	}
	rest := s.pages[s.find(s.floor):]
	rest[0].lower, rest[0].stale = s.floor, rest[0].stale || rest[0].bloom == nil
	s.pages = append([]page{{lower: []byte{s.Letter}}}, rest...)
}

// tidy joins neighbouring pages that wait for a bloom, updates the summary of the pages, and returns
// their size.
func (s *space) tidy() (size int64) {
	s.pages = slices.CompactFunc(s.pages, func(a, b page) bool { return a.bloom == nil && b.bloom == nil && a.stale && b.stale })
	s.covered, s.periods = true, emptySpan
	for i := range s.pages {
		p := &s.pages[i]
		s.covered = s.covered && p.bloom != nil
		s.periods = s.periods.join(p.periods)
		size += p.bytes()
	}
	return size
}

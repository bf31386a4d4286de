package keyfilter

import (
	"bytes"
	"hash/maphash"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// workSlice is how long Run works before it rests as long, to use at most half a CPU.
	workSlice = 20 * time.Millisecond

	// retryInterval is the time after which a range that could not be read is tried again.
	retryInterval = 30 * time.Second

	// maxLateKeys bounds the keys that a build remembers while the disk is slow.
	maxLateKeys = 1 << 16
)

// A build makes a new page from the last keys of neighbouring stale pages.
type build struct {
	space        *space
	lower, upper []byte
	last         int // the index of the last of those pages
	bits         int // for each key

	// Guarded by Filter.mu.
	late     []change // keys in the range that the iterator may miss
	overrun  bool     // late is incomplete
	outdated bool     // keys in the range were deleted

	page page // set by scan; it ends at upper
}

// note remembers a key if it is in the build's range.
func (b *build) note(c *change) {
	switch {
	case c.isRange() || bytes.Compare(c.key, b.lower) < 0 || bytes.Compare(c.key, b.upper) >= 0:
	case len(b.late) == maxLateKeys:
		b.overrun = true
	default:
		b.late = append(b.late, change{key: bytes.Clone(c.key), hash: c.hash})
	}
}

// Run builds the stale pages until stop is closed. Only one goroutine may run it.
//
// A range that cannot be read stays uncovered. The lookups that then read it report the error.
func (f *Filter) Run(stop <-chan struct{}) {
	f.useStoredSpaces()
	var retry <-chan time.Time
	for {
		began, idle := time.Now(), false
		for !idle && time.Since(began) < workSlice {
			b := f.begin()
			if idle = b == nil; idle {
				break
			}
			err := f.scan(b)
			f.finish(b, err)
			if err != nil && retry == nil {
				retry = time.After(retryInterval)
			}
		}
		var rested <-chan time.Time
		woken := f.wake
		if !idle {
			rested, woken = time.After(time.Since(began)), nil
		}
		select {
		case <-rested:
		case <-woken:
		case <-retry:
			retry = nil
			f.retryFailed()
		case <-stop:
			return
		}
	}
}

// useStoredSpaces has the spaces built that have keys, so that the first requests after a start find
// their pages. A space that cannot be read waits for its first use.
func (f *Filter) useStoredSpaces() {
	for _, s := range f.spaces {
		it, err := f.db.NewIter(&pebble.IterOptions{LowerBound: []byte{s.Letter}, UpperBound: []byte{s.Letter + 1}})
		if err != nil {
			continue
		}
		hasKeys := it.Last() // the first keys may have expired, and left many tombstones
		if it.Close() == nil && hasKeys {
			f.use(s)
		}
	}
}

// begin starts a build at the last stale page. It returns nil if there is none, or if it does not
// fit into the budget.
func (f *Filter) begin() *build {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.adaptBits()
	for _, s := range f.spaces {
		s.applyFloor()
	}
	f.tidy()
	for _, s := range slices.Backward(f.spaces) {
		last := s.lastStale()
		if last < 0 || !s.used.Load() {
			continue
		}
		if !f.makeSpace(s.pages[last].lower) {
			return nil
		}
		last = s.lastStale() // pages may have been joined
		first := last
		for first > 0 && s.pages[first-1].stale {
			first--
		}
		f.building = &build{space: s, lower: s.pages[first].lower, upper: s.upper(last), last: last, bits: bitsPerKey[f.shortage]}
		for i := range f.committing {
			f.building.note(&f.committing[i])
		}
		return f.building
	}
	return nil
}

// missingBytes returns by how much one more page would exceed the budget.
func (f *Filter) missingBytes() int64 {
	return f.usedBytes + int64(blocksFor(f.pageKeys, bitsPerKey[f.shortage]))*blockBytes + pageOverheadBytes - f.budgetBytes
}

// adaptBits has all pages rebuilt with fewer bits when the budget is used up. One uncovered page would cost
// a lookup for every key, and smaller blooms only for a few.
func (f *Filter) adaptBits() {
	if f.shortage > 0 && f.usedBytes < f.budgetBytes/3 && !f.anyPage(func(p *page) bool { return p.bloom == nil && p.stale }) {
		f.shortage--
	}
	isShrinking := func(p *page) bool { return p.bloom != nil && p.bloom.bits > bitsPerKey[f.shortage] }
	if f.missingBytes() <= 0 || f.shortage == len(bitsPerKey)-1 || f.anyPage(isShrinking) {
		return
	}
	f.shortage++
	for _, s := range f.spaces {
		s.markStale([]byte{s.Letter}, []byte{s.Letter + 1})
	}
}

// anyPage reports whether a page of a space that is in use has a property.
func (f *Filter) anyPage(has func(*page) bool) bool {
	return slices.ContainsFunc(f.spaces, func(s *space) bool {
		return s.used.Load() && slices.ContainsFunc(s.pages, func(p page) bool { return has(&p) })
	})
}

// makeSpace uncovers the first pages until a new one fits, and reports whether it does. It keeps the
// pages that begin after limit.
func (f *Filter) makeSpace(limit []byte) bool {
	missing := f.missingBytes()
	for _, s := range f.spaces {
		for i := 0; missing > 0 && i < len(s.pages) && bytes.Compare(s.pages[i].lower, limit) <= 0; i++ {
			if p := &s.pages[i]; p.bloom != nil {
				missing -= p.bytes()
				p.bloom, p.stale = nil, true
			}
		}
	}
	f.tidy()
	return missing <= 0
}

func (f *Filter) tidy() {
	f.usedBytes = 0
	for _, s := range f.spaces {
		f.usedBytes += s.tidy()
	}
}

// scan reads the keys of a build's page from Pebble.
func (f *Filter) scan(b *build) error {
	it, err := f.db.NewIter(&pebble.IterOptions{LowerBound: b.lower, UpperBound: b.upper})
	if err != nil {
		return err
	}
	var hashes []uint64
	lower, periods := b.lower, emptySpan
	for ok := it.Last(); ok; ok = it.Prev() {
		if len(hashes) == f.pageKeys {
			lower = slices.Concat(it.Key(), []byte{0}) // the next possible key
			break
		}
		hashes = append(hashes, maphash.Bytes(f.seed, it.Key()))
		periods = periods.join(b.space.periodOf(it.Key()))
	}
	changes := max(len(hashes)*b.bits/bitsPerKey[0], keysPerBlock) // a small bloom bears fewer further keys
	b.page = page{lower: lower, bloom: newBloom(len(hashes), b.bits), periods: periods, changes: changes}
	for _, hash := range hashes {
		b.page.bloom.add(hash)
	}
	return it.Close() // it returns the error of the last move
}

// finish puts a build's page in place of the end of its range. err is the result of scan.
func (f *Filter) finish(b *build, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.tidy()
	f.building = nil
	s := b.space
	if err != nil {
		s.pages[b.last] = page{lower: s.pages[b.last].lower}
		return
	}
	if b.overrun {
		return // the pages are still stale
	}
	b.page.stale = b.outdated
	for _, c := range b.late {
		if bytes.Compare(c.key, b.page.lower) >= 0 {
			b.page.add(c.hash, s.periodOf(c.key))
		}
	}
	first := s.find(b.page.lower)
	if !bytes.Equal(s.pages[first].lower, b.page.lower) {
		first++ // that page keeps the beginning of its range, for which its bloom is still right
	}
	s.pages = slices.Replace(s.pages, first, b.last+1, b.page)
}

// retryFailed marks the pages that could not be read.
func (f *Filter) retryFailed() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.spaces {
		for i := range s.pages {
			if p := &s.pages[i]; p.bloom == nil {
				p.stale = true
			}
		}
	}
}

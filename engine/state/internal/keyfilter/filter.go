package keyfilter

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/internal/wake"
)

// maxPageBytes is the size of the largest bloom. Its 32,768 keys are read in a few milliseconds.
const maxPageBytes = 64 << 10

// A Source is the database from which a filter builds its pages. A new iterator must show every
// committed batch.
type Source interface {
	NewIter(*pebble.IterOptions) (*pebble.Iterator, error)
	Write(*pebble.Batch) error
}

// A Filter knows which keys of some key spaces Pebble does not have. It is safe for concurrent use,
// except where a method says otherwise. The lookups of a nil Filter know nothing.
type Filter struct {
	db          Source
	budgetBytes int64
	pageKeys    int          // the most keys of a new page
	seed        maphash.Seed // clients choose the keys, and must not know where they land
	spaces      []*space     // in key order
	byLetter    [256]*space
	wake        chan struct{} // signalled when a page may have become stale

	spared, passed atomic.Uint64 // see Stats

	// Scratch values of Commit.
	changes []change
	keys    []byte

	mu         sync.RWMutex // guards the spaces and the rest
	usedBytes  int64
	shortage   int      // the index in bitsPerKey for new pages
	committing []change // of the batch that Pebble is committing
	building   *build   // or nil
}

// A change is an operation of a batch in one of the spaces.
type change struct {
	space      *space
	kind       pebble.InternalKeyKind
	key, upper []byte // upper is set for the deletion of a range
	hash       uint64 // of key
}

func (c *change) isRange() bool { return c.kind == pebble.InternalKeyKindRangeDelete }

// New returns a filter of spaces in db that takes at most budgetBytes. Every write to those spaces
// must go through Commit. The filter knows nothing until Run has built its pages.
func New(db Source, budgetBytes int64, spaces ...Space) *Filter {
	f := &Filter{
		db: db, budgetBytes: budgetBytes, seed: maphash.MakeSeed(), wake: make(chan struct{}, 1),
		pageKeys: int(min(max(budgetBytes/16/blockBytes, 1), maxPageBytes/blockBytes)) * keysPerBlock,
	}
	for _, sp := range spaces {
		s := &space{Space: sp, pages: []page{{lower: []byte{sp.Letter}, stale: true}}}
		f.spaces, f.byLetter[sp.Letter] = append(f.spaces, s), s
	}
	slices.SortFunc(f.spaces, func(a, b *space) int { return cmp.Compare(a.Letter, b.Letter) })
	return f
}

// An Answer is what a filter knows about a key.
type Answer uint8

// The answers. Only Absent spares the lookup in Pebble.
const (
	Unknown Answer = iota // the key's page is uncovered
	Likely
	Absent
)

// Check looks for a key, which must be in one of the spaces.
func (f *Filter) Check(key []byte) Answer {
	if f == nil {
		return Unknown
	}
	s, hash, answer := f.byLetter[key[0]], maphash.Bytes(f.seed, key), Unknown
	f.use(s)
	f.mu.RLock()
	if b := s.pages[s.find(key)].bloom; b != nil {
		answer = Absent
		if b.mayHave(hash) {
			answer = Likely
		}
	}
	f.mu.RUnlock()
	if answer == Absent {
		f.spared.Add(1)
	} else {
		f.passed.Add(1)
	}
	return answer
}

// Periods returns a range that includes the periods of all keys in a space. first is above last if
// the space is empty. known is false while a page is uncovered.
func (f *Filter) Periods(letter byte) (first, last uint32, known bool) {
	if f == nil {
		return 0, 0, false
	}
	s := f.byLetter[letter]
	f.use(s)
	f.mu.RLock()
	defer f.mu.RUnlock()
	return s.periods.first, s.periods.last, s.covered
}

// CoverFrom frees the memory for the keys of a space below floor, which are seldom looked up.
func (f *Filter) CoverFrom(floor []byte) {
	s := f.byLetter[floor[0]]
	f.mu.Lock()
	defer f.mu.Unlock()
	if !bytes.Equal(s.floor, floor) {
		s.floor = floor
		wake.Signal(f.wake)
	}
}

func (f *Filter) use(s *space) {
	if !s.used.Load() {
		s.used.Store(true)
		wake.Signal(f.wake)
	}
}

// Commit commits a batch without a sync, and follows its changes. Calls must not overlap.
func (f *Filter) Commit(b *pebble.Batch) error {
	if err := f.readChanges(b); err != nil {
		return err
	}
	if len(f.changes) > 0 {
		f.beginCommit()
		defer f.endCommit()
	}
	return f.db.Write(b)
}

// readChanges sets f.changes. It copies the keys, because a commit may take the batch's memory.
func (f *Filter) readChanges(b *pebble.Batch) error {
	f.changes, f.keys = f.changes[:0], f.keys[:0]
	for r := b.Reader(); ; {
		kind, key, value, ok, err := r.Next()
		if !ok {
			return err
		}
		if kind == pebble.InternalKeyKindRangeDelete {
			for _, s := range f.spaces {
				if bytes.Compare(key, []byte{s.Letter + 1}) < 0 && bytes.Compare([]byte{s.Letter}, value) < 0 {
					f.changes = append(f.changes, change{space: s, kind: kind, key: f.keep(key), upper: f.keep(value)})
				}
			}
		} else if len(key) > 0 && f.byLetter[key[0]] != nil {
			f.changes = append(f.changes, change{space: f.byLetter[key[0]], kind: kind, key: f.keep(key), hash: maphash.Bytes(f.seed, key)})
		}
	}
}

func (f *Filter) keep(key []byte) []byte {
	f.keys = append(f.keys, key...)
	return f.keys[len(f.keys)-len(key):]
}

// beginCommit adds the keys of f.changes. That includes deleted keys, which does no harm.
func (f *Filter) beginCommit() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.committing = f.changes
	for i := range f.changes {
		c := &f.changes[i]
		if c.isRange() {
			continue
		}
		s := c.space
		f.use(s)
		if f.building != nil {
			f.building.note(c)
		}
		if p := &s.pages[s.find(c.key)]; p.bloom != nil {
			period, wasStale := s.periodOf(c.key), p.stale
			s.periods = s.periods.join(period)
			p.add(c.hash, period)
			if p.stale != wasStale {
				wake.Signal(f.wake)
			}
		}
	}
}

func (p *page) add(hash uint64, period span) {
	p.bloom.add(hash)
	p.periods = p.periods.join(period)
	p.changes--
	if p.changes <= 0 {
		p.stale = true
	}
}

// endCommit marks the pages of deleted ranges. An earlier build would still find their keys.
func (f *Filter) endCommit() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.committing = nil
	for i := range f.changes {
		if c := &f.changes[i]; c.isRange() {
			c.space.markStale(c.key, c.upper)
			if b := f.building; b != nil && bytes.Compare(c.key, b.upper) < 0 && bytes.Compare(b.lower, c.upper) < 0 {
				b.outdated = true
			}
			wake.Signal(f.wake)
		}
	}
}

// Stats describes a filter.
type Stats struct {
	Bytes  int64
	Spared uint64 // calls of Check that returned Absent
	Passed uint64 // the other calls
}

// Stats returns the filter's size and counts.
func (f *Filter) Stats() Stats {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return Stats{Bytes: f.usedBytes, Spared: f.spared.Load(), Passed: f.passed.Load()}
}

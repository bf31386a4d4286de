package keyfilter

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/state/internal/pebbledb"
	"github.com/harepost/harepost/test/randtest"
)

// The test's keys are a letter, a period and a random part.
const early, late = 'a', 'c'

func periodStart(letter byte, period uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{letter}, period)
}

// A fixture is a filter whose pages the test builds, and a map of the keys that Pebble has.
type fixture struct {
	*Filter
	t    testing.TB
	rng  *rand.Rand
	pdb  *pebbledb.DB
	keys map[string]bool
}

func openDB(t testing.TB, fs vfs.FS, dir string, memTableBytes int64) *pebbledb.DB {
	db, err := pebbledb.Open(dir, pebbledb.Options{
		FS: fs, Format: pebble.FormatValueSeparation, Logger: slog.New(slog.DiscardHandler),
		MemTableBytes: memTableBytes, CacheBytes: 2 * memTableBytes, BaseLevelBytes: 2 * memTableBytes,
		Failed: func(err error) { t.Error(err) },
	})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

func newFixture(t testing.TB, seed uint64, budgetBytes int64) *fixture {
	f := &fixture{t: t, rng: rand.New(rand.NewPCG(seed, 1)), pdb: openDB(t, vfs.NewMem(), "state", 1<<20), keys: make(map[string]bool)}
	f.restart(budgetBytes)
	return f
}

func must(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

func (f *fixture) restart(budgetBytes int64) {
	f.Filter = New(f.pdb, budgetBytes, Space{late, 1}, Space{early, 1})
}

func (f *fixture) newKey(letter byte, period uint32) []byte {
	return binary.BigEndian.AppendUint64(periodStart(letter, period), f.rng.Uint64())
}

// batchOf returns a batch with n new keys.
func (f *fixture) batchOf(letter byte, period uint32, n int) *pebble.Batch {
	b := f.pdb.NewBatch()
	for range n {
		key := f.newKey(letter, period)
		f.keys[string(key)] = true
		must(f.t, b.Set(key, nil, nil))
	}
	return b
}

// add writes n new keys, and builds the stale pages between its batches.
func (f *fixture) add(letter byte, period uint32, n int) {
	for ; n > 0; n -= 500 {
		must(f.t, f.Commit(f.batchOf(letter, period, min(n, 500))))
		f.settle()
	}
}

func (f *fixture) deleteRange(lower, upper []byte) {
	b := f.pdb.NewBatch()
	must(f.t, errors.Join(b.DeleteRange(lower, upper, nil), f.Commit(b)))
	maps.DeleteFunc(f.keys, func(key string, _ bool) bool { return key >= string(lower) && key < string(upper) })
}

// settle builds the stale pages and returns their number.
func (f *fixture) settle() (builds int) {
	for b := f.begin(); b != nil; b = f.begin() {
		must(f.t, f.scan(b))
		f.finish(b, nil)
		builds++
	}
	return builds
}

// sparedPercent returns how many of 100 absent keys the filter knows as absent, on average.
func (f *fixture) sparedPercent(letter byte, period uint32) int {
	spared := 0
	for range 5000 {
		if f.Check(f.newKey(letter, period)) == Absent {
			spared++
		}
	}
	return spared / 50
}

// verify checks that the filter hides no key, and keeps to its budget.
func (f *fixture) verify() {
	f.t.Helper()
	for key := range f.keys {
		if f.Check([]byte(key)) == Absent {
			f.t.Fatalf("the stored key %x is reported as absent", key)
		}
		period := binary.BigEndian.Uint32([]byte(key[1:]))
		if first, last, known := f.Periods(key[0]); known && (period < first || period > last) {
			f.t.Fatalf("the stored key %x is outside the periods %d to %d", key, first, last)
		}
	}
	var size int64
	for _, s := range f.spaces {
		for i := range s.pages {
			size += s.pages[i].bytes()
		}
	}
	if got := f.Stats().Bytes; got != size || size > f.budgetBytes {
		f.t.Fatalf("the pages have %d bytes and are counted as %d, with a budget of %d", size, got, f.budgetBytes)
	}
}

// The steps of commits and builds are interleaved in every order, with deletions, restarts and
// failed reads.
func TestStoredKeyIsNeverAbsent(t *testing.T) {
	randtest.Each(t, 12, func(t *testing.T, seed uint64) {
		budgets := []int64{1, 700, 3000, 1 << 20}
		f := newFixture(t, seed, budgets[seed%4])
		var b *build
		var scanned bool
		stepBuild := func() {
			for range f.rng.IntN(4) {
				switch {
				case b == nil:
					b, scanned = f.begin(), false
				case !scanned:
					must(t, f.scan(b))
					scanned = true
				case f.rng.IntN(40) == 0:
					f.finish(b, errors.New("EIO"))
					b = nil
				default:
					f.finish(b, nil)
					b = nil
				}
			}
		}
		for range 200 {
			letter, period := []byte{early, late}[f.rng.IntN(2)], f.rng.Uint32N(8)
			switch n := f.rng.IntN(60); {
			case n == 0:
				b = nil
				f.restart(budgets[f.rng.IntN(4)])
			case n < 4 && b == nil:
				f.retryFailed()
				f.settle()
			case n < 7:
				f.deleteRange(periodStart(letter, period/2), f.newKey(letter, period))
			case n == 7:
				f.deleteRange(f.newKey(early, period), f.newKey(late, period/4))
			default:
				batch := f.batchOf(letter, period, 1+f.rng.IntN(20))
				must(t, f.readChanges(batch))
				f.beginCommit()
				stepBuild()
				must(t, f.pdb.Write(batch))
				stepBuild()
				f.endCommit()
			}
			stepBuild()
			f.verify()
		}
	})
}

func TestBuildThatMissesKeysIsRepeated(t *testing.T) {
	f := newFixture(t, 1, 1<<20)
	f.Check(f.newKey(late, 0))
	b := f.begin()
	must(t, f.scan(b))
	b.late = make([]change, maxLateKeys)
	must(t, f.Commit(f.batchOf(late, 0, 10)))
	if f.finish(b, nil); len(b.late) > maxLateKeys {
		t.Errorf("the build remembers %d keys", len(b.late))
	}
	f.verify()
	if f.settle() == 0 {
		t.Error("the page was not built again")
	}
}

func TestFilterGrowsAndShrinksWithItsKeys(t *testing.T) {
	f := newFixture(t, 1, 64<<10)
	if builds := f.settle(); builds > 0 || f.Stats().Bytes > 0 {
		t.Fatalf("an unused filter made %d builds and has %d bytes", builds, f.Stats().Bytes)
	}
	check := func(when string, keys int64, first uint32) {
		t.Helper()
		f.verify()
		if size := f.Stats().Bytes; size < keys || size > keys*5/2+1000 {
			t.Errorf("%s: %d bytes for %d keys", when, size, keys)
		}
		if got := f.sparedPercent(late, 2); got < 94 {
			t.Errorf("%s: %d %% of the lookups are spared", when, got)
		}
		if got, _, known := f.Periods(late); !known || got != first {
			t.Errorf("%s: the first period is %d, known %t, want %d", when, got, known, first)
		}
	}
	f.add(late, 1, 12_000)
	f.add(late, 2, 6000)
	check("grown", 18_000, 1)
	f.restart(64 << 10)
	f.Check(f.newKey(late, 1))
	f.settle()
	check("restarted", 18_000, 1)
	f.deleteRange([]byte{late}, periodStart(late, 2))
	f.settle()
	check("expired", 6000, 2)

	b := f.pdb.NewBatch()
	for key := range f.keys {
		must(t, b.Delete([]byte(key), nil))
	}
	clear(f.keys)
	must(t, f.Commit(b))
	if f.settle(); f.Stats().Bytes > 1000 {
		t.Errorf("%d bytes after each key was deleted", f.Stats().Bytes)
	}
}

// A deletion that the iterator of a build did not see frees its memory nevertheless.
func TestDeletionDuringBuildIsNoticed(t *testing.T) {
	f := newFixture(t, 1, 1<<20)
	must(t, f.Commit(f.batchOf(late, 0, 2000)))
	b := f.begin()
	must(t, f.scan(b))
	f.deleteRange([]byte{late}, periodStart(late, 1))
	f.finish(b, nil)
	if f.settle(); f.Stats().Bytes > 1000 {
		t.Errorf("%d bytes without a key", f.Stats().Bytes)
	}
}

func TestSmallBudgetIsSpreadOverAllKeys(t *testing.T) {
	f := newFixture(t, 1, 64<<10)
	for period := range uint32(6) {
		f.add(late, period, 12_000)
	}
	for range 2 {
		f.verify()
		if _, _, known := f.Periods(late); !known || min(f.sparedPercent(late, 0), f.sparedPercent(late, 5)) < 85 {
			t.Errorf("all are covered: %t; spared in the oldest period: %d %%", known, f.sparedPercent(late, 0))
		}
		f.restart(64 << 10)
		f.Check(f.newKey(late, 0))
		f.settle()
	}
}

func TestBudgetCoversTheLastKeys(t *testing.T) {
	f := newFixture(t, 1, 16<<10)
	f.add(early, 0, 2000)
	for period := range uint32(6) {
		f.add(late, period, 6000)
	}
	f.verify()
	spared := []int{f.sparedPercent(early, 0), f.sparedPercent(late, 0), f.sparedPercent(late, 5), f.sparedPercent(late, 6)}
	if spared[0] > 0 || spared[1] > 0 || slices.Min(spared[2:]) < 75 {
		t.Errorf("spared in the first space, and in the oldest, newest and next period: %v %%", spared)
	}
	if _, _, known := f.Periods(late); known {
		t.Error("the periods of a space with uncovered pages are known")
	}
	f.deleteRange([]byte{late}, periodStart(late, 5))
	f.settle()
	if got := f.sparedPercent(early, 0); got < 75 {
		t.Errorf("%d %% are spared in the first space after the last has shrunk", got)
	}
}

// failingSource counts its iterators, and opens none while broken.
type failingSource struct {
	Source
	broken atomic.Bool
	opened atomic.Int64
}

func (r *failingSource) NewIter(o *pebble.IterOptions) (*pebble.Iterator, error) {
	if r.opened.Add(1); r.broken.Load() {
		return nil, errors.New("EIO")
	}
	return r.Source.NewIter(o)
}

func TestRunBuildsTheStoredSpacesBeforeTheFirstLookup(t *testing.T) {
	f := newFixture(t, 1, 1<<20)
	f.add(late, 1, 1000)
	synctest.Test(t, func(t *testing.T) {
		f.restart(1 << 20)
		stop := make(chan struct{})
		defer close(stop)
		go f.Run(stop)
		synctest.Wait()
		if !f.byLetter[late].covered || f.byLetter[early].covered {
			t.Errorf("the space with keys is covered: %t; the empty one: %t", f.byLetter[late].covered, f.byLetter[early].covered)
		}
	})
}

func TestRunTriesUnreadableRangeAgainLater(t *testing.T) {
	r := &failingSource{Source: openDB(t, vfs.NewMem(), "state", 1<<20)}
	r.broken.Store(true)
	synctest.Test(t, func(t *testing.T) {
		f, stop := New(r, 1<<20, Space{late, 1}), make(chan struct{})
		defer close(stop)
		go f.Run(stop)
		synctest.Wait()
		r.opened.Store(0) // it has looked for stored keys
		key := periodStart(late, 1)
		f.Check(key)
		time.Sleep(retryInterval - time.Second)
		if got := f.Check(key); got != Unknown || r.opened.Load() != 1 {
			t.Errorf("answer %d after %d failed reads, want Unknown after one", got, r.opened.Load())
		}
		r.broken.Store(false)
		time.Sleep(2 * time.Second)
		if got := f.Check(key); got != Absent {
			t.Errorf("answer %d after the repair, want Absent", got)
		}
	})
}

func TestKeysBelowTheFloorTakeNoMemory(t *testing.T) {
	f := newFixture(t, 1, 1<<20)
	for period := range uint32(4) {
		must(t, f.Commit(f.batchOf(late, period, 20_000)))
	}
	buildAll := func() {
		for b := f.begin(); b != nil; b = f.begin() {
			f.finish(b, f.scan(b))
		}
	}
	buildAll()
	whole := f.Stats().Bytes
	for _, floor := range []uint32{3, 2} { // the clock may be set back
		f.CoverFrom(periodStart(late, floor))
		buildAll()
		for key := range f.keys {
			if answer, isBelow := f.Check([]byte(key)), key < string(periodStart(late, floor)); answer == Absent || isBelow != (answer == Unknown) {
				t.Fatalf("with the floor %d, the key %x is %d", floor, key, answer)
			}
		}
		if used := f.Stats().Bytes; floor == 3 && used > whole/2 {
			t.Errorf("a quarter of the keys takes %d of %d bytes", used, whole)
		}
	}
}

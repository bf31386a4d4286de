package pebbledb

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A scrubbed is a database whose values are random, so that compression leaves them as they are.
type scrubbed struct {
	*DB
	t      *testing.T
	fs     vfs.FS
	values [][]byte
}

func scrubKey(i int) []byte { return fmt.Appendf(nil, "P%06d", i) }

func openScrubbed(t *testing.T, keys int) *scrubbed {
	s := &scrubbed{t: t, fs: vfs.NewMem()}
	var err error
	s.DB, err = Open("state", Options{
		FS: s.fs, Format: pebble.FormatValueSeparation, Logger: slog.New(slog.DiscardHandler),
		MemTableBytes: 256 << 10, CacheBytes: 1 << 20, BaseLevelBytes: 256 << 10, Failed: func(err error) { t.Error(err) },
	})
	s.must(err)
	t.Cleanup(func() { s.must(s.Close()) })
	random := rand.NewChaCha8([32]byte{})
	for i := range keys {
		s.values = append(s.values, make([]byte, 1000))
		random.Read(s.values[i])
		s.must(s.pebble.Set(scrubKey(i), s.values[i], pebble.NoSync))
	}
	return s
}

func (s *scrubbed) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *scrubbed) settle() { s.must(s.pebble.Compact(s.t.Context(), []byte("P"), []byte("Q"), false)) }

func (s *scrubbed) tables() []pebble.SSTableInfo {
	levels, err := s.SSTables()
	s.must(err)
	return slices.Concat(levels...)
}

func (s *scrubbed) onDisk(i int) bool {
	names, err := s.fs.List("state")
	s.must(err)
	return slices.ContainsFunc(names, func(name string) bool {
		f, err := s.fs.Open("state/" + name)
		if err != nil {
			return false
		}
		defer f.Close()
		content, _ := io.ReadAll(f)
		return bytes.Contains(content, s.values[i][100:140])
	})
}

func TestScrubRemovesOldValuesFromTheFiles(t *testing.T) {
	for name, c := range map[string]struct {
		keys  int
		erase func(*scrubbed) // erases key 0
	}{
		"deleted":  {1500, func(s *scrubbed) { s.must(s.pebble.Delete(scrubKey(0), pebble.NoSync)) }},
		"replaced": {1500, func(s *scrubbed) { s.must(s.pebble.Set(scrubKey(0), nil, pebble.NoSync)) }},
		"the only key, under a snapshot": {1, func(s *scrubbed) {
			defer s.NewSnapshot().Close()
			s.must(s.pebble.Set(scrubKey(0), nil, pebble.NoSync))
			s.settle()
		}},
		"a large value in a table of its own, beneath several levels": {12_000, func(s *scrubbed) {
			s.settle()
			s.must(s.pebble.Delete(scrubKey(0), pebble.NoSync))
			s.settle()
			key := []byte("P-alone")
			s.must(s.pebble.Set(key, slices.Concat(s.values[:100]...), pebble.NoSync))
			defer s.NewSnapshot().Close()
			s.must(s.pebble.Set(key, nil, pebble.NoSync))
			s.settle()
		}},
		"several levels, under a snapshot": {1500, func(s *scrubbed) {
			defer s.NewSnapshot().Close()
			s.must(s.pebble.Set(scrubKey(0), nil, pebble.NoSync))
			s.settle()
		}},
		"cut out of a table": {1500, func(s *scrubbed) {
			s.settle()
			s.must(s.pebble.Excise(s.t.Context(), pebble.KeyRange{Start: scrubKey(0), End: scrubKey(1)}))
		}},
		"read by an iterator": {10, func(s *scrubbed) {
			s.settle()
			it, err := s.NewIter(nil)
			s.must(err)
			s.must(s.pebble.Delete(scrubKey(0), pebble.NoSync))
			s.settle()
			time.AfterFunc(5*scrubPoll, func() { it.Close() })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := openScrubbed(t, c.keys)
			s.must(s.Flush())
			if c.erase(s); !s.onDisk(0) {
				t.Fatal("the value is gone before the scrub")
			}
			if s.must(s.Scrub(t.Context(), []byte("P"))); s.onDisk(0) {
				t.Error("the value is still in a file")
			}
			for i := 1; i < c.keys; i++ {
				if got, err := s.GetCopy(scrubKey(i)); err != nil || !bytes.Equal(got, s.values[i]) {
					t.Fatalf("key %d has changed: %v", i, err)
				}
			}
		})
	}
}

func TestScrubRewritesOnlyTheTablesAroundADeletion(t *testing.T) {
	s := openScrubbed(t, 6000)
	s.settle()
	s.must(s.Scrub(t.Context(), []byte("P")))
	before := s.tables()
	s.must(s.pebble.Delete(scrubKey(4000), pebble.NoSync))
	s.must(s.Scrub(t.Context(), []byte("P")))
	rewritten := slices.DeleteFunc(s.tables(), func(t pebble.SSTableInfo) bool {
		return slices.ContainsFunc(before, func(u pebble.SSTableInfo) bool { return u.FileNum == t.FileNum })
	})
	if len(before) < 8 || len(rewritten) > 2 {
		t.Errorf("%d of %d tables were rewritten", len(rewritten), len(before))
	}
}

func TestScrubLeavesTheTablesBetweenTwoTombstones(t *testing.T) {
	const keys = 12_000
	s := openScrubbed(t, keys)
	s.settle()
	before := s.tables()
	erased := []int{0, keys / 2, keys - 1}
	for _, i := range erased {
		s.must(s.pebble.Delete(scrubKey(i), pebble.NoSync))
	}
	s.must(s.Flush()) // as long before an automatic scrub
	s.must(s.Scrub(t.Context(), []byte("P")))
	after := s.tables()
	replaced := slices.DeleteFunc(slices.Clone(before), func(old pebble.SSTableInfo) bool {
		return slices.ContainsFunc(after, func(kept pebble.SSTableInfo) bool { return kept.FileNum == old.FileNum })
	})
	if slices.ContainsFunc(erased, s.onDisk) || len(replaced) > len(erased) || len(before) < 2*len(erased) {
		t.Errorf("%d of %d tables were replaced; an erased value is left: %t", len(replaced), len(before), slices.ContainsFunc(erased, s.onDisk))
	}
}

// Tombstones and new values lie in every level, above the values that they hide.
func TestScrubRemovesScatteredValuesFromEveryLevel(t *testing.T) {
	const keys = 12_000
	s, random := openScrubbed(t, keys), rand.New(rand.NewPCG(1, 2))
	s.settle()
	var erased []int
	for round := range 6 {
		for range 5 {
			i := random.IntN(keys - 2)
			s.must(s.pebble.Delete(scrubKey(i), pebble.NoSync))
			erased = append(erased, i)
		}
		i := random.IntN(keys - 2)
		s.must(s.pebble.DeleteRange(scrubKey(i), scrubKey(i+2), pebble.NoSync))
		erased = append(erased, i, i+1)
		for range 1500 >> round { // pushes the earlier rounds down
			i := random.IntN(keys)
			s.must(s.pebble.Set(append(scrubKey(i), '+'), s.values[i][500:], pebble.NoSync))
		}
		s.must(s.Flush())
	}
	s.must(s.Scrub(t.Context(), []byte("P")))
	if left := slices.DeleteFunc(erased, func(i int) bool { return !s.onDisk(i) }); len(left) > 0 {
		t.Errorf("the values %d are left", left)
	}
}

// An interrupted scrub of release 0.8.0 can leave a range key, which is a danger on a failing disk.
func TestScrubRemovesTheRangeKeyOfAnEarlierRelease(t *testing.T) {
	s := openScrubbed(t, 10)
	hasRangeKey := func() bool {
		levels, err := s.SSTables(pebble.WithProperties())
		s.must(err)
		return slices.ContainsFunc(slices.Concat(levels...), func(t pebble.SSTableInfo) bool { return t.Properties.NumRangeKeyDels > 0 })
	}
	s.settle()
	s.must(s.pebble.RangeKeyDelete(scrubKey(0), scrubKey(1), pebble.NoSync))
	s.must(s.Flush())
	if !hasRangeKey() {
		t.Fatal("the range key is gone before the scrub")
	}
	s.must(s.Scrub(t.Context(), []byte("P")))
	if hasRangeKey() {
		t.Error("the range key is left")
	}
}

// Pebble would soon compact one wide table of tombstones, with all the tables that it spans.
func TestScrubFlushesDistantTombstonesIntoSeparateTables(t *testing.T) {
	const keys = 12_000
	s := openScrubbed(t, keys)
	s.settle()
	before, erased := s.Metrics().Levels[0].TablesFlushed, []int{0, keys / 2, keys - 1}
	for _, i := range erased {
		s.must(s.pebble.Delete(scrubKey(i), pebble.NoSync))
	}
	s.must(s.Scrub(t.Context(), []byte("P")))
	if flushed := s.Metrics().Levels[0].TablesFlushed - before; flushed < uint64(len(erased)) || slices.ContainsFunc(erased, s.onDisk) {
		t.Errorf("%d tables were flushed; an erased value is left: %t", flushed, slices.ContainsFunc(erased, s.onDisk))
	}
}

// Deliveries finish out of order, so each flush overlaps the one before it.
func TestFreeDeletedLeavesTablesThatOnlyOverlap(t *testing.T) {
	s := openScrubbed(t, 600)
	s.settle()
	s.must(s.pebble.Set(scrubKey(590), s.values[0], pebble.NoSync))
	s.must(s.Flush())
	overlapping := s.tables()[0]
	s.must(s.pebble.DeleteRange(scrubKey(0), scrubKey(200), pebble.NoSync))
	s.must(s.FreeDeleted(t.Context(), []byte("P")))
	var size uint64
	for _, table := range s.tables() {
		size += table.Size
	}
	isLeft := slices.ContainsFunc(s.tables(), func(table pebble.SSTableInfo) bool { return table.FileNum == overlapping.FileNum })
	if !isLeft || size > 440_000 {
		t.Errorf("the table without a deletion is left: %t; 400 values of 1,000 bytes take %d", isLeft, size)
	}
}

func TestFreeDeletedDoesNotWaitForAScrub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openScrubbed(t, 600)
		s.settle()
		reading, err := s.pebble.NewIter(nil) // the scrub waits for it
		s.must(err)
		s.must(s.pebble.Delete(scrubKey(500), pebble.NoSync))
		scrubbed := make(chan error, 1)
		go func() { scrubbed <- s.Scrub(t.Context(), []byte("P")) }()
		synctest.Sleep(time.Second)
		s.must(s.pebble.DeleteRange(scrubKey(0), scrubKey(200), pebble.NoSync))
		s.must(s.FreeDeleted(t.Context(), []byte("P")))
		if len(scrubbed) > 0 {
			t.Error("the scrub has ended first")
		}
		s.must(reading.Close())
		s.must(<-scrubbed)
		if s.onDisk(500) {
			t.Error("the scrub has left its value")
		}
	})
}

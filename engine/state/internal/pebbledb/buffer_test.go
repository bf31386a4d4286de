package pebbledb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/randtest"
)

func set(db *DB, key string, value []byte) error {
	return db.Update(func(b *pebble.Batch) error { return b.Set([]byte(key), value, nil) })
}

func contents(t *testing.T, r pebble.Reader) map[string]string {
	t.Helper()
	it, err := r.NewIter(nil)
	must(t, err)
	all := make(map[string]string)
	for ok := it.First(); ok; ok = it.Next() {
		all[string(it.Key())] = string(it.Value())
	}
	must(t, it.Close())
	return all
}

// randomKey returns a key that shares long prefixes with others, or differs only by trailing zeros.
// Those that begin with c are counters.
func randomKey(rng *rand.Rand) string {
	parts := []string{"", "\x00", "x", "a long part"}
	key := string("Iac"[rng.IntN(3)])
	for range 3 {
		key += parts[rng.IntN(len(parts))]
	}
	return key
}

// writeRandom adds a random write to b, and makes the same change in want.
func writeRandom(rng *rand.Rand, b *pebble.Batch, want map[string]string) error {
	switch key, n := randomKey(rng), rng.IntN(1000); {
	case n == 0:
		maps.DeleteFunc(want, func(k, _ string) bool { return key <= k && k < "d" })
		return b.DeleteRange([]byte(key), []byte("d"), nil)
	case n < 100:
		delete(want, key)
		return b.Delete([]byte(key), nil)
	case n < 150:
		key += " once"
		if _, ok := want[key]; ok {
			delete(want, key)
			return b.SingleDelete([]byte(key), nil)
		}
		want[key] = ""
		return b.Set([]byte(key), nil, nil)
	case key[0] == 'c':
		sum := Counts{uint64(n), 1}
		operand := sum.Append(nil)
		err := sum.Add([]byte(want[key]))
		want[key] = string(sum.Append(nil))
		return errors.Join(err, b.Merge([]byte(key), operand, nil))
	default:
		if want[key] = fmt.Sprint(n); n == 999 {
			want[key] = strings.Repeat("large", 5000)
		}
		return b.Set([]byte(key), []byte(want[key]), nil)
	}
}

func TestReadsAndFlushesSeeEveryWrite(t *testing.T) {
	randtest.Each(t, 3, func(t *testing.T, seed uint64) {
		rng, fs, want := rand.New(rand.NewPCG(seed, 1)), vfs.NewMem(), make(map[string]string)
		db := openSmall(t, Options{FS: fs})
		for step := range 1500 {
			must(t, db.Update(func(b *pebble.Batch) (err error) {
				for range rng.IntN(20) {
					err = errors.Join(err, writeRandom(rng, b, want))
				}
				return err
			}))
			got := want
			switch n := rng.IntN(300); {
			case n == 0:
				must(t, errors.Join(db.Flush(), db.Close()))
				db = openSmall(t, Options{FS: fs})
				got = contents(t, db)
			case n < 4:
				got = contents(t, db)
			case n < 7:
				snapshot := db.NewSnapshot()
				got = contents(t, snapshot)
				must(t, snapshot.Close())
			case n < 14:
				key := randomKey(rng)
				value, err := db.GetCopy([]byte(key))
				if wanted, ok := want[key]; string(value) != wanted || ok != (err == nil) {
					t.Fatalf("step %d: %q is %.20q, %v; want %.20q", step, key, value, err, wanted)
				}
			}
			if !maps.Equal(got, want) {
				t.Fatalf("step %d:\n got %.20q\nwant %.20q", step, got, want)
			}
		}
	})
}

func TestConcurrentReadsSeeFinishedWrites(t *testing.T) {
	db := openSmall(t, Options{FS: vfs.NewMem()})
	const batches = 5000
	var written atomic.Uint64
	var readers sync.WaitGroup
	defer readers.Wait()
	defer written.Store(batches)
	for range 2 {
		readers.Go(func() {
			for n := written.Load(); n < batches; n = written.Load() {
				if found, err := db.Has(fmt.Append(nil, "I", n)); n > 0 && !found {
					t.Errorf("batch %d is missing: %v", n, err)
					return
				}
			}
		})
	}
	for n := range uint64(batches) {
		must(t, set(db, fmt.Sprint("I", n), nil))
		written.Store(n)
	}
}

// The writer must be descheduled for a whole flush, so the test runs more threads than there are CPUs.
func TestFlushBesideWritesLeavesEarlierWritesReadable(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4 * runtime.NumCPU()))
	db := openSmall(t, Options{FS: vfs.NewMem()})
	var written atomic.Uint64
	var done atomic.Bool
	var writer sync.WaitGroup
	defer writer.Wait()
	defer done.Store(true)
	writer.Go(func() {
		for !done.Load() {
			if err := set(db, "a", binary.BigEndian.AppendUint64(nil, written.Load()+1)); err != nil {
				t.Error(err)
				return
			}
			written.Add(1)
		}
	})
	for flush := range 1000 {
		want := written.Load()
		must(t, db.Flush())
		if value, err := db.GetCopy([]byte("a")); want > 0 && (err != nil || binary.BigEndian.Uint64(value) < want) {
			t.Fatalf("after flush %d, the key has write %x instead of %x or later: %v", flush, value, want, err)
		}
	}
}

func TestBatchesWaitInTheBufferUntilDelayOrSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSmall(t, Options{FS: vfs.NewMem()})
		check := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			if got := len(contents(t, db.pebble)); got != want {
				t.Fatalf("%s, Pebble has %d keys, want %d", when, got, want)
			}
		}
		must(t, set(db, "i1", nil))
		check("after the key of a send", 1)
		must(t, errors.Join(set(db, "I1", nil), set(db, "d2", nil)))
		_, err := db.Has([]byte("c"))
		must(t, err)
		check("after a read of another key", 1)
		scan := func(space byte) {
			it, err := db.NewSpaceIter([]byte{space}, []byte{space + 1})
			must(t, errors.Join(err, it.Close()))
		}
		scan('c')
		check("after a scan of another key space", 1)
		time.Sleep(bufferDelay)
		check("after the delay", 3)
		must(t, errors.Join(set(db, "I1", nil), set(db, "d3", nil)))
		scan('d')
		check("after a scan of their key space", 4)
		must(t, set(db, "I2", make([]byte, 2*maxBufferedWriteBytes)))
		check("after a large value", 5)
		for i := range 100 {
			must(t, set(db, fmt.Sprint("I", i), make([]byte, 1000)))
			synctest.Wait()
		}
		if n := len(contents(t, db.pebble)); n < 50 || n > 100 {
			t.Errorf("Pebble has %d keys after one and a half buffers of 100 keys", n)
		}
	})
}

func TestWriteSetSortsAndCombinesWrites(t *testing.T) {
	rng, s := rand.New(rand.NewPCG(randtest.Seed(t), 1)), new(writeSet)
	const batches = 500
	for i, list := range rng.Perm(batches) {
		var b pebble.Batch
		must(t, errors.Join(
			b.Set(fmt.Appendf(nil, "I account %d and its list %04d", i%3, list), nil, nil),
			b.Merge([]byte("C"), Counts{1, 0}.Append(nil), nil),
			b.Set(binary.BigEndian.AppendUint64([]byte("A"), uint64(i^3)), nil, nil),
			b.Set([]byte("m"), nil, nil),
		))
		s.add(&b)
	}
	var sorted pebble.Batch
	must(t, s.appendTo(&sorted))
	var keys [][]byte
	for r := sorted.Reader(); len(r) > 0; {
		_, key, _, _, _ := r.Next()
		keys = append(keys, key)
	}
	if inOrder := slices.IsSortedFunc(keys, bytes.Compare); !inOrder || len(keys) != 2*batches+2 {
		t.Errorf("%d keys, sorted: %t; want %d sorted keys", len(keys), inOrder, 2*batches+2)
	}
}

// A hangingFS creates no table until resume is closed.
type hangingFS struct {
	vfs.FS
	resume chan struct{}
}

func (fs hangingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasSuffix(name, ".sst") {
		<-fs.resume
	}
	return fs.FS.Create(name, category)
}

func TestReadsContinueWhileWritesWaitForAFlush(t *testing.T) {
	// For tables of several blocks, Pebble keeps channels in a global sync.Pool. A channel of this bubble
	// would crash the next test that writes such a table. Two collections empty every pool.
	defer func() {
		runtime.GC()
		runtime.GC()
	}()
	synctest.Test(t, func(t *testing.T) {
		fs := hangingFS{vfs.NewMem(), make(chan struct{})}
		db := openSmall(t, Options{FS: fs})
		const batches = 8000 // twice what the memtables hold
		var written atomic.Int64
		var writer sync.WaitGroup
		defer writer.Wait()
		defer close(fs.resume)
		writer.Go(func() {
			for i := range batches {
				if err := set(db, fmt.Sprint("I", i), make([]byte, 1000)); err != nil {
					t.Error(err)
				}
				written.Add(1)
			}
		})
		synctest.Wait()
		if db.buffer.nonEmpty.Load() != 0 {
			t.Fatal("a read would wait for the buffer")
		}
		if n := len(contents(t, db)); n == batches || n != int(written.Load()) {
			t.Errorf("read %d keys after %d of %d batches", n, written.Load(), batches)
		}
	})
}

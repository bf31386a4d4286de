package pebbledb

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

func openSmall(t *testing.T, o Options) *DB {
	t.Helper()
	o.CacheBytes, o.MemTableBytes, o.BaseLevelBytes = 1<<20, 1<<20, 1<<20
	o.Logger, o.Failed = slog.New(slog.DiscardHandler), func(err error) { t.Error(err) }
	db, err := Open("state", o)
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeTable flushes one table with the given keys.
func writeTable(t *testing.T, db *DB, names ...string) {
	t.Helper()
	for _, name := range names {
		must(t, db.pebble.Set([]byte(name), nil, pebble.NoSync))
	}
	must(t, db.Flush())
}

func TestFirstOfEachGroupIsIndependentOfInnerBounds(t *testing.T) {
	db := openSmall(t, Options{FS: vfs.NewMem()})
	writeTable(t, db, "pz1", "qa2", "qb1", "qb2", "qd1", "qe1", "ra1")
	writeTable(t, db, "qa1", "qe2")
	must(t, db.pebble.Delete([]byte("qb1"), pebble.NoSync))
	must(t, db.pebble.Delete([]byte("qd1"), pebble.NoSync))
	for _, bounds := range []string{"q r", "q qb r", "q qa qb qc qd qe qz r"} {
		var got []string
		must(t, db.FirstOfEachGroup(bytes.Fields([]byte(bounds)), 2, func(key []byte) error {
			got = append(got, string(key))
			return nil
		}))
		if want := []string{"qa1", "qb2", "qe1"}; !slices.Equal(got, want) {
			t.Errorf("bounds %q: got %q, want %q", bounds, got, want)
		}
	}
	stop, calls := errors.New("stop"), 0
	err := db.FirstOfEachGroup(bytes.Fields([]byte("q qb qe r")), 2, func([]byte) error { calls++; return stop })
	if !errors.Is(err, stop) || calls != 1 {
		t.Errorf("got %v after %d calls, want the error of the first call", err, calls)
	}
}

func TestGetAllReturnsExactlyTheExistingKeys(t *testing.T) {
	db := openSmall(t, Options{FS: vfs.NewMem()})
	want := map[string][]byte{}
	var wanted [][]byte
	for i := range 3 * maxKeysPerPart {
		key := fmt.Append(nil, "k", i) // some keys are prefixes of others
		wanted = append(wanted, key, key)
		if i%3 != 0 {
			want[string(key)] = bytes.Repeat(key, i%4) // some values are empty
			must(t, db.pebble.Set(key, want[string(key)], pebble.NoSync))
		}
		if i == maxKeysPerPart {
			must(t, db.Flush())
		}
	}
	must(t, db.pebble.Delete([]byte("k1"), pebble.NoSync))
	delete(want, "k1")
	got, err := db.GetAll(wanted)
	if err != nil || !maps.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("got %d values and %v, want the %d that were written", len(got), err, len(want))
	}
}

// A range that cannot be read must not pass for an empty one: its lanes would never be delivered.
func TestParallelReadsReportDiskErrors(t *testing.T) {
	var broken atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") && broken.Load() {
			return errorfs.ErrInjected
		}
		return nil
	}))
	db := openSmall(t, Options{FS: fs, NoCompactions: true})
	writeTable(t, db, "qb1")
	broken.Store(true)
	err := db.FirstOfEachGroup(bytes.Fields([]byte("q qb qc r")), 2, func([]byte) error { return nil })
	if !errors.Is(err, errorfs.ErrInjected) {
		t.Errorf("FirstOfEachGroup returned %v, want the disk's error", err)
	}
	if _, err := db.GetAll(bytes.Fields([]byte("qb1 z"))); !errors.Is(err, errorfs.ErrInjected) {
		t.Errorf("GetAll returned %v, want the disk's error", err)
	}
}

func TestGetAllDrainsTheBufferOnlyForItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSmall(t, Options{FS: vfs.NewMem()})
		must(t, set(db, "I buffered", []byte("value")))
		if found, err := db.GetAll([][]byte{[]byte("other")}); err != nil || len(found) != 0 || db.buffer.nonEmpty.Load() == 0 {
			t.Errorf("another key has drained the buffer, or was found: %q, %v", found, err)
		}
		if found, err := db.GetAll([][]byte{[]byte("I buffered")}); string(found["I buffered"]) != "value" {
			t.Errorf("found %q, %v", found, err)
		}
	})
}

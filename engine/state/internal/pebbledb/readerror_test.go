package pebbledb

import (
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

const droppedKeys, keptKeys = 10, 90

func TestFailedReadAfterRetentionLosesNothing(t *testing.T) {
	failEachRead(t, Options{}, func(*DB) error { return nil }, func(db *DB) error {
		err := db.Update(func(b *pebble.Batch) error { return b.DeleteRange([]byte("P"), scrubKey(droppedKeys), nil) })
		if err != nil {
			return err
		}
		return db.Flush()
	})
}

func TestFailedReadDuringScrubLosesNothing(t *testing.T) {
	makeVirtual := func(db *DB) error {
		return db.pebble.Excise(db.closing, pebble.KeyRange{Start: scrubKey(0), End: scrubKey(droppedKeys)})
	}
	// NoCompactions also turns off the table statistics, whose reads would compete with the scrub's.
	failEachRead(t, Options{NoCompactions: true}, makeVirtual, func(db *DB) error { return db.Scrub(db.closing, []byte("P")) })
}

// failEachRead repeats work on one table, and fails another single read each time. Either prepare or
// work deletes the first droppedKeys. The work may fail, but the other keys must stay.
func failEachRead(t *testing.T, o Options, prepare, work func(*DB) error) {
	withoutErrorPause(t, func(t *testing.T) {
		open := func(fs vfs.FS) *DB {
			o.FS, o.Format = fs, pebble.FormatValueSeparation
			return openSmall(t, o)
		}
		disk, random := vfs.NewCrashableMem(), rand.NewChaCha8([32]byte{})
		db, value := open(disk), make([]byte, 1000)
		for i := range droppedKeys + keptKeys {
			random.Read(value)
			must(t, set(db, string(scrubKey(i)), value))
		}
		must(t, db.Compact(t.Context(), []byte("P"), []byte("Q")))
		must(t, prepare(db))
		must(t, db.Close())

		for failing := int64(1); ; failing++ {
			fs := disk.CrashClone(vfs.CrashCloneCfg{})
			var reads atomic.Int64
			db := open(errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") && reads.Add(1) == failing {
					return syscall.EIO
				}
				return nil
			})))
			err := work(db)
			synctest.Wait() // for the compactions that follow
			must(t, db.Close())
			if left := len(contents(t, open(fs))); left != keptKeys {
				t.Errorf("read %d failed: %d of %d values are left; the work returned %v", failing, left, keptKeys, err)
			}
			if reads.Load() < failing {
				must(t, err)
				if failing == 1 {
					t.Error("no read has failed")
				}
				return
			}
		}
	})
}

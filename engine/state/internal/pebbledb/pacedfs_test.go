package pebbledb

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestTablesPauseOnlyWhileTheyWouldTakeAllProcessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := &pacedFS{FS: vfs.NewMem(), processors: 2}
		create := func(name string) vfs.File {
			f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
			must(t, err)
			return f
		}
		// wantPauses checks for how long a writer pauses in ten slices of work.
		wantPauses := func(what string, f vfs.File, want time.Duration) {
			began := time.Now()
			for range 40 {
				synctest.Sleep(tableSlice / 4)
				_, err := f.Write([]byte("block"))
				must(t, err)
			}
			if got := time.Since(began) - 10*tableSlice; got != want {
				t.Errorf("%s: paused for %s, want %s", what, got, want)
			}
		}
		manifest := create("MANIFEST-000001")
		flushed := create("000002.sst")
		wantPauses("one table", flushed, 0)
		compacted := create("000003.sst")
		wantPauses("two tables", compacted, 10*tableSlice)
		wantPauses("another file", manifest, 0)
		must(t, compacted.Close())
		wantPauses("the table that is left", flushed, 0)
	})
}

package pebbledb

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestCompactionsWaitForTheStart(t *testing.T) {
	for _, end := range []string{"started", "deadline", "closed"} {
		t.Run(end, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				started, began := make(chan struct{}), time.Now()
				db := openSmall(t, Options{FS: vfs.NewMem(), CompactAfter: started})
				for range 20 {
					writeTable(t, db, "qa", "qz")
				}
				synctest.Wait()
				if m := db.Metrics().Compact; m.NumInProgress != 0 || m.Count != 0 {
					t.Fatalf("%d compactions run and %d are done, want none", m.NumInProgress, m.Count)
				}
				var want time.Duration
				switch end {
				case "started":
					close(started)
					must(t, db.pebble.Compact(t.Context(), []byte("q"), []byte("r"), false))
				case "deadline":
					want = maxCompactionDelay
					must(t, db.pebble.Compact(t.Context(), []byte("q"), []byte("r"), false))
				case "closed":
					must(t, db.Close())
				}
				if got := time.Since(began); got != want {
					t.Errorf("waited %s, want %s", got, want)
				}
			})
		})
	}
}

func TestCompactionCanceledDuringAPauseIsHarmless(t *testing.T) {
	for _, end := range []string{"started", "closed"} {
		synctest.Test(t, func(t *testing.T) {
			started := make(chan struct{})
			db := openSmall(t, Options{FS: vfs.NewMem(), CompactAfter: started})
			writeTable(t, db, "qa", "qz")
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := db.Compact(ctx, []byte("q"), []byte("r")); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("a compaction during the start: %v", err)
			}
			if synctest.Wait(); end == "started" {
				close(started)
				must(t, db.Compact(t.Context(), []byte("q"), []byte("r")))
			}
			must(t, db.Close())
		})
	}
}

func TestSuccessfulCompactionEndsThePauseAfterDamage(t *testing.T) {
	for other, want := range map[error]time.Duration{nil: 0, pebble.ErrCancelledCompaction: DamagePause} {
		synctest.Test(t, func(t *testing.T) {
			db, began := openSmall(t, Options{FS: vfs.NewMem()}), time.Now()
			writeTable(t, db, "qa", "qz")
			db.noteCompaction(pebble.CompactionInfo{Err: pebble.ErrCorruption})
			db.noteCompaction(pebble.CompactionInfo{Err: other})
			must(t, db.Compact(t.Context(), []byte("q"), []byte("r")))
			if got := time.Since(began); got != want {
				t.Errorf("after a compaction with error %v: waited %s, want %s", other, got, want)
			}
		})
	}
}

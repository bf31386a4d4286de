package pebbledb

import (
	"testing"
	"testing/synctest"
	"time"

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
				if m := db.Metrics().Compact; m.NumInProgress == 0 || m.DefaultCount != 0 {
					t.Fatalf("%d compactions wait and %d are done, want some and none", m.NumInProgress, m.DefaultCount)
				}
				var want time.Duration
				switch end {
				case "started":
					close(started)
					must(t, db.Compact(t.Context(), []byte("q"), []byte("r"), false))
				case "deadline":
					want = maxCompactionDelay
					must(t, db.Compact(t.Context(), []byte("q"), []byte("r"), false))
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

package space

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A disk reports a configurable amount of free space.
type disk struct {
	vfs.FS
	free atomic.Uint64
}

func (d *disk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	const total = 1 << 30
	free := d.free.Load()
	return vfs.DiskUsage{AvailBytes: free, TotalBytes: total, UsedBytes: total - free}, nil
}

func TestCompactionsLeaveTheLastBytesToFlushesAndLog(t *testing.T) {
	d := &disk{FS: vfs.NewMem()}
	d.free.Store(1<<20 - 1)
	db, err := pebble.Open("db", &pebble.Options{FS: compactionFS{d, 1 << 20}, DisableAutomaticCompactions: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for range 2 {
		if err := errors.Join(db.Set([]byte("k"), nil, nil), db.Flush()); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.Compact(t.Context(), []byte("a"), []byte("z"), false); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a compaction below the limit: %v", err)
	}
	d.free.Store(1 << 20)
	if err := db.Compact(t.Context(), []byte("a"), []byte("z"), false); err != nil {
		t.Errorf("a compaction at the limit: %v", err)
	}
}

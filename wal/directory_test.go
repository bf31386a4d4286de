package wal

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A fillRecorder records the writes and syncs of fillZero.
type fillRecorder struct {
	vfs.File
	end          int64 // of the consecutive writes from offset 0
	largestWrite int
	syncedAt     []int64
}

func (f *fillRecorder) Preallocate(_, _ int64) error { return nil }
func (f *fillRecorder) Sync() error                  { return nil }

func (f *fillRecorder) SyncData() error {
	f.syncedAt = append(f.syncedAt, f.end)
	return nil
}

func (f *fillRecorder) WriteAt(p []byte, off int64) (int, error) {
	if off == f.end {
		f.end += int64(len(p))
	}
	f.largestWrite = max(f.largestWrite, len(p))
	return len(p), nil
}

func TestFillZeroMakesSmallWritesAndFewSyncs(t *testing.T) {
	const size = 2<<20 + 100<<10
	var f fillRecorder
	if err := fillZero(&f, size, func() bool { return false }); err != nil {
		t.Fatal(err)
	}
	if want := []int64{1 << 20, 2 << 20, size}; !slices.Equal(f.syncedAt, want) || f.largestWrite > 32<<10 {
		t.Errorf("synced at %v, want %v; the largest write has %d bytes", f.syncedAt, want, f.largestWrite)
	}
}

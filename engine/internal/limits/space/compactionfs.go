package space

import (
	"fmt"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// compactionWrites is the category with which Pebble creates the output of a compaction.
const compactionWrites vfs.DiskWriteCategory = "pebble-compaction"

// A compactionFS is a quota that keeps compactions from taking the last bytes of the disk.
//
// A full disk must drain and recover. Pebble repeats a compaction that finds no space, but a failed
// write to the log or to Pebble's manifest ends the process. A pebble.CompactionScheduler cannot
// prevent that: it cannot abort a running compaction to free its output, and it would also refuse
// the compactions that only delete. TestCompactionsLeaveTheLastBytes checks both cases.
type compactionFS struct {
	vfs.FS
	minFree int64
	created *atomic.Uint64
}

// LimitCompactions wraps fs so that compactions wait while less than minFree bytes are free. It
// counts their files in created, which shows that they advance.
func LimitCompactions(fs vfs.FS, minFree int64, created *atomic.Uint64) vfs.FS {
	return compactionFS{fs, minFree, created}
}

// Create refuses a compaction's next file while less than minFree is free.
func (fs compactionFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == compactionWrites {
		if usage, err := fs.GetDiskUsage(fs.PathDir(name)); err == nil && usage.AvailBytes < uint64(fs.minFree) {
			return nil, fmt.Errorf("compaction delayed: %d bytes are free and %d are reserved for the log: %w",
				usage.AvailBytes, fs.minFree, syscall.ENOSPC)
		}
		fs.created.Add(1)
	}
	return fs.FS.Create(name, category)
}

// Unwrap returns the wrapped file system.
func (fs compactionFS) Unwrap() vfs.FS { return fs.FS }

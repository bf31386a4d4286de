package state

import (
	"bytes"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A narrowFS keeps compactions narrow while flushes write mostly finished bodies.
//
// Such tables follow each other in key order, so most can move down without being rewritten.
// But Pebble moves only single tables, and widens a compaction to the neighbouring ones. It has
// no option against that, except that it widens only to a quarter of the free disk space. So
// narrowFS reports little. TestFinishedBodiesMoveDown fails if Pebble changes this rule.
//
// Other loads keep wide compactions, which suit tables that overlap.
type narrowFS struct {
	vfs.FS
	tableBytes uint64 // the target size of a flushed table
	narrow     atomic.Bool
}

// noteFlush chooses the width of the next compactions from the output of a flush.
func (fs *narrowFS) noteFlush(tables []pebble.TableInfo) {
	var bodies, all uint64
	for i := range tables {
		all += tables[i].Size
		if onlyFinishedBodies(tables[i].Smallest.UserKey, tables[i].Largest.UserKey) {
			bodies += tables[i].Size
		}
	}
	fs.narrow.Store(bodies > max(all/4*3, fs.tableBytes))
}

// onlyFinishedBodies reports whether all keys from first to last are bodies of one account's
// finished deliveries.
func onlyFinishedBodies(first, last []byte) bool {
	const classAt = 1 + 8
	return len(first) > classAt && (first[0] == spaceBody || first[0] == spaceLateBody) &&
		class(first[classAt]) != classPending && bytes.HasPrefix(last, first[:classAt])
}

// GetDiskUsage understates the free space while compactions are to be narrow.
func (fs *narrowFS) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	usage, err := fs.FS.GetDiskUsage(path)
	if limit := 4 * fs.tableBytes; err == nil && fs.narrow.Load() && usage.AvailBytes > limit {
		usage = vfs.DiskUsage{AvailBytes: limit, TotalBytes: limit}
	}
	return usage, err
}

// Unwrap returns the wrapped file system.
func (fs *narrowFS) Unwrap() vfs.FS { return fs.FS }

package pebbledb

import (
	"bytes"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A narrowFS keeps compactions narrow while flushes write mostly finished deliveries.
//
// Such tables follow each other in key order, so most can move down without being rewritten.
// But Pebble moves only single tables, and widens a compaction to the neighbouring ones. It has
// no option against that, except that it widens only to a quarter of the free disk space. So
// narrowFS reports little. TestFinishedBodiesMoveDown fails if Pebble changes this rule.
//
// With payloads of 64 KiB the server then writes 1.50 bytes for each byte of payload, instead of
// 1.76: bench throughput --systems engine --connections 64 --payload 65536 --rounds 1 --warmup 20s
// --duration 15s. A shorter run ends before much leaves level 0.
//
// Other loads keep wide compactions, which suit tables that overlap.
type narrowFS struct {
	vfs.FS
	tableBytes uint64 // the target size of a flushed table
	narrow     atomic.Bool
}

// noteFlush chooses the width of the next compactions from the output of a flush.
func (fs *narrowFS) noteFlush(tables []pebble.TableInfo) {
	var finished, all uint64
	for i := range tables {
		all += tables[i].Size
		if onlyFinished(tables[i].Smallest.UserKey, tables[i].Largest.UserKey) {
			finished += tables[i].Size
		}
	}
	fs.narrow.Store(finished > max(all/4*3, fs.tableBytes))
}

// onlyFinished reports whether the keys from first to last are rows or bodies of one account's
// finished deliveries.
func onlyFinished(first, last []byte) bool {
	const kindAt = 1 + 8 // a row's status or a body's class; the pending ones sort first
	if len(first) <= kindAt || !bytes.HasPrefix(last, first[:kindAt]) {
		return false
	}
	switch first[0] {
	case keys.SpaceBody, keys.SpaceLateBody:
		return keys.Class(first[kindAt]) != keys.ClassPending
	case keys.SpaceRow, keys.SpaceLateRow:
		return delivery.Status(first[kindAt]).Final()
	}
	return false
}

// minFreeTables is the free space, in tables, that narrow compactions require. They leave up to
// 500 tables in level 0, which a later compaction may have to rewrite together.
const minFreeTables = 2000

// GetDiskUsage understates the free space while compactions are to be narrow.
func (fs *narrowFS) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	usage, err := fs.FS.GetDiskUsage(path)
	limit := 4 * fs.tableBytes
	if err == nil && fs.narrow.Load() && usage.AvailBytes > minFreeTables*fs.tableBytes {
		usage = vfs.DiskUsage{AvailBytes: limit, TotalBytes: limit}
	}
	return usage, err
}

// Unwrap returns the wrapped file system.
func (fs *narrowFS) Unwrap() vfs.FS { return fs.FS }

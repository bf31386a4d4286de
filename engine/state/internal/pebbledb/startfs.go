package pebbledb

import (
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// maxCompactionDelay is how long after Open compactions begin at the latest. A long replay needs
// them, because each flush makes its reads slower.
const maxCompactionDelay = 5 * time.Second

// compactionWrites is Pebble's category for the files that compactions create.
const compactionWrites vfs.DiskWriteCategory = "pebble-compaction"

// A startFS delays compactions while the server starts. A crash often interrupts a large one, which
// Pebble would repeat immediately, on the CPUs that the replay needs.
//
// Pebble cannot enable compactions after Open. So they wait when they create their first file,
// which they do without holding a lock.
type startFS struct {
	vfs.FS
	started, closed <-chan struct{}
	deadline        time.Time
}

// Create makes a compaction wait until the start is over.
func (fs startFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == compactionWrites {
		select {
		case <-fs.started:
		case <-fs.closed:
		case <-time.After(time.Until(fs.deadline)):
		}
	}
	return fs.FS.Create(name, category)
}

// Unwrap returns the wrapped file system.
func (fs startFS) Unwrap() vfs.FS { return fs.FS }

package pebbledb

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableSlice is for how long a paced table is written before it pauses as long.
const tableSlice = time.Millisecond

// A pacedFS keeps flushes and compactions from taking all processors together.
//
// Go preempts a goroutine only after 10 ms, and polls the network only on an idle processor, or as
// seldom. So while a flush and a compaction ran on two cores, a send waited for up to 80 ms. While as
// many tables are being written as there are processors, each writer therefore pauses for half of its
// time. With four processors or more, Pebble never writes that many.
type pacedFS struct {
	vfs.FS
	processors int32
	writing    atomic.Int32 // tables
}

// Create implements vfs.FS.
func (fs *pacedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, ".sst") {
		return f, err
	}
	fs.writing.Add(1)
	return &pacedTable{File: f, fs: fs, resumed: time.Now()}, nil
}

// Unwrap returns the wrapped file system.
func (fs *pacedFS) Unwrap() vfs.FS { return fs.FS }

// A pacedTable is a table that is being written. Pebble writes each block when it has built it.
type pacedTable struct {
	vfs.File
	fs      *pacedFS
	resumed time.Time
}

func (t *pacedTable) Write(p []byte) (int, error) {
	if t.fs.writing.Load() >= t.fs.processors && time.Since(t.resumed) >= tableSlice {
		time.Sleep(tableSlice)
		t.resumed = time.Now()
	}
	return t.File.Write(p)
}

func (t *pacedTable) Close() error {
	t.fs.writing.Add(-1)
	return t.File.Close()
}

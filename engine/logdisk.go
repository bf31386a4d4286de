package engine

import (
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// maxDiskWait is how long a write or a sync of the log may take before the disk counts as stalled.
const maxDiskWait = 30 * time.Second

// A logDisk is the file system of the log. It notices when a write or a sync does not return.
//
// It does not watch files outside the log's directory: a backup's or a snapshot's are large, and
// sends do not wait for them. Pebble's vfs.WithDiskHealthChecks would miss recycled segments, and
// does not report a recovery.
type logDisk struct {
	vfs.FS
	dir    string // the log's
	logger *slog.Logger

	timers  sync.Pool    // of stopped timers that call noteOverdue, so that a commit allocates none
	overdue atomic.Int32 // running calls that have exceeded maxDiskWait
}

func (d *logDisk) isStalled() bool { return d.overdue.Load() > 0 }

// begin starts timing a call. Pass the result to end.
func (d *logDisk) begin() *time.Timer {
	if t, ok := d.timers.Get().(*time.Timer); ok {
		t.Reset(maxDiskWait)
		return t
	}
	return time.AfterFunc(maxDiskWait, d.noteOverdue)
}

func (d *logDisk) noteOverdue() {
	if d.overdue.Add(1) == 1 {
		d.logger.Error("the disk does not respond, so this node is not ready: check the disk and the kernel's log", "dir", d.dir, "waited", maxDiskWait)
	}
}

func (d *logDisk) end(t *time.Timer) {
	if !t.Stop() && d.overdue.Add(-1) == 0 {
		d.logger.Info("the disk responds again", "dir", d.dir)
	}
	d.timers.Put(t)
}

func (d *logDisk) watch(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil || !strings.HasPrefix(name, d.dir) {
		return f, err
	}
	return logFile{f, d}, nil
}

func (d *logDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(name, category)
	return d.watch(name, f, err)
}

func (d *logDisk) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, category, opts...)
	return d.watch(name, f, err)
}

func (d *logDisk) OpenDir(name string) (vfs.File, error) {
	f, err := d.FS.OpenDir(name)
	return d.watch(name, f, err)
}

// Unwrap returns the wrapped file system.
func (d *logDisk) Unwrap() vfs.FS { return d.FS }

// A logFile is a file whose writes and syncs a logDisk times.
type logFile struct {
	vfs.File
	disk *logDisk
}

func (f logFile) WriteAt(b []byte, offset int64) (int, error) {
	defer f.disk.end(f.disk.begin())
	return f.File.WriteAt(b, offset)
}

func (f logFile) Sync() error {
	defer f.disk.end(f.disk.begin())
	return f.File.Sync()
}

func (f logFile) SyncData() error {
	defer f.disk.end(f.disk.begin())
	return f.File.SyncData()
}

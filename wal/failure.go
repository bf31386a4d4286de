package wal

import (
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/internal/osfile"
)

// After a failed write or sync, the kernel may drop the data, report success on a retry, and still
// serve the data from its cache. So the log never retries. It fails permanently and writes a
// failure marker, and the next Open copies the entries that are not known to be synced.

// fail marks the log as failed and returns its first failure. If the writer is running, the cleanup
// is left to it, so that Failed is never called before an outstanding Committed.
func (l *Log) fail(err error) error {
	l.mu.Lock()
	first, writer := l.failed == nil, l.started && !l.idle
	if first {
		l.failed = fmt.Errorf("%w: %w", ErrFailed, err)
		l.wakeLocked()
	}
	err = l.failed
	l.mu.Unlock()
	if first && !writer {
		l.finishFailure()
	}
	return err
}

// finishFailure drops the queue, wakes all waiters, writes the failure marker and calls Failed.
func (l *Log) finishFailure() {
	l.mu.Lock()
	err, r := l.failed, l.request
	l.queue.TakeAll(nil)
	l.queue.Release(l.queue.Bytes())
	l.request = nil
	l.idle = true
	l.wakeLocked()
	l.mu.Unlock()
	l.recordFailure(err)
	if r != nil {
		r.done <- err
	}
	l.o.Failed(err)
}

// failedPath returns the path of the failure marker. It is outside the directory that just failed.
func (d directory) failedPath() string {
	return d.fs.PathJoin(d.parent(), d.fs.PathBase(d.dir)+failedSuffix)
}

// recordFailure writes the failure marker for the operator and the next Open. It is best effort,
// since recovery copies the unproven tail with or without a marker.
func (l *Log) recordFailure(failure error) {
	if err := writeFailureMarker(l.d, fmt.Sprintf("%s %v\n", l.o.Now().UTC().Format(time.RFC3339), failure)); err != nil {
		l.o.Logger.Warn("wal: cannot write the failure marker; recovery does not need it, but check the disk", "path", l.d.failedPath(), "error", err)
	}
}

func writeFailureMarker(d directory, text string) error {
	f, err := d.fs.Create(d.failedPath(), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(text))
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return osfile.SyncDir(d.fs, d.parent())
}

// readFailureMarker returns the text of the failure marker, or "" if there is none.
func readFailureMarker(d directory) string {
	f, err := d.fs.Open(d.failedPath())
	if err != nil {
		return ""
	}
	buf := make([]byte, 1024)
	n, _ := f.Read(buf)
	if err := f.Close(); err != nil || n == 0 {
		return "(unreadable)"
	}
	return string(buf[:n])
}

func removeFailureMarker(d directory) error {
	if err := d.fs.Remove(d.failedPath()); err != nil {
		return err
	}
	return osfile.SyncDir(d.fs, d.parent())
}

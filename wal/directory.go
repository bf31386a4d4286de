package wal

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/internal/osfile"
)

// A directory is the location of a log. It holds no open files.
type directory struct {
	fs  vfs.FS
	dir string
}

func (d directory) path(name string) string { return d.fs.PathJoin(d.dir, name) }

// sync makes creations, renames and removals in the directory durable.
func (d directory) sync() error { return osfile.SyncDir(d.fs, d.dir) }

// parent returns the path of the parent directory.
func (d directory) parent() string {
	if p := d.fs.PathDir(d.dir); p != "" {
		return p
	}
	return "."
}

// writeFull writes b at off and reports a short write as an error.
func writeFull(f vfs.File, b []byte, off int64) error {
	n, err := f.WriteAt(b, off)
	if err != nil {
		return err
	}
	if n != len(b) {
		return fmt.Errorf("%d of %d bytes at %d: %w", n, len(b), off, io.ErrShortWrite)
	}
	return nil
}

const (
	// fillSyncBytes is how much of a segment is zero-filled between two syncs. It is small, so that
	// a concurrent commit does not wait for a whole segment.
	fillSyncBytes = 1 << 20
	// fillWriteBytes is the size of each write of zeros. Linux caches a file in units as large as
	// its first writes. Every later commit visits each block of its unit, and is charged with all
	// of it in the process's I/O statistics.
	fillWriteBytes = 32 << 10
)

// checkFreeSpace returns ENOSPC if fewer bytes are free. Finding out by writing would repeatedly
// fill the disk and starve other writers, including those that are about to free space.
func (d directory) checkFreeSpace(bytes int64) error {
	usage, err := d.fs.GetDiskUsage(d.dir)
	if err != nil {
		return nil // not every file system reports usage; the write will fail if it is full
	}
	if usage.AvailBytes < uint64(bytes) {
		return fmt.Errorf("%d bytes are free, %d are needed: %w", usage.AvailBytes, bytes, syscall.ENOSPC)
	}
	return nil
}

// createFilled creates a zero-filled, synced file. Overwriting its blocks later does not involve
// the file system's journal. It polls stop between chunks. On error it tries to remove the file.
func (d directory) createFilled(name string, size int64, stop func() bool) (vfs.File, error) {
	f, err := d.fs.Create(d.path(name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", name, err)
	}
	if err := fillZero(f, size, stop); err != nil {
		return nil, errors.Join(fmt.Errorf("fill %s: %w", name, err), f.Close(), d.fs.Remove(d.path(name)))
	}
	return f, nil
}

var errStopped = errors.New("stopped")

// preallocate reserves a file's blocks, if the file system can do that.
func preallocate(f vfs.File, size int64) error {
	for {
		switch err := f.Preallocate(0, size); {
		case errors.Is(err, syscall.EINTR): // any signal can cause it, even the Go scheduler's
		case errors.Is(err, errors.ErrUnsupported):
			return nil
		default:
			return err
		}
	}
}

func fillZero(f vfs.File, size int64, stop func() bool) error {
	if err := preallocate(f, size); err != nil {
		return err
	}
	zeros := make([]byte, min(size, fillWriteBytes))
	for off := int64(0); off < size; off += fillWriteBytes {
		if stop() {
			return errStopped
		}
		end := min(off+fillWriteBytes, size)
		if err := writeFull(f, zeros[:end-off], off); err != nil {
			return err
		}
		if end%fillSyncBytes != 0 && end != size {
			continue
		}
		if err := f.SyncData(); err != nil {
			return err
		}
	}
	return f.Sync()
}

// A listing holds the names of a directory's files by kind.
type listing struct {
	segments  []string
	spares    []string // prepared, recycled and temporary files, which are not part of the log
	malformed []string // malformed names with the segment suffix
	meta      bool
}

func (d directory) list() (listing, error) {
	names, err := d.fs.List(d.dir)
	if err != nil {
		return listing{}, err
	}
	var l listing
	for _, name := range names {
		switch {
		case name == metaName:
			l.meta = true
		case strings.HasSuffix(name, spareSuffix), strings.HasSuffix(name, tempSuffix):
			l.spares = append(l.spares, name)
		case strings.HasSuffix(name, segmentSuffix):
			if _, _, ok := parseSegmentName(name); ok {
				l.segments = append(l.segments, name)
			} else {
				l.malformed = append(l.malformed, name)
			}
		}
	}
	return l, nil
}

package wal

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/internal/osfile"
)

const (
	defaultSegmentBytes  = 64 << 20
	defaultFrameBytes    = 4 << 20
	defaultMaxEntryBytes = 32 << 20
	defaultQueueBytes    = 64 << 20
	defaultSpares        = 2
	defaultLater         = 5 * time.Millisecond

	// MinSegmentBytes is the smallest Options.SegmentBytes.
	MinSegmentBytes = 16 << 10

	// firstSegmentBytes is the size of the first segment after Open. It is small, so that the first
	// commit does not wait for a full segment to be zeroed.
	firstSegmentBytes = 1 << 20
)

// Options configures a Log. The defaults suit production, but callers of Append must set Committed
// and Failed.
type Options struct {
	// FS is the file system. Default: the operating system's.
	FS vfs.FS

	// SegmentBytes is the size of a segment file. Default 64 MiB, at least MinSegmentBytes. It may
	// differ from one start to the next.
	SegmentBytes int64

	// FrameBytes is the maximum payload of a frame, which costs one write and one sync. A larger
	// entry gets its own frame. Default 4 MiB, or a quarter of a segment if that is less.
	FrameBytes int

	// MaxEntryBytes is the maximum combined size of Ext and Data. Default 32 MiB, or the capacity
	// of a segment if that is less.
	MaxEntryBytes int

	// QueueBytes bounds the entries between Append and the return of Committed. Each counts with
	// its size plus 96 bytes. Default 64 MiB; it must hold the largest entry.
	QueueBytes int64

	// Later is how long AppendLater entries and the idle mark may be delayed to share a frame and a
	// sync with the next urgent entry. Default 5 ms.
	Later time.Duration

	// Spares is how many segment files, prepared or recycled, are kept for later. Default 2.
	Spares int

	// Identity identifies the node or cluster that owns the log. Open refuses a directory with a
	// different identity. If zero, it is read from the directory, or generated for a new log.
	Identity [16]byte

	// AppliedIndex is the last index that the state holds. Open refuses a log that ends before it.
	AppliedIndex Index

	// ReserveBytes is the disk space that preparing a segment must leave free for other writers.
	// With less, NoSpace returns an error and the segment is created only when needed. Default 0.
	ReserveBytes int64

	// Compression of new frames. Default s2.
	Compression Compression

	// Committed is called with each group commit after its sync, in index order. It runs on the
	// writer's goroutine and delays the next write. It must not keep the slice. It may call Append,
	// but no method that waits for the writer (AppendWait, TruncateBack, Reset, Close).
	Committed func([]Entry)

	// Failed is called once when the log fails permanently. Entries that were not passed to
	// Committed may or may not be present after the next Open. It must not call Close.
	Failed func(error)

	// Observe is called after every group commit, before Committed, on the writer's goroutine.
	Observe func(Commit)

	// Logger receives messages for the operator. Default: slog.Default.
	Logger *slog.Logger

	// Now provides the timestamps in file headers, which are informational. Default: time.Now.
	Now func() time.Time

	// Rand provides a new log's identity and salt. Default: crypto/rand.
	Rand io.Reader
}

// A Commit describes one group commit, for metrics.
type Commit struct {
	Entries     int
	RawBytes    int64 // payload before compression
	StoredBytes int64 // size of the frame on disk
	Write       time.Duration
	Sync        time.Duration
}

// withDefaults fills in the defaults and validates the options.
func (o Options) withDefaults() (Options, error) {
	o.FS = cmp.Or(o.FS, osfile.FS)
	o.SegmentBytes = cmp.Or(o.SegmentBytes, defaultSegmentBytes)
	if o.SegmentBytes < MinSegmentBytes || o.SegmentBytes > 4<<30 {
		return o, fmt.Errorf("wal: SegmentBytes %d is not between %d and 4 GiB", o.SegmentBytes, MinSegmentBytes)
	}
	o.SegmentBytes &^= headerBytes - 1 // whole pages
	fits := min(capacityBytes(o.SegmentBytes), maxFrameBytes) - frameHeaderBytes - frameAlignBytes - maxEntryOverheadBytes
	o.FrameBytes = cmp.Or(o.FrameBytes, int(min(defaultFrameBytes, o.SegmentBytes/4)))
	o.MaxEntryBytes = cmp.Or(o.MaxEntryBytes, int(min(defaultMaxEntryBytes, fits)))
	o.QueueBytes = cmp.Or(o.QueueBytes, defaultQueueBytes)
	o.Spares = cmp.Or(o.Spares, defaultSpares)
	o.Later = cmp.Or(o.Later, defaultLater)
	switch {
	case o.FrameBytes < 1 || int64(o.FrameBytes) > fits:
		return o, fmt.Errorf("wal: FrameBytes %d does not fit into a segment of %d", o.FrameBytes, o.SegmentBytes)
	case o.MaxEntryBytes < 1 || int64(o.MaxEntryBytes) > fits:
		return o, fmt.Errorf("wal: MaxEntryBytes %d does not fit into a segment of %d", o.MaxEntryBytes, o.SegmentBytes)
	case o.QueueBytes < int64(o.MaxEntryBytes)+entrySlotBytes:
		return o, fmt.Errorf("wal: QueueBytes %d is less than one entry of MaxEntryBytes %d", o.QueueBytes, o.MaxEntryBytes)
	case o.Spares < 0:
		return o, fmt.Errorf("wal: Spares %d is negative", o.Spares)
	case o.Later < 0:
		return o, fmt.Errorf("wal: Later %s is negative", o.Later)
	case o.ReserveBytes < 0:
		return o, fmt.Errorf("wal: ReserveBytes %d is negative", o.ReserveBytes)
	case o.Compression > CompressionNone:
		return o, fmt.Errorf("wal: compression %d is unknown", o.Compression)
	}
	return o.withHooks(), nil
}

func (o Options) withHooks() Options {
	if o.Committed == nil {
		o.Committed = func([]Entry) {}
	}
	if o.Failed == nil {
		o.Failed = func(error) {}
	}
	if o.Observe == nil {
		o.Observe = func(Commit) {}
	}
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Rand = cmp.Or(o.Rand, rand.Reader)
	return o
}

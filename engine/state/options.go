package state

import (
	"log/slog"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// FormatVersion is Pebble's on-disk format that this program writes. It is
// pinned, so that a newer Pebble does not silently create a directory that the
// previous release cannot open.
const FormatVersion = pebble.FormatValueSeparation

// Options configures a State. The zero value of a field selects its default.
type Options struct {
	FS            vfs.FS // default: the OS file system with Pebble's disk-health checks
	ReadOnly      bool   // nothing is written; Apply must not be called
	MustExist     bool   // Open fails instead of creating a new state
	NoCompactions bool   // existing tables are never rewritten; for short offline work
	CacheBytes    int64  // block cache; default 64 MiB
	MemTableBytes int64  // size of each of up to four memtables; default 32 MiB
	OpenFiles     int    // about how many files stay open, at least 74; default 1,000

	// BaseLevelBytes is the size of the level that flushed tables are compacted into.
	// The sizes of files and of compactions follow it. Default: 64 MiB.
	BaseLevelBytes int64

	// Limits on in-memory deliveries; see the package comment. Defaults: 65,536 deliveries, 32 MiB
	// of records and bodies, 128 MiB of log. A delivery beyond them waits longer than a second and
	// is not worth its memory: about 700 bytes for a 300-byte payload, including the scheduler's
	// share.
	YoungDeliveries int
	YoungBytes      int64
	YoungLogBytes   int64

	// Durable is called on the state's own goroutine after a flush. Log entries before low are no
	// longer needed. Calls do not overlap.
	Durable func(applied, low uint64)

	// Failed is called, once or more, when Pebble cannot write for about a second.
	// Nothing should be applied from then on. A damaged file only fails the reads
	// that need it, see [DamagedFile]. Default: panic.
	Failed func(error)

	Logger *slog.Logger // default slog.Default()
}

func (o *Options) withDefaults() {
	if o.CacheBytes == 0 {
		o.CacheBytes = 64 << 20
	}
	if o.MemTableBytes == 0 {
		o.MemTableBytes = 32 << 20
	}
	if o.BaseLevelBytes == 0 {
		o.BaseLevelBytes = 64 << 20
	}
	if o.YoungDeliveries == 0 {
		o.YoungDeliveries = 1 << 16
	}
	if o.YoungBytes == 0 {
		o.YoungBytes = 32 << 20
	}
	if o.YoungLogBytes == 0 {
		o.YoungLogBytes = 128 << 20
	}
	if o.Failed == nil {
		o.Failed = func(err error) { panic(err) }
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
}

func (o *Options) database() pebbledb.Options {
	return pebbledb.Options{
		Format:         FormatVersion,
		FS:             o.FS,
		ReadOnly:       o.ReadOnly,
		MustExist:      o.MustExist,
		NoCompactions:  o.NoCompactions,
		CacheBytes:     o.CacheBytes,
		MemTableBytes:  o.MemTableBytes,
		BaseLevelBytes: o.BaseLevelBytes,
		OpenFiles:      o.OpenFiles,
		Failed:         o.Failed,
		Logger:         o.Logger,
	}
}

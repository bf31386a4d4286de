package pebbledb

import (
	"bytes"
	"log/slog"
	"math"
	"runtime"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Options configures a DB. See state.Options for the fields and their defaults.
type Options struct {
	FS             vfs.FS
	Format         pebble.FormatMajorVersion
	ReadOnly       bool
	MustExist      bool
	NoCompactions  bool
	CompactAfter   <-chan struct{}
	CacheBytes     int64
	MemTableBytes  int64
	BaseLevelBytes int64
	OpenFiles      int
	Failed         func(error)
	Logger         *slog.Logger
}

// tableBytes returns the size of a table in the top level. It doubles with each level.
func (o *Options) tableBytes() int64 { return max(o.BaseLevelBytes/32, 128<<10) }

// topLevelBytes returns the size of the level below level 0. Under a lasting load that level fills with
// the indexes' random keys, and nearly every flush rewrites it, so it must not be much larger than a flush.
func (o *Options) topLevelBytes() int64 { return min(8*o.tableBytes(), o.BaseLevelBytes) }

// maxCompactions returns how many compactions may run concurrently. Pebble starts the further ones only while
// it is behind. Two would fall behind long before a large server's serial sections are full.
func maxCompactions() int { return max(2, runtime.GOMAXPROCS(0)/2) }

func (db *DB) pebbleOptions() *pebble.Options {
	o := &pebble.Options{
		FS:                          db.opts.FS,
		ReadOnly:                    db.opts.ReadOnly,
		Cache:                       db.cache,
		FormatMajorVersion:          db.opts.Format,
		MaxOpenFiles:                db.opts.OpenFiles,
		DisableWAL:                  true,
		Merger:                      countMerger,
		MemTableSize:                uint64(db.opts.MemTableBytes),
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       8,
		L0StopWritesThreshold:       1000, // if a damaged block stops compactions, writes continue for this many flushes
		LBaseMaxBytes:               db.opts.topLevelBytes(),
		CompactionConcurrencyRange:  func() (lower, upper int) { return 1, maxCompactions() },
		DisableAutomaticCompactions: db.opts.NoCompactions,
		ErrorIfNotExists:            db.opts.MustExist,
		Logger:                      pebbleLogger{db.opts.Logger, db.failAndBlock},
	}
	if db.opts.NoCompactions {
		o.DisableTableStats = true // only compactions use them
		o.L0StopWritesThreshold = math.MaxInt32
	}
	o.TargetFileSizes[0] = db.opts.tableBytes()
	fs := &narrowFS{FS: o.FS, tableBytes: uint64(o.TargetFileSizes[0])}
	if o.FS != nil { // else Pebble sets up its own
		o.FS = &pacedFS{FS: fs, processors: int32(runtime.GOMAXPROCS(0))}
	}
	o.EventListener = db.eventListener(fs)
	// EnableDeleteOnlyCompactionExcises must stay off. It cuts deleted ranges out of tables, and if the
	// block at a cut cannot be read, Pebble ignores the error and drops the rest of the table.
	o.Experimental.CompactionScheduler = &db.scheduler
	o.Experimental.SpanPolicyFunc = db.tableEnd
	// zstd in the lowest level would save about a fifth of the disk without encryption, and under 5 % with it.
	// But each compaction would add a tenth to a message's CPU, and a read from disk would take twice as long.
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionFastest })
	for i := range o.Levels {
		o.Levels[i].BlockSize = 32 << 10
		o.Levels[i].IndexBlockSize = 256 << 10
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		o.Levels[i].FilterType = sstable.TableFilter
	}
	return o
}

// SetTableBounds sets the keys at which new tables end, in addition to the ends of key spaces.
func (db *DB) SetTableBounds(bounds [][]byte) { db.tableBounds.Store(&bounds) }

// tableEnd ends a table at the end of its key space, or at the bounds of a large backlog. If one
// table held both the backlog's tombstones and finished deliveries, a compaction would have to
// rewrite those deliveries to free the backlog's space.
func (db *DB) tableEnd(start []byte) (policy pebble.SpanPolicy, end []byte, err error) {
	policy, end, err = keySpaceEnd(start)
	if bounds := db.tableBounds.Load(); bounds != nil {
		for _, bound := range *bounds {
			if bytes.Compare(start, bound) < 0 && bytes.Compare(bound, end) < 0 {
				end = bound
			}
		}
	}
	if bound := db.scrubBoundAfter(start); bound != nil && bytes.Compare(bound, end) < 0 {
		end = bound
	}
	return policy, end, err
}

// keySpaceEnd ends a table where the next key space begins. Keys that every batch writes, such as
// the applied index, then get small tables of their own. If they shared a table with rows, each
// flush would overlap all earlier flushes, and unchanged rows would be compacted repeatedly. The
// price is a few small tables.
func keySpaceEnd(start []byte) (policy pebble.SpanPolicy, end []byte, err error) {
	if len(start) == 0 || start[0] == 0xff {
		return policy, nil, nil
	}
	return policy, []byte{start[0] + 1}, nil
}

package state

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/state/internal/keyfilter"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// ErrNoSpace means that Pebble cannot write because the disk is full.
var ErrNoSpace = pebbledb.ErrNoSpace

// ErrBroken means that the state can no longer be written.
var ErrBroken = pebbledb.ErrBroken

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

	// CompactAfter, if not nil, delays compactions until it is closed, for five seconds at most.
	CompactAfter <-chan struct{}

	// BaseLevelBytes bounds the level that flushed tables are compacted into, which usually has a
	// quarter of that size. The sizes of files and of compactions follow it. Default: 64 MiB.
	BaseLevelBytes int64

	// DuplicateFilterBytes bounds the memory of the filter that spares most lookups of idempotency
	// keys and event ids. A key takes one to two bytes. Default: 256 MiB.
	DuplicateFilterBytes int64

	// Limits on in-memory deliveries; see the package comment. Defaults: 65,536 deliveries, 32 MiB
	// of records and bodies, 128 MiB of log. A delivery takes about 700 bytes for a 300-byte payload,
	// including the scheduler's share.
	InMemoryDeliveries int
	InMemoryBytes      int64
	InMemoryLogBytes   int64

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
	o.CacheBytes = cmp.Or(o.CacheBytes, 64<<20)
	o.MemTableBytes = cmp.Or(o.MemTableBytes, 32<<20)
	o.BaseLevelBytes = cmp.Or(o.BaseLevelBytes, 64<<20)
	o.DuplicateFilterBytes = cmp.Or(o.DuplicateFilterBytes, 256<<20)
	o.InMemoryDeliveries = cmp.Or(o.InMemoryDeliveries, 1<<16)
	o.InMemoryBytes = cmp.Or(o.InMemoryBytes, 32<<20)
	o.InMemoryLogBytes = cmp.Or(o.InMemoryLogBytes, 128<<20)
	if o.Failed == nil {
		o.Failed = func(err error) { panic(err) }
	}
	o.Logger = cmp.Or(o.Logger, slog.Default())
}

func (o *Options) database() pebbledb.Options {
	return pebbledb.Options{
		Format:         FormatVersion,
		FS:             o.FS,
		ReadOnly:       o.ReadOnly,
		MustExist:      o.MustExist,
		NoCompactions:  o.NoCompactions,
		CompactAfter:   o.CompactAfter,
		CacheBytes:     o.CacheBytes,
		MemTableBytes:  o.MemTableBytes,
		BaseLevelBytes: o.BaseLevelBytes,
		OpenFiles:      o.OpenFiles,
		Failed:         o.Failed,
		Logger:         o.Logger,
	}
}

// A State is an open state. Only one goroutine, the applier, may call Apply, Stage, Rebuild and the
// other methods that say so. The rest are safe for concurrent use.
type State struct {
	applier applier

	// Pebble, and the caches that the applier keeps consistent with it. Each cache has its own lock.
	opts     Options
	db       *pebbledb.DB
	filter   *keyfilter.Filter // commits every batch
	dir      *Directory
	jobs     jobs
	inMemory inMemorySet
	backlogs backlogs
	deleted  deletedEndpoints
	keyIndex keyIndex
	erased   atomic.Uint64 // see State.Erased
	fence    atomic.Int64  // see State.Fence
	pending  atomic.Int64  // deliveries that are not final

	recordsUsed atomic.Bool  // see Records.Used
	protocol    atomic.Int32 // see State.Protocol
}

// Open opens the state in dir, creating it if necessary.
func Open(dir string, o Options) (*State, error) {
	o.withDefaults()
	db, err := pebbledb.Open(dir, o.database())
	if err != nil {
		return nil, fmt.Errorf("state: open %s: %w", dir, err)
	}
	s := &State{opts: o, db: db, dir: newDirectory()}
	s.filter = s.newFilter()
	s.inMemory.init()
	s.backlogs.init()
	s.applier.init(s)
	if err = s.loadMeta(); err == nil { // the other rows of a newer release would look damaged
		err = errors.Join(s.loadDirectory(), s.loadBacklogs(), s.loadRecordsUsed(), s.countOutsideLanes(), s.loadKeyIndex(), s.loadFence())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("state: load %s: %w", dir, err), db.Close())
	}
	s.erased.Store(s.applier.applied)
	if o.Durable != nil {
		db.OnFlush(s.reportDurable)
	}
	if !o.ReadOnly && !o.NoCompactions { // offline work has no use for the filter
		db.Go(s.buildFilter)
	}
	return s, nil
}

// Close closes the state without flushing, since unflushed entries are in the log. Call Flush first
// for a faster next start. Close may be called twice.
func (s *State) Close() error { return s.db.Close() }

// Flush makes all entries durable that were applied before the call.
func (s *State) Flush() error { return s.db.Flush() }

// FlushContext is like Flush, but stops waiting when ctx is done. The flush itself continues. On a
// full disk it lasts until space is freed.
func (s *State) FlushContext(ctx context.Context) error { return s.db.FlushContext(ctx) }

// FlushSoon starts a flush unless one is running, and does not wait for it. On a full disk a flush
// never finishes, and requesting another would block both the caller and the applier.
func (s *State) FlushSoon() error { return s.db.FlushSoon() }

// Checkpoint copies the durable state to dir, using hard links where possible. dir must not exist.
// The copy holds at least the entries up to applied, and needs no log entry before low. Any
// goroutine may call it.
func (s *State) Checkpoint(dir string) (applied, low uint64, err error) {
	// Both indexes only grow, so reading them first gives lower bounds for the copy.
	applied, low, err = s.Durable()
	if err != nil {
		return 0, 0, fmt.Errorf("state: checkpoint: %w", err)
	}
	if err := s.db.Checkpoint(dir); err != nil {
		return 0, 0, fmt.Errorf("state: checkpoint: %w", err)
	}
	return applied, low, nil
}

// Durable returns the values of Applied and Low that would survive a crash. Any goroutine may call
// it.
func (s *State) Durable() (applied, low uint64, err error) {
	m, ok, err := s.durableMeta()
	if err != nil || !ok {
		return 0, 1, err
	}
	return m.applied, m.low, nil
}

// Applied returns the last applied index. Only the applier may call it.
func (s *State) Applied() uint64 { return s.applier.applied }

// Low returns the first log index that the state still needs: the index of the oldest in-memory
// delivery, or else Applied+1. Only the applier may call it.
func (s *State) Low() uint64 { return s.inMemory.low(s.applier.applied + 1) }

// Pending returns the number of deliveries that are not final.
func (s *State) Pending() int64 { return s.pending.Load() }

// InMemory returns the number of in-memory deliveries.
func (s *State) InMemory() int { return s.inMemory.len() }

// EachInMemory calls fn with every in-memory delivery in log order. Only the applier may call it.
func (s *State) EachInMemory(fn func(y *InMemory)) { s.inMemory.each(fn) }

// Directory returns the directory of accounts.
func (s *State) Directory() *Directory { return s.dir }

// DiskBytes returns the size of the state on disk, including files that are about to be deleted.
func (s *State) DiskBytes() int64 { return int64(s.db.Metrics().DiskSpaceUsage()) }

// NoSpace returns ErrNoSpace while Pebble's writes fail on a full disk, and otherwise nil.
func (s *State) NoSpace() error { return s.db.NoSpace() }

// DamagedFiles returns how many damaged files have been found since the state was opened.
func (s *State) DamagedFiles() int { return s.db.DamagedFiles() }

// DamagedFile returns the base name of the damaged state file that caused err, if there is one.
func DamagedFile(err error) (name string, ok bool) { return pebbledb.DamagedFile(err) }

// Metrics returns Pebble's metrics.
func (s *State) Metrics() *pebble.Metrics { return s.db.Metrics() }

// LendCache shrinks the block cache by a number of bytes, but at most by half. It replaces the last loan.
func (s *State) LendCache(bytes int64) { s.db.LendCache(bytes) }

package state

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/wire"
	"github.com/harepost/harepost/internal/syserr"
)

// State is the state. Apply, Rebuild and Flush are for one goroutine, the
// applier; everything else is for any.
type State struct {
	opts  Options
	path  string // of the directory
	db    *pebble.DB
	dir   *Directory
	jobs  jobs
	cache *pebble.Cache

	young    youngSet
	backlogs backlogs
	damage   damage

	pending atomic.Int64 // deliveries that are not final

	backlogBounds atomic.Pointer[[][]byte] // keys at which tables end, set by MeasurePending

	// The applier's own.
	applied              uint64
	logBytes             int64 // sum of the commands seen so far: a position for YoungLogBytes
	touched              map[delivery.ID]pendingRow
	ordered              uint64 // deliveries with an ordering key so far: the number of the last one
	orders               map[Order]*order
	key, buf, queueValue []byte

	flushed   chan struct{} // written by Pebble's flushes, read by reportDurable
	stop      chan struct{}
	broken    chan struct{} // closed by fail
	stuck     atomic.Bool   // Pebble's locks are held for good, see failAndBlock
	fullAt    atomic.Int64  // Unix nanoseconds of the latest write without room, see NoSpace
	breakOnce sync.Once
	reporter  sync.WaitGroup
	closeOnce sync.Once
	closeErr  error
}

// Open opens the state in dir, creating it if necessary.
func Open(dir string, o Options) (*State, error) {
	o.withDefaults()
	s := &State{
		opts:    o,
		path:    dir,
		dir:     newDirectory(),
		touched: make(map[delivery.ID]pendingRow),
		flushed: make(chan struct{}, 1),
		stop:    make(chan struct{}),
		broken:  make(chan struct{}),
		// Pebble takes its memtables out of the cache's budget, two of them all the
		// time: without room for them nothing would be left for blocks.
		cache: pebble.NewCache(o.CacheBytes + 2*o.MemTableBytes),
	}
	s.young.init()
	s.backlogs.init()
	db, err := pebble.Open(dir, s.pebbleOptions())
	if err != nil {
		s.cache.Unref()
		return nil, fmt.Errorf("state: open %s: %w", dir, err)
	}
	s.db = db
	if err := errors.Join(s.loadMeta(), s.loadDirectory(), s.loadBacklogs()); err != nil {
		close(s.stop) // Close waits for paused background work
		err = errors.Join(fmt.Errorf("state: load %s: %w", dir, err), db.Close())
		s.cache.Unref()
		return nil, err
	}
	s.reporter.Go(s.reportDurable)
	return s, nil
}

// Close closes the state without flushing, since unflushed entries are in the log. Call Flush first
// for a faster next start. Close may be called twice.
func (s *State) Close() error {
	s.closeOnce.Do(func() {
		close(s.stop)
		if s.stuck.Load() {
			s.closeErr = ErrBroken // anything else would wait for ever
			return
		}
		s.reporter.Wait()
		s.closeErr = s.db.Close()
		if syserr.DiskFull(s.closeErr) {
			// Only Pebble's own log, which is empty, failed to close.
			s.opts.Logger.Warn("state: the disk was full during shutdown; no data is lost, but free some space before the next start", "error", s.closeErr)
			s.closeErr = nil
		}
		s.cache.Unref()
	})
	return s.closeErr
}

// Flush makes all entries durable that were applied before the call.
func (s *State) Flush() error { return s.FlushContext(context.Background()) }

// FlushContext is like Flush, but stops waiting when ctx is done. The flush itself continues. On a
// full disk it lasts until space is freed.
func (s *State) FlushContext(ctx context.Context) error {
	done, err := s.db.AsyncFlush()
	if err != nil {
		return fmt.Errorf("state: flush: %w", err)
	}
	select {
	case <-done:
		return nil
	case <-s.broken:
		return ErrBroken
	case <-ctx.Done():
		return fmt.Errorf("state: flush: %w", ctx.Err())
	}
}

// FlushSoon starts a flush unless one is running, and does not wait for it. On a full disk a flush
// never finishes, and requesting another would block both the caller and the applier.
func (s *State) FlushSoon() error {
	if s.db.Metrics().MemTable.Count > 1 {
		return nil
	}
	if _, err := s.db.AsyncFlush(); err != nil {
		return fmt.Errorf("state: flush: %w", err)
	}
	return nil
}

// Checkpoint copies the durable state to dir, using hard links where possible. dir must not exist.
// The copy holds at least the entries up to applied, and needs no log entry before low. Any
// goroutine may call it.
func (s *State) Checkpoint(dir string) (applied, low uint64, err error) {
	// Both indexes only grow, so reading them first gives lower bounds for the copy.
	applied, low, err = s.Durable()
	if err != nil {
		return 0, 0, fmt.Errorf("state: checkpoint: %w", err)
	}
	if err := checkpoint(s.db, dir); err != nil {
		return 0, 0, fmt.Errorf("state: checkpoint: %w", err)
	}
	return applied, low, nil
}

// checkpoint is Pebble's, which panics with the error where the copy's own directory
// cannot be synced. Nothing but the copy is half done then.
func checkpoint(db *pebble.DB, dir string) (err error) {
	defer func() {
		switch v := recover().(type) {
		case nil:
		case runtime.Error:
			panic(v)
		case error:
			err = v
		default:
			panic(v)
		}
	}()
	return db.Checkpoint(dir)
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
func (s *State) Applied() uint64 { return s.applied }

// Low returns the first log index that the state still needs: the index of the oldest in-memory
// delivery, or else Applied+1. Only the applier may call it.
func (s *State) Low() uint64 { return s.young.low(s.applied + 1) }

// Pending returns the number of deliveries that are not final.
func (s *State) Pending() int64 { return s.pending.Load() }

// Young returns the number of in-memory deliveries.
func (s *State) Young() int { return s.young.len() }

// Directory returns the directory of accounts.
func (s *State) Directory() *Directory { return s.dir }

// Metrics returns Pebble's metrics.
func (s *State) Metrics() *pebble.Metrics { return s.db.Metrics() }

// scan calls fn with every key and value in [lower, upper).
func (s *State) scan(lower, upper []byte, fn func(key, value []byte) error) error {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		v, err := it.ValueAndErr()
		if err == nil {
			err = fn(it.Key(), v)
		}
		if err != nil {
			return errors.Join(err, it.Close())
		}
	}
	return it.Close()
}

func (s *State) loadDirectory() error {
	load := func(space byte, read func(r *wire.Reader)) error {
		return s.scan([]byte{space}, []byte{space + 1}, func(key, value []byte) error {
			r := wire.NewReader(append([]byte(nil), value...))
			read(&r)
			if r.Err() != nil || len(r.Rest()) > 0 {
				return fmt.Errorf("state: row %q: %w", key, wire.ErrMalformed)
			}
			return nil
		})
	}
	return errors.Join(
		s.scan([]byte{spaceDataKey}, []byte{spaceDataKey + 1}, func(key, value []byte) error {
			if len(key) != 1+8 {
				return fmt.Errorf("state: row %q: %w", key, wire.ErrMalformed)
			}
			s.dir.putDataKey(account.ID(binary.BigEndian.Uint64(key[1:])), bytes.Clone(value))
			return nil
		}),
		load(spaceAccount, func(r *wire.Reader) {
			var a account.Account
			a.Read(r)
			s.dir.putAccount(a)
		}),
		load(spaceJob, func(r *wire.Reader) {
			var j job.Job
			j.Read(r)
			s.jobs.put(j)
		}),
		load(spaceKey, func(r *wire.Reader) {
			var k account.Key
			k.Read(r)
			s.dir.putKey(k)
		}),
		load(spaceSetting, func(r *wire.Reader) {
			var set lane.Setting
			set.Read(r)
			s.dir.putLane(set)
		}),
		load(spaceDomain, func(r *wire.Reader) {
			var d account.Domain
			d.Read(r)
			s.dir.putDomain(d)
		}),
		s.loadTombstones(),
	)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

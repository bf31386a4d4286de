package shipping

import (
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"sync/atomic"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/wal"
)

// A Log is a log that can be shipped.
type Log interface {
	FirstIndex() uint64
	CommittedIndex() uint64
	BytesFrom(index uint64) int64

	// ReadCommitted calls fn with the commands of the committed entries in [from, last]. cmd is valid
	// only during the call. The error is wal.ErrNotFound if the log begins after from.
	ReadCommitted(from, last uint64, fn func(index uint64, cmd []byte) error) error
}

// maxRescuedBytes bounds the entries in memory.
const maxRescuedBytes = 32 << 20

// A Feed implements lineage.Feed.
type Feed struct {
	core     *core.Core
	log      Log
	maxBytes int64 // of the log that it keeps

	applied  atomic.Uint64
	next     atomic.Uint64 // see Keep
	yielding atomic.Bool

	rescuing sync.Mutex // serializes the changes of rescued
	rescued  atomic.Pointer[run]
}

// A run has the commands of the entries in [from, last]. It does not change.
type run struct {
	from, last uint64
	commands   []byte
}

// NewFeed returns a Feed that keeps nothing. It needs Attach before any other call but Applied.
func NewFeed(c *core.Core) *Feed { return &Feed{core: c} }

// Attach sets the log, and how much of it the feed may keep from truncation.
func (f *Feed) Attach(l Log, maxBytes int64) { f.log, f.maxBytes = l, maxBytes }

// Applied notes that the state has applied the log up to an index.
func (f *Feed) Applied(index uint64) { f.applied.Store(index) }

// Committed implements lineage.Feed.
func (f *Feed) Committed() uint64 { return f.log.CommittedIndex() }

// Keep implements lineage.Feed.
func (f *Feed) Keep(from uint64) {
	f.next.Store(from)
	if r := f.rescued.Load(); r != nil && (from == 0 || from > r.last) {
		f.rescued.CompareAndSwap(r, nil)
	}
}

// IsKeeping reports whether the feed may be delaying a truncation.
func (f *Feed) IsKeeping() bool { return f.next.Load() != 0 }

// SetYielding sets whether the feed must not delay a truncation.
func (f *Feed) SetYielding(on bool) { f.yielding.Store(on) }

// Needed returns the index from which the log should stay, given that the state needs it from low.
func (f *Feed) Needed(low uint64) uint64 {
	next := f.next.Load()
	switch {
	case next == 0 || next >= low:
		return low
	case f.yielding.Load() || f.core.Space.IsShort():
		f.rescue(max(next, f.first()), low-1)
		return low
	case f.log.BytesFrom(next) > f.maxBytes:
		return low
	}
	return next
}

// first returns the oldest entry that the feed can read.
func (f *Feed) first() uint64 {
	if r := f.rescued.Load(); r != nil && r.last+1 >= f.log.FirstIndex() {
		return r.from
	}
	return f.log.FirstIndex()
}

var errFull = errors.New("enough entries are read")

// rescue copies entries into memory, unless they are too many. The shipper then finds them gone.
func (f *Feed) rescue(from, last uint64) {
	f.rescuing.Lock()
	defer f.rescuing.Unlock()
	earlier := f.rescued.Load()
	isRescued := earlier != nil && earlier.from <= from && earlier.last >= last
	if from > last || isRescued || f.log.BytesFrom(from) > maxRescuedBytes {
		return
	}
	r := &run{from: from, last: last}
	err := f.each(from, last, func(index uint64, cmd []byte) error {
		if r.commands = lineage.AppendCommand(r.commands, index, cmd); len(r.commands) > maxRescuedBytes {
			return errFull
		}
		return nil
	})
	if err == nil {
		f.rescued.Store(r)
	}
}

// each calls fn with the commands of the entries in [from, last], from memory and then from the log.
func (f *Feed) each(from, last uint64, fn func(index uint64, cmd []byte) error) error {
	for from <= last {
		r := f.rescued.Load()
		if r == nil || from < r.from || from > r.last {
			err := f.log.ReadCommitted(from, last, fn)
			if !errors.Is(err, wal.ErrNotFound) {
				return err
			}
			if f.rescued.Load() == r { // otherwise they may just have moved
				return lineage.ErrGone
			}
			continue
		}
		err := lineage.EachCommand(r.commands, func(index uint64, cmd []byte) error {
			if index < from || index > last {
				return nil
			}
			return fn(index, cmd)
		})
		if err != nil {
			return err
		}
		from = r.last + 1
	}
	return nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sum implements lineage.Feed.
func (f *Feed) Sum(index uint64) (sum uint32) {
	if index == 0 || index > f.Committed() {
		return 0
	}
	err := f.each(index, index, func(_ uint64, cmd []byte) error {
		sum = crc32.Update(sum, castagnoli, cmd)
		return nil
	})
	if err != nil {
		return 0
	}
	return sum
}

// Read implements lineage.Feed.
//
// Only the state knows what is erased, so the batch first has the applied entries. It then grows by
// those that are committed by now, which include every erasure that the state has shown.
func (f *Feed) Read(after uint64, maxBytes int, buf []byte) (lineage.Batch, error) {
	b := lineage.Batch{Commands: buf[:0], Last: after}
	err := f.extend(&b, f.applied.Load(), maxBytes)
	if err == nil && len(b.Commands) > 0 {
		err = f.core.Read(func(st *state.State) (err error) {
			b.BlankFrom, err = blankErased(st, after, b.Commands)
			return err
		})
	}
	committed := f.Committed()
	if b.BlankFrom != 0 {
		b.BlankUntil = committed
	}
	if err == nil && !b.HasMore {
		err = f.extend(&b, committed, 2*maxBytes)
	}
	if err != nil {
		return lineage.Batch{}, fmt.Errorf("read the log after entry %d: %w", after, err)
	}
	return b, nil
}

// extend adds the entries up to last, but begins no further one at maxBytes.
func (f *Feed) extend(b *lineage.Batch, last uint64, maxBytes int) error {
	err := f.each(b.Last+1, last, func(index uint64, cmd []byte) error {
		if index != b.Last {
			if len(b.Commands) >= maxBytes {
				return errFull
			}
			b.Last, b.Sum = index, 0
		}
		b.Commands, b.Sum = lineage.AppendCommand(b.Commands, index, cmd), crc32.Update(b.Sum, castagnoli, cmd)
		return nil
	})
	if b.HasMore = errors.Is(err, errFull); b.HasMore {
		return nil
	}
	if b.Last < last { // the last entries have no commands
		b.Last, b.Sum = last, 0
	}
	return err
}

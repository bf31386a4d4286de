package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// An export selects deliveries by when they have ended, but rows sort by when they were accepted. From
// protocol.Release0_12 on, the state keeps three things for it:
//
//   - The fence closes a period. An attempt or a cancellation that was stamped before the fence, and is applied
//     after it, ends at the fence instead. That holds whichever node's clock has stamped it.
//   - A slow mark says when a delivery of one minute has ended, if that took longer than quickMillis. Most
//     deliveries need none. The marks bound the ends of rows without a read of the rows.
//   - A loss is the time before which an account's dropped deliveries have ended. A damaged file must not stop
//     retention, so a node that cannot read what it drops notes a later loss than the others.

const (
	quickMillis  = 2000
	markMillis   = 10_000 // a mark's time is rounded up to a multiple
	minuteMillis = 60_000

	// maxTrimScan bounds the rows of a range that a trim reads for their ends.
	maxTrimScan = 20_000
)

// Fence returns the time in Unix milliseconds before which no further delivery ends.
func (s *State) Fence() int64 { return s.fence.Load() }

func (s *State) loadFence() error {
	value, err := s.db.GetCopy([]byte{keys.SpaceLoss})
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	fence, _ := binary.Varint(value)
	s.fence.Store(fence)
	return err
}

// applyEnded has a batch of its own, so the deliveries that end before the fence are readable once that is set.
func (ap *applier) applyEnded(b *writeBatch, _ *Entry, c command.Ended) error {
	if c.Fence > ap.Fence() {
		ap.fence.Store(c.Fence)
		if err := b.Set([]byte{keys.SpaceLoss}, binary.AppendVarint(nil, c.Fence), nil); err != nil {
			return err
		}
	}
	if !ap.dir.Has(c.Account) {
		return nil
	}
	return ap.noteLoss(b, c.Account, loss{keys.ClassDead: c.DeadUntil})
}

// behindFence returns when a delivery ends whose command was stamped at a time. A fence that is far
// ahead comes from a wrong clock, and must not delay retention.
func (ap *applier) behindFence(stamped int64) int64 {
	if fence := ap.Fence(); stamped < fence && fence-stamped < keys.LateAfter.Milliseconds() {
		return fence
	}
	return stamped
}

func slowMinute(a account.ID, acceptedAt int64) []byte {
	return binary.BigEndian.AppendUint32(keys.AppendAccount(nil, keys.SpaceSlow, a), uint32(max(acceptedAt, 0)/minuteMillis))
}

// markIfSlow writes the slow mark of a delivery that is put into a place.
func (ap *applier) markIfSlow(b *writeBatch, p *keys.Place, endedAt int64) error {
	acceptedAt := p.ID.UnixMilli()
	if endedAt-acceptedAt <= quickMillis || p.Late || keys.ClassOf(p.Status) != keys.ClassDone || ap.stamp.Version < protocol.Release0_12 {
		return nil
	}
	mark := [...]int64{int64(p.Account), acceptedAt / minuteMillis, (endedAt/markMillis + 1) * markMillis}
	if mark == b.slowMark { // a backlog drains in order
		return nil
	}
	b.slowMark = mark
	return b.Set(binary.BigEndian.AppendUint64(slowMinute(p.Account, acceptedAt), uint64(mark[2])), nil, nil)
}

// eachSlowMinute calls fn with the start of each minute between two times that has marks, and with its latest.
func (s *State) eachSlowMinute(a account.ID, from, to int64, fn func(acceptedAt, endedUntil int64)) error {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: slowMinute(a, from), UpperBound: slowMinute(a, max(to, from)+minuteMillis)})
	if err != nil {
		return err
	}
	const minuteEnd = 1 + 8 + 4
	for ok := it.Last(); ok; ok = it.SeekLT(bytes.Clone(it.Key()[:minuteEnd])) {
		key := it.Key()
		fn(int64(binary.BigEndian.Uint32(key[minuteEnd-4:]))*minuteMillis, int64(binary.BigEndian.Uint64(key[minuteEnd:])))
	}
	return it.Close()
}

// unmarkedUntil returns the time before which accepted deliveries may be slow without a mark.
func (s *State) unmarkedUntil() int64 {
	from, _ := s.KeysIndexedFrom() // it also follows the protocol
	return from.UnixMilli()
}

// firstEndingSince returns the lowest id that an account's delivery can have, if it was delivered or canceled
// on time, and at or after a time.
func (s *State) firstEndingSince(a account.ID, since int64) (delivery.ID, error) {
	earliest, first := since-keys.LateAfter.Milliseconds(), since-quickMillis
	if earliest <= s.unmarkedUntil() {
		first = earliest
	}
	err := s.eachSlowMinute(a, earliest, since, func(acceptedAt, endedUntil int64) {
		if endedUntil > since {
			first = min(first, acceptedAt)
		}
	})
	return delivery.FirstID(time.UnixMilli(max(first, 0))), err
}

// A loss has, for each class, a time before which the dropped deliveries have ended. 0 means that none was dropped.
type loss [keys.ClassDead + 1]int64

func (l *loss) raise(cl keys.Class, until int64) { l[cl] = max(l[cl], until) }

func lossPrefix(a account.ID, cl keys.Class) []byte {
	return append(keys.AppendAccount(nil, keys.SpaceLoss, a), byte(cl))
}

// noteLoss stores a loss. The latest key of a class counts, so that this needs no read that could fail.
func (s *State) noteLoss(b *writeBatch, a account.ID, l loss) error {
	for cl, until := range l {
		if until <= 0 || s.Protocol() < protocol.Release0_12 {
			continue
		}
		prefix := lossPrefix(a, keys.Class(cl))
		key := binary.BigEndian.AppendUint64(bytes.Clone(prefix), uint64(until))
		if err := errors.Join(b.DeleteRange(prefix, key, nil), b.Set(key, nil, nil)); err != nil {
			return err
		}
	}
	return nil
}

// noteDropped is noteLoss for a pass that has dropped the deliveries that were accepted before a time, and on time.
// It drops their slow marks.
func (s *State) noteDropped(b *writeBatch, a account.ID, l loss, accepted int64) error {
	return errors.Join(s.dropRange(b, slowMinute(a, 0), slowMinute(a, accepted)), s.noteLoss(b, a, l))
}

// LostUntil returns the time before which the deliveries have ended that retention or the size limit has dropped,
// as far as a filter could match them. It may be somewhat late. It is zero if none was dropped.
func (s *State) LostUntil(a account.ID, f *delivery.Filter) (until time.Time, _ error) {
	for _, st := range finalStatuses {
		prefix := lossPrefix(a, keys.ClassOf(st))
		_, last, err := s.db.FirstAndLastKey(prefix, keys.Successor(prefix))
		if err != nil {
			return until, fmt.Errorf("state: dropped deliveries of %s: %w", a, err)
		}
		if len(last) != len(prefix)+8 || !f.Wants(st) {
			continue
		}
		if t := time.UnixMilli(int64(binary.BigEndian.Uint64(last[len(prefix):]))); t.After(until) {
			until = t
		}
	}
	return until, nil
}

// trimmedUntil returns a time before which the rows of a range have ended that were accepted before another.
// If it cannot read them, it returns the latest that their keys allow.
func (s *State) trimmedUntil(p keys.Place, accepted int64) int64 {
	latest := accepted + keys.LateAfter.Milliseconds()
	if p.Late {
		latest = (int64(p.Day) + 1) * keys.DayMillis
	}
	var until int64
	var isKnown bool
	if !p.Late && keys.ClassOf(p.Status) == keys.ClassDone {
		until = max(accepted+quickMillis, min(accepted, s.unmarkedUntil())+keys.LateAfter.Milliseconds())
		isKnown = s.eachSlowMinute(p.Account, 0, accepted, func(_, endedUntil int64) { until = max(until, endedUntil) }) == nil
	} else {
		until, isKnown = s.scanEnds(p, accepted)
	}
	if !isKnown {
		return latest
	}
	return min(until, latest)
}

// scanEnds is trimmedUntil from the rows themselves, unless there are too many.
func (s *State) scanEnds(p keys.Place, accepted int64) (until int64, isKnown bool) {
	p.ID = delivery.FirstID(time.UnixMilli(accepted))
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: p.AppendRowPrefix(nil), UpperBound: p.AppendRow(nil)})
	if err != nil {
		return 0, false
	}
	rows := 0
	for ok := it.First(); ok && rows < maxTrimScan && err == nil; ok, rows = it.Next(), rows+1 {
		var w delivery.Row
		w, err = delivery.DecodeRow(it.Value())
		until = max(until, EndOf(rowID(it), w.UpdatedAt)+1)
	}
	return until, errors.Join(err, it.Close()) == nil && rows < maxTrimScan
}

// EndOf returns when a finished delivery has ended, in Unix milliseconds.
// A clock that was set back cannot put that before its acceptance.
func EndOf(id delivery.ID, updatedAt int64) int64 { return max(updatedAt, id.UnixMilli()) }

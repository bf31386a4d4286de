package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// LateAfter is how long retention may keep a finished delivery beyond the cutoff for its id.
const LateAfter = keys.LateAfter

// applyRetain drops deliveries that finished before the command's bounds, with one range per
// account and status. An empty range gets no tombstone.
func (s *State) applyRetain(b *writeBatch, _ *Entry, c command.Retain) error {
	for _, a := range s.accountsBetween(c.First, c.Last) {
		var lost loss
		for _, st := range finalStatuses {
			bound, before := c.Finished, b.Count()
			if st.Dead() {
				bound = c.Dead
			}
			if err := s.dropRows(b, a, st, bound); err != nil {
				return fmt.Errorf("retention of %s: %w", a, err)
			}
			if b.Count() > before {
				lost.raise(keys.ClassOf(st), bound)
			}
		}
		if err := errors.Join(
			s.noteDropped(b, a, lost, c.Finished-keys.LateAfter.Milliseconds()),
			s.dropBodies(b, a, keys.ClassDone, c.Finished),
			s.dropBodies(b, a, keys.ClassDead, c.Dead),
		); err != nil {
			return fmt.Errorf("retention of %s: %w", a, err)
		}
	}
	return s.dropRange(b, []byte{keys.SpaceIdempotency},
		binary.BigEndian.AppendUint32([]byte{keys.SpaceIdempotency}, keys.BucketOf(c.Idempotency)))
}

func (s *State) dropRows(b *writeBatch, a account.ID, st delivery.Status, bound int64) error {
	row := append(keys.AppendAccount(nil, keys.SpaceRow, a), byte(st))
	return s.dropOlder(b, row, keys.LateRows(a, st), bound)
}

func (s *State) dropBodies(b *writeBatch, a account.ID, cl keys.Class, bound int64) error {
	body := append(keys.AppendAccount(nil, keys.SpaceBody, a), byte(cl))
	late := append(keys.AppendAccount(nil, keys.SpaceLateBody, a), byte(cl))
	return s.dropOlder(b, body, late, bound)
}

// dropOlder drops deliveries that finished before bound. Under the prefix onTime, it drops ids
// older than bound minus keys.LateAfter. Under late, it drops the whole days before bound.
func (s *State) dropOlder(b *writeBatch, onTime, late []byte, bound int64) error {
	id := delivery.FirstID(time.UnixMilli(bound).Add(-keys.LateAfter))
	if err := s.dropRange(b, onTime, append(onTime[:len(onTime):len(onTime)], id[:]...)); err != nil {
		return err
	}
	return s.dropRange(b, late, binary.BigEndian.AppendUint32(late[:len(late):len(late)], keys.DayOf(bound)))
}

// dropRange drops [lower, upper) if there is anything in it.
func (s *State) dropRange(b *writeBatch, lower, upper []byte) error {
	first, err := s.db.FirstKey(lower, upper)
	if _, damaged := DamagedFile(err); damaged && b.measure == nil {
		// The read only spares a tombstone. Its error would stop the applier, at every start.
		return b.DeleteRange(lower, upper, nil)
	}
	if err != nil || first == nil {
		return err
	}
	if b.measure != nil {
		// Measure from first, because keys dropped by earlier passes take space until compacted.
		n, err := s.db.EstimateDiskUsage(first, upper)
		if err != nil {
			return err
		}
		*b.measure += int64(n)
	}
	return b.DeleteRange(lower, upper, nil)
}

// accountsBetween returns the sorted ids of the accounts from first to last.
func (s *State) accountsBetween(first, last account.ID) []account.ID {
	if first == last && s.dir.Has(first) { // a trim has a command for each account
		return []account.ID{first}
	}
	return slices.DeleteFunc(s.dir.Accounts(), func(a account.ID) bool { return a < first || a > last })
}

// applyDropBodies drops the separately stored bodies of deliveries that were delivered or cancelled
// before c.Before.
func (s *State) applyDropBodies(b *writeBatch, _ *Entry, c command.DropBodies) error {
	for _, a := range s.accountsBetween(c.First, c.Last) {
		if err := s.dropBodies(b, a, keys.ClassDone, c.Before); err != nil {
			return fmt.Errorf("bodies of %s: %w", a, err)
		}
	}
	return nil
}

// applyTrim drops the finished deliveries that were accepted before c.Accepted.
func (s *State) applyTrim(b *writeBatch, _ *Entry, c command.Trim) error {
	cut := delivery.FirstID(time.UnixMilli(c.Accepted))
	for _, a := range s.accountsBetween(c.First, c.Last) {
		var lost loss
		err := s.eachFinished(a, func(bucket []byte) error {
			if c.KeepDead && keys.IsOfDeadLetters(bucket) {
				return nil
			}
			end, before := append(bucket[:len(bucket):len(bucket)], cut[:]...), b.Count()
			err := s.dropRange(b, bucket, end)
			if p, isRow := keys.ParseRow(end); isRow && b.Count() > before && b.measure == nil {
				lost.raise(keys.ClassOf(p.Status), s.trimmedUntil(p, c.Accepted))
			}
			return err
		})
		if err == nil {
			err = s.noteDropped(b, a, lost, c.Accepted)
		}
		if err != nil {
			return fmt.Errorf("trim %s: %w", a, err)
		}
	}
	return nil
}

// eachFinished calls fn with the prefix of each range of an account's finished rows or bodies. An
// id follows the prefix. There is one range per status or class, and one more per day with late
// deliveries.
func (s *State) eachFinished(a account.ID, fn func(bucket []byte) error) error {
	var onTime, late [][]byte
	for _, st := range finalStatuses {
		onTime = append(onTime, append(keys.AppendAccount(nil, keys.SpaceRow, a), byte(st)))
		late = append(late, keys.LateRows(a, st))
	}
	for _, cl := range []keys.Class{keys.ClassDone, keys.ClassDead} {
		onTime = append(onTime, append(keys.AppendAccount(nil, keys.SpaceBody, a), byte(cl)))
		late = append(late, append(keys.AppendAccount(nil, keys.SpaceLateBody, a), byte(cl)))
	}
	for _, bucket := range onTime {
		if err := fn(bucket); err != nil {
			return err
		}
	}
	for _, prefix := range late {
		end := keys.Successor(prefix)
		for from := prefix; ; {
			key, err := s.db.FirstKey(from, end)
			if err != nil {
				return err
			}
			if key == nil {
				break
			}
			day := key[:len(prefix)+4]
			if err := fn(day); err != nil {
				return err
			}
			from = keys.Successor(day)
		}
	}
	return nil
}

// Finished describes the key ranges that held finished deliveries when it was created.
type Finished struct {
	Oldest, Newest int64 // acceptance times, Unix milliseconds

	db     *pebbledb.DB
	ranges []finishedRange
}

type finishedRange struct {
	bucket []byte // the common prefix of the keys; an id follows it
	first  []byte // the first key
}

// Finished locates the finished deliveries of all accounts, or returns nil if there are none. It
// costs a few seeks per account.
func (s *State) Finished() (*Finished, error) {
	return s.finished(s.dir.Accounts(), false)
}

// FinishedOf is like Finished for one account. It also includes its messages without pending
// deliveries.
func (s *State) FinishedOf(a account.ID) (*Finished, error) {
	return s.finished([]account.ID{a}, true)
}

// DiskBytesOf estimates the disk size of an account's deliveries, messages and records.
func (s *State) DiskBytesOf(a account.ID) (sum int64, err error) {
	for _, space := range sweptSpaces {
		n, err := s.diskBytesUnder(keys.AppendAccount(nil, space, a))
		if err != nil {
			return 0, fmt.Errorf("state: size of %s: %w", a, err)
		}
		sum += n
	}
	return sum, nil
}

func (s *State) finished(accounts []account.ID, withHistory bool) (*Finished, error) {
	f := &Finished{db: s.db, Oldest: math.MaxInt64, Newest: math.MinInt64}
	for _, a := range accounts {
		err := s.eachFinished(a, func(bucket []byte) error {
			first, last, err := s.db.FirstAndLastKey(bucket, keys.Successor(bucket))
			if err != nil || len(first) != len(bucket)+len(delivery.ID{}) || len(last) != len(first) {
				return err
			}
			f.ranges = append(f.ranges, finishedRange{bucket, first})
			f.Oldest = min(f.Oldest, delivery.ID(first[len(bucket):]).UnixMilli())
			f.Newest = max(f.Newest, delivery.ID(last[len(bucket):]).UnixMilli())
			return nil
		})
		if err == nil && withHistory {
			err = s.addHistory(f, a)
		}
		if err != nil {
			return nil, fmt.Errorf("state: finished deliveries of %s: %w", a, err)
		}
	}
	if len(f.ranges) == 0 {
		return nil, nil
	}
	return f, nil
}

// WithoutDeadLetters returns the other ranges of f, which keep its times, and whether it has both kinds.
func (f *Finished) WithoutDeadLetters() (others *Finished, hasBoth bool) {
	others = new(*f)
	others.ranges = slices.DeleteFunc(slices.Clone(f.ranges), func(r finishedRange) bool { return keys.IsOfDeadLetters(r.bucket) })
	return others, len(others.ranges) > 0 && len(others.ranges) < len(f.ranges)
}

// HasDeadLettersBefore reports whether f has a dead letter that was accepted before until, in Unix milliseconds.
func (f *Finished) HasDeadLettersBefore(until int64) bool {
	return slices.ContainsFunc(f.ranges, func(r finishedRange) bool {
		return keys.IsOfDeadLetters(r.bucket) && delivery.ID(r.first[len(r.bucket):]).UnixMilli() < until
	})
}

// DiskBytes estimates the disk size of the deliveries accepted before until, in Unix milliseconds.
func (f *Finished) DiskBytes(until int64) (sum int64, err error) {
	cut := delivery.FirstID(time.UnixMilli(until))
	for _, r := range f.ranges {
		upper := append(bytes.Clone(r.bucket), cut[:]...)
		if bytes.Compare(r.first, upper) >= 0 {
			continue
		}
		n, err := f.db.EstimateDiskUsage(r.first, upper)
		if err != nil {
			return 0, fmt.Errorf("state: size of finished deliveries: %w", err)
		}
		sum += int64(n)
	}
	return sum, nil
}

// NeedsRetain reports whether the command would drop anything, and estimates the disk size of that
// data. It lets the caller keep useless commands out of the log.
func (s *State) NeedsRetain(c command.Retain) (needed bool, diskBytes int64, err error) {
	return s.dryRun(func(b *writeBatch) error { return s.applyRetain(b, nil, c) })
}

// NeedsTrim is like NeedsRetain for a Trim command.
func (s *State) NeedsTrim(c command.Trim) (needed bool, diskBytes int64, err error) {
	return s.dryRun(func(b *writeBatch) error { return s.applyTrim(b, nil, c) })
}

// NeedsDropBodies is like NeedsRetain for a DropBodies command.
func (s *State) NeedsDropBodies(c command.DropBodies) (needed bool, diskBytes int64, err error) {
	return s.dryRun(func(b *writeBatch) error { return s.applyDropBodies(b, nil, c) })
}

func (s *State) dryRun(apply func(*writeBatch) error) (needed bool, diskBytes int64, err error) {
	b := writeBatch{Batch: s.db.NewBatch(), measure: &diskBytes}
	defer b.Close()
	if err := apply(&b); err != nil {
		return false, 0, err
	}
	return !b.Empty(), diskBytes, nil
}

package state

import (
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
)

// This file holds the methods that State delegates to its applier, reader, retention and verifier.

// Apply applies entries in order, by calling Stage and Write for each batch. If accepted is not
// nil, it is called between the two. After an error the state in memory disagrees with the log,
// and nothing more may be applied.
//
// Apply suits the large batches of a replay: it reads the rows of a batch's attempts in parallel.
func (s *State) Apply(entries []Entry, accepted func([]Entry)) error {
	for len(entries) > 0 {
		staged, err := s.Stage(entries)
		if err != nil {
			return err
		}
		if accepted != nil {
			accepted(staged.Entries)
		}
		s.applier.prefetchRows(staged.Entries)
		if err := staged.Write(); err != nil {
			return err
		}
		entries = entries[len(staged.Entries):]
	}
	return nil
}

// Stage is the first step of Apply. It takes the leading entries that can share a Pebble batch, at
// least one, and makes their accepted deliveries readable. entries must not be empty. The caller
// must call Write before it changes the state in any other way.
func (s *State) Stage(entries []Entry) (Staged, error) {
	return s.applier.stage(entries)
}

// Rebuild restores the in-memory deliveries from an entry that Pebble already holds. It must be
// called for every entry in [Low, Applied], in order, before the first Apply or Stage.
func (s *State) Rebuild(e Entry) error {
	return s.applier.rebuild(e)
}

// Settle writes all in-memory deliveries to the disk queue, so that no entry up to Applied is
// needed to rebuild them. Only the applier may call it.
func (s *State) Settle() error {
	return s.applier.settle()
}

// GiveUp makes the state usable after the last log entries up to Applied were lost. The in-memory
// deliveries that those entries accepted are lost too. If a delivery is both in memory and in
// Pebble, a lost entry recorded its attempt, so GiveUp removes it from memory. It then recounts the
// pending deliveries.
//
// Only the applier may call it, after the last Rebuild. Settle writes the result.
func (s *State) GiveUp() error {
	return s.applier.giveUp()
}

// Find finds a delivery of an account.
//
// It cannot miss a delivery that is moving. Find reads memory before Pebble, and the applier
// commits to Pebble before it removes from memory. A move within Pebble is one batch, so a snapshot
// sees either the old or the new row.
func (s *State) Find(a account.ID, id delivery.ID) (Stored, error) {
	return s.reader.find(a, id)
}

// Body returns the body of a delivery that Find returned. It returns [ErrNotFound] if the delivery
// has moved since, or if retention has dropped the body.
func (s *State) Body(f *Stored) ([]byte, error) { return bodyOf(s.db, f) }

// FindPending returns a pending delivery whose next attempt has number n, and its body. It returns
// [ErrNotFound] if the delivery has finished or that attempt is already recorded.
func (s *State) FindPending(a account.ID, id delivery.ID, n uint32) (Stored, []byte, error) {
	return s.reader.findPending(a, id, n)
}

// List reads a page of an account's deliveries, newest first. It starts after the given id, or at
// the newest delivery if after is zero. It examines a bounded number of rows, so a filtered page
// may be short although more follow.
func (s *State) List(a account.ID, f *delivery.Filter, after delivery.ID, limit int) (delivery.Page, error) {
	return s.reader.list(a, f, after, limit)
}

// Idempotent finds the delivery that was accepted with an idempotency hash within the window before
// now. It also reads the bucket after now, because a duplicate may have read the clock before the
// original did, and because the clock may be set back.
func (s *State) Idempotent(a account.ID, hash [16]byte, now time.Time, window time.Duration) (delivery.ID, bool, error) {
	return s.reader.idempotent(a, hash, now.Add(-window).UnixMilli(), now.UnixMilli())
}

// IdempotentBetween is like Idempotent for the window from since to until, in Unix milliseconds.
func (s *State) IdempotentBetween(a account.ID, hash [16]byte, since, until int64) (delivery.ID, bool, error) {
	return s.reader.idempotent(a, hash, since, until)
}

// Lanes calls fn with every lane that has a disk queue, and its first position, in order and on the
// caller's goroutine. It costs one seek per lane.
func (s *State) Lanes(fn func(l Lane, first Position)) error {
	return s.reader.lanes(fn)
}

// QueuedTo reads up to limit attempts from a lane's disk queue, starting at from. If url is not 0,
// it returns only attempts with that URL hash, and the page may be short. more reports whether
// further attempts may follow, starting at next.
func (s *State) QueuedTo(l Lane, url uint64, from Position, limit int) (page []Queued, next Position, more bool, err error) {
	return s.reader.queuedTo(l, url, from, limit)
}

// NewestQueuedTo is like QueuedTo, but reads backwards from before down to from, and returns only
// first attempts. If more is true, further attempts may lie before next.
func (s *State) NewestQueuedTo(l Lane, url uint64, from, before Position, limit int) (page []Queued, next Position, more bool, err error) {
	return s.reader.newestQueuedTo(l, url, from, before, limit)
}

// EachYoung calls fn with every in-memory delivery in log order. Only the applier may call it.
func (s *State) EachYoung(fn func(y *Young)) { s.young.each(fn) }

// WaitsForOrder reports whether the delivery f is waiting for another with the same ordering key.
func (s *State) WaitsForOrder(a account.ID, f *Stored, orderingKey string) (bool, error) {
	return s.reader.waitsForOrder(a, f, orderingKey)
}

// Abandoned finds ordering keys that are blocked by a dead letter that no longer exists. It returns
// a command to release each, in which the caller must set At. It examines up to limit blocked keys
// after the given one, or from the start if after is zero. next is the cursor for the following
// call, and zero at the end.
func (s *State) Abandoned(after Order, limit int) (gone []command.ReleaseOrder, next Order, err error) {
	return s.reader.abandoned(after, limit)
}

// ProbeControl reads the rows and bodies that a replay or a cancellation moves.
func (s *State) ProbeControl(c *command.Control) error {
	return s.reader.probeControl(c)
}

// ProbeOrder reads the next waiting delivery of a record's ordering key.
func (s *State) ProbeOrder(rec *delivery.Record) error {
	return s.reader.probeOrder(rec)
}

// ProbeSweep reads the rows that a sweep of up to limit deliveries counts.
func (s *State) ProbeSweep(a account.ID, limit int) error {
	return s.reader.probeSweep(a, limit)
}

// Finished locates the finished deliveries of all accounts, or returns nil if there are none. It
// costs a few seeks per account.
func (s *State) Finished() (*Finished, error) {
	return s.retention.finished(false)
}

// NeedsRetain reports whether the command would drop anything, and estimates the disk size of that
// data. It lets the caller keep useless commands out of the log.
func (s *State) NeedsRetain(c command.Retain) (needed bool, diskBytes int64, err error) {
	return s.retention.dryRun(func(b *writeBatch) error { return s.retention.applyRetain(b, c) })
}

// NeedsTrim is like NeedsRetain for a Trim command.
func (s *State) NeedsTrim(c command.Trim) (needed bool, diskBytes int64, err error) {
	return s.retention.dryRun(func(b *writeBatch) error { return s.retention.applyTrim(b, c) })
}

// NeedsDropBodies is like NeedsRetain for a DropBodies command.
func (s *State) NeedsDropBodies(c command.DropBodies) (needed bool, diskBytes int64, err error) {
	return s.retention.dryRun(func(b *writeBatch) error { return s.retention.applyDropBodies(b, c) })
}

// Verify reads the whole state and checks its consistency. Every row must decode and match its key,
// and every body must match its checksum. The disk queue must hold exactly the next attempt of each
// pending delivery that is not waiting in an order, and the backlog rows must agree with it. The
// remaining data of deleted accounts is only counted.
//
// Inconsistencies are listed in the report. An error means that a read failed.
func (s *State) Verify() (Report, error) {
	v := verifier{core: s.core, reader: &s.reader, ordered: &s.applier.ordered}
	return v.verify()
}

// VerifyFiles checks the checksum of every block, and returns an error for each file that fails.
// It covers blocks that [State.Verify] does not read, such as filters and idempotency keys.
// The state must be opened with ReadOnly or NoCompactions.
func (s *State) VerifyFiles() []error { return s.db.VerifyFiles() }

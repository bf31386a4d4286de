package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// changeRecords applies a Records command. It reads nothing from Pebble, so it can share a batch.
func (ap *applier) changeRecords(b *writeBatch, e *Entry, c command.Records) error {
	if e.Ignored = !ap.ownsRecords(c.Account); e.Ignored {
		return nil
	}
	e.Records = &c
	ap.recordsUsed.Store(true)
	return writeRecords(b.Batch, &c)
}

// writeAttached writes the records that are attached to an applied command. No cache holds them.
func (ap *applier) writeAttached(b *writeBatch, e *Entry) error {
	attached, err := command.ReadAttached(e.Command)
	for i := 0; i < len(attached) && err == nil && !e.Ignored; i++ {
		if ap.ownsRecords(attached[i].Account) {
			err = writeRecords(b.Batch, &attached[i])
		}
	}
	return err
}

func writeRecords(w *pebble.Batch, c *command.Records) (err error) {
	for _, change := range c.Changes {
		key := keys.Record(c.Account, change.Key)
		switch change.Op {
		case command.PutRecord:
			err = w.Set(key, change.Value, pebble.NoSync)
		case command.DeleteRecord:
			err = w.Delete(key, pebble.NoSync)
		case command.DeleteRecords:
			err = w.DeleteRange(key, keys.Record(c.Account, change.Value), pebble.NoSync)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ownsRecords reports whether an account can have records.
func (s *State) ownsRecords(a account.ID) bool { return a == command.ServerAccount || s.dir.Has(a) }

// loadRecordsUsed notes whether any record exists. A damaged one does not prevent the start.
func (s *State) loadRecordsUsed() error {
	_, found, err := Records{s}.NextOwner(0)
	s.recordsUsed.Store(found)
	if _, damaged := DamagedFile(err); damaged {
		return nil
	}
	return err
}

// Records reads the values that [command.Records] has written. A deleted account has none.
type Records struct{ state *State }

// Records returns a reader of records, for any goroutine.
func (s *State) Records() Records { return Records{s} }

// Used reports whether a record has existed since the state was opened. It does not read Pebble.
func (r Records) Used() bool { return r.state.recordsUsed.Load() }

// Get returns a copy of a record's value, or nil.
func (r Records) Get(a account.ID, key []byte) ([]byte, error) {
	if !r.state.ownsRecords(a) {
		return nil, nil
	}
	value, err := r.state.db.GetCopy(keys.Record(a, key))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	return value, err
}

// Scan calls fn with the records in [lower, upper) until it returns false or an error. fn may keep
// the value, but not the key.
func (r Records) Scan(a account.ID, lower, upper []byte, descending bool, fn func(key, value []byte) (more bool, err error)) error {
	return r.Visit(a, lower, upper, descending, func(key, value []byte) (bool, error) { return fn(key, bytes.Clone(value)) })
}

// Visit is like Scan, but fn may not keep the value either.
func (r Records) Visit(a account.ID, lower, upper []byte, descending bool, fn func(key, value []byte) (more bool, err error)) error {
	if !r.state.ownsRecords(a) {
		return nil
	}
	it, err := r.state.db.NewSpaceIter(keys.Record(a, lower), keys.Record(a, upper))
	if err != nil {
		return err
	}
	first, next := it.First, it.Next
	if descending {
		first, next = it.Last, it.Prev
	}
	for more := first(); more; more = more && err == nil && next() {
		var value []byte
		if value, err = it.ValueAndErr(); err == nil {
			more, err = fn(it.Key()[keys.RecordPrefixBytes:], value)
		}
	}
	return errors.Join(err, it.Close())
}

// NextOwner returns the first account above after that has records, even if it is being swept.
func (r Records) NextOwner(after account.ID) (a account.ID, found bool, err error) {
	if after == command.ServerAccount {
		return 0, false, nil
	}
	key, err := r.state.db.FirstKey(keys.Record(after+1, nil), []byte{keys.SpaceRecord + 1})
	if len(key) < keys.RecordPrefixBytes {
		return 0, false, err
	}
	return account.ID(binary.BigEndian.Uint64(key[1:])), true, err
}

// verifyRecords checks that each record has an owner, decodes, and agrees with its indexes.
func (v *verifier) verifyRecords() error {
	server := keys.Record(command.ServerAccount, nil)
	return v.db.Scan([]byte{keys.SpaceRecord}, []byte{keys.SpaceRecord + 1}, func(key, value []byte) (err error) {
		if !bytes.HasPrefix(key, server) && !v.owned(key) {
			return nil
		}
		a := account.ID(binary.BigEndian.Uint64(key[1:]))
		finding := record.Check(key[keys.RecordPrefixBytes:], value, Records{v.State}.getter(a, &err))
		if finding != nil && err == nil {
			v.report.addFinding("record %x: %v", key, finding)
		}
		return err
	})
}

// getter returns Get for one account. It adds errors to *failure.
func (r Records) getter(a account.ID, failure *error) record.Getter {
	return func(key []byte) []byte {
		value, err := r.Get(a, key)
		*failure = errors.Join(*failure, err)
		return value
	}
}

// RepairRecords makes the records consistent after log entries were lost. It drops those whose
// application or data key was lost, and rebuilds the indexes. It bypasses the log, so only offline
// tools may call it.
func (s *State) RepairRecords() error {
	pass := func(a account.ID, step func(r *record.Repairer, key, value []byte)) error {
		return s.Records().Scan(a, []byte{0}, []byte{0xff}, false, func(key, value []byte) (more bool, err error) {
			r := record.Repairer{
				Changes: command.Records{Account: a}, Get: s.Records().getter(a, &err), HasDataKey: s.dir.DataKey(a) != nil,
			}
			step(&r, key, value)
			if err != nil {
				return false, err
			}
			return true, s.db.Update(func(b *pebble.Batch) error { return writeRecords(b, &r.Changes) })
		})
	}
	for _, a := range append(s.dir.Accounts(), command.ServerAccount) {
		err := pass(a, (*record.Repairer).Prune)
		if err == nil {
			err = pass(a, (*record.Repairer).Reindex)
		}
		if err != nil {
			return fmt.Errorf("state: repair the records of %s: %w", a, err)
		}
	}
	return nil
}

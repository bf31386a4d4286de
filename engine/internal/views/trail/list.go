package trail

import (
	"bytes"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
)

// MaxExamined is how many entries one page reads at most, whether or not they match.
const MaxExamined = 2000

// List returns up to limit entries that precede the id before and match f, newest first. A zero
// before begins with the newest. next is before for the next page, or zero after the last. A short
// or empty page need not be the last.
func (s *Service) List(f audit.Filter, before audit.ID, limit int) (entries []audit.Entry, next audit.ID, err error) {
	owner, prefix := account.ID(f.Account), record.AuditEntry
	if owner == 0 {
		owner, prefix = command.ServerAccount, record.AuditIndex
	}
	_, upper := prefix.Range()
	if !f.Until.IsZero() {
		upper = prefix.AuditKey(firstID(f.Until))
	}
	if key := prefix.AuditKey(before); before != (audit.ID{}) && bytes.Compare(key, upper) < 0 {
		upper = key
	}
	lower := prefix.AuditKey(firstID(f.Since))
	if bytes.Compare(lower, upper) >= 0 {
		return nil, next, nil
	}
	var last audit.ID
	examined := 0
	err = s.core.Read(func(st *state.State) error {
		return st.Records().Scan(owner, lower, upper, true, func(key, value []byte) (bool, error) {
			if len(entries) >= limit || examined == MaxExamined {
				next = last
				return false, nil
			}
			examined++
			copy(last[:], key[1:])
			e, found, err := resolve(st.Records(), key, value)
			if found && f.Select(&e) {
				entries = append(entries, e)
			}
			return true, err
		})
	})
	return entries, next, err
}

// firstID returns the smallest id whose time is t or later.
func firstID(t time.Time) audit.ID {
	return audit.ID(delivery.FirstID(t.Add(time.Millisecond - 1)))
}

// resolve returns the entry that a record is or names.
func resolve(records state.Records, key, value []byte) (e audit.Entry, found bool, err error) {
	if record.Prefix(key[0]) == record.AuditEntry {
		e, err = record.DecodeAuditEntry(value)
		return e, err == nil, err
	}
	place, err := record.DecodeAuditPlace(key, value)
	if err != nil {
		return e, false, err
	}
	return read(records, place.Owner, place.ID)
}

// read returns an entry, unless it has expired or its account is deleted.
func read(records state.Records, owner account.ID, id audit.ID) (e audit.Entry, found bool, err error) {
	value, err := records.Get(owner, record.AuditEntry.AuditKey(id))
	if value == nil {
		return e, false, err
	}
	e, err = record.DecodeAuditEntry(value)
	return e, err == nil, err
}

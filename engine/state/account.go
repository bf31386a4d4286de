package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

func (ap *applier) putAccount(b *writeBatch, a account.Account) error {
	ap.dir.putAccount(a)
	return b.Set(keys.AppendAccount(nil, keys.SpaceAccount, a.ID), a.Append(nil), nil)
}

func (ap *applier) createAccount(b *writeBatch, _ *Entry, a account.Account, k account.Key) error {
	if err := ap.putAccount(b, a); err != nil {
		return err
	}
	return ap.putKey(b, k)
}

// changeAccount replaces an account's row. It ignores a deleted account.
func (ap *applier) changeAccount(b *writeBatch, e *Entry, a account.Account) error {
	if e.Ignored = !ap.dir.Has(a.ID); e.Ignored {
		return nil
	}
	e.Changed = a.ID
	return ap.putAccount(b, a)
}

func (ap *applier) putKey(b *writeBatch, k account.Key) error {
	ap.dir.putKey(k)
	return b.Set(keys.AppendAPIKey(nil, k.Account, k.ID), k.Append(nil), nil)
}

func (ap *applier) createKey(b *writeBatch, e *Entry, k account.Key) error {
	if e.Ignored = !ap.dir.Has(k.Account); e.Ignored {
		return nil
	}
	return ap.putKey(b, k)
}

func (ap *applier) revokeKey(b *writeBatch, _ *Entry, a account.ID, k account.KeyID) error {
	ap.dir.deleteKey(a, k)
	return b.Delete(keys.AppendAPIKey(nil, a, k), nil)
}

func (ap *applier) putDomain(b *writeBatch, e *Entry, d account.Domain) error {
	if e.Ignored = !ap.dir.Has(d.Account); e.Ignored {
		return nil
	}
	ap.dir.putDomain(d)
	return b.Set(keys.AppendDomain(nil, d.Account, d.Name), d.Append(nil), nil)
}

func (ap *applier) deleteDomain(b *writeBatch, _ *Entry, a account.ID, name string) error {
	ap.dir.deleteDomain(a, name)
	return b.Delete(keys.AppendDomain(nil, a, name), nil)
}

func (ap *applier) putDataKey(b *writeBatch, e *Entry, a account.ID, wrapped []byte) error {
	ap.dir.putDataKey(a, wrapped)
	e.Changed = a
	return b.Set(keys.AppendAccount(nil, keys.SpaceDataKey, a), wrapped, nil)
}

// touchKeys records when keys were last used. It skips revoked keys and never moves a time back.
func (ap *applier) touchKeys(b *writeBatch, _ *Entry, uses []command.KeyUse) error {
	for _, u := range uses {
		k, ok := ap.dir.Key(u.Account, u.Key)
		at := time.UnixMilli(u.At).UTC()
		if !ok || !at.After(k.LastUsed) {
			continue
		}
		k.LastUsed = at
		if err := ap.putKey(b, k); err != nil {
			return err
		}
	}
	return nil
}

// deleteAccount starts the deletion of an account; see the package comment. It stores the account's
// in-memory deliveries instead of dropping them: their number differs between nodes, and a sweep
// must find the same rows on every node.
func (ap *applier) deleteAccount(b *writeBatch, e *Entry, a account.ID, at int64) error {
	if e.Ignored = !ap.dir.Has(a); e.Ignored {
		return nil
	}
	e.Changed = a
	ap.dir.deleteAccount(a)
	for _, y := range ap.inMemory.ofAccount(a) {
		if err := ap.store(b, y); err != nil {
			return err
		}
	}
	ap.jobs.drop(a)
	for _, space := range [...]byte{keys.SpaceKey, keys.SpaceDomain, keys.SpaceJob, keys.SpaceSetting} {
		lower := keys.AppendAccount(nil, space, a)
		if err := ap.dropRange(b, lower, keys.Successor(lower)); err != nil {
			return err
		}
	}
	if err := b.Delete(keys.AppendAccount(nil, keys.SpaceAccount, a), nil); err != nil {
		return err
	}
	return b.Set(keys.AppendAccount(nil, keys.SpaceTombstone, a), binary.AppendVarint(nil, at), nil)
}

// sweepAccount drops up to limit pending deliveries of a deleted account. Once none are left, it
// drops all the account's other data, including bodies and queue positions. Pending rows are
// counted one by one to keep State.Pending exact.
func (ap *applier) sweepAccount(b *writeBatch, e *Entry, a account.ID, limit int) error {
	if e.Ignored = !ap.dir.IsDeleted(a); e.Ignored {
		return nil
	}
	for _, st := range pendingStatuses {
		n, err := ap.dropFirst(b, append(keys.AppendAccount(nil, keys.SpaceRow, a), byte(st)), limit)
		if err != nil {
			return fmt.Errorf("sweep of %s: %w", a, err)
		}
		b.pending -= int64(n)
		if limit -= n; limit == 0 {
			return nil
		}
	}
	for _, space := range sweptSpaces {
		lower := keys.AppendAccount(nil, space, a)
		if err := ap.dropRange(b, lower, keys.Successor(lower)); err != nil {
			return fmt.Errorf("sweep of %s: %w", a, err)
		}
	}
	if err := ap.sweepKeyIndex(b, a); err != nil {
		return fmt.Errorf("sweep of %s: %w", a, err)
	}
	e.Changed = a
	ap.dir.forget(a)
	ap.backlogs.forget(a)
	if err := b.Delete(keys.AppendAccount(nil, keys.SpaceDataKey, a), nil); err != nil {
		return err
	}
	return b.Delete(keys.AppendAccount(nil, keys.SpaceTombstone, a), nil)
}

// sweptSpaces are the per-account key spaces that deleteAccount leaves to the sweep.
var sweptSpaces = append([]byte{
	keys.SpaceRow, keys.SpaceLateRow, keys.SpaceBody, keys.SpaceLateBody, keys.SpaceQueue,
	keys.SpaceBacklog, keys.SpaceOrder, keys.SpaceTurn, keys.SpaceHeld, keys.SpaceNamedQueue, keys.SpaceRecord,
	keys.SpaceOwnKey, keys.SpaceKeyPeriods, keys.SpaceLoss, keys.SpaceSlow,
}, keys.HistorySpaces...)

// dropFirst drops up to limit keys with a prefix by one range tombstone, and returns their number.
func (ap *applier) dropFirst(b *writeBatch, prefix []byte, limit int) (n int, err error) {
	it, err := ap.db.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: keys.Successor(prefix)})
	if err != nil {
		return 0, err
	}
	upper := keys.Successor(prefix)
	for ok := it.First(); ok; ok = it.Next() {
		if n == limit {
			upper = append([]byte(nil), it.Key()...)
			break
		}
		n++
	}
	if err := errors.Join(it.Error(), it.Close()); err != nil || n == 0 {
		return 0, err
	}
	return n, b.DeleteRange(prefix, upper, nil)
}

func (s *State) loadTombstones() error {
	return s.db.Scan([]byte{keys.SpaceTombstone}, []byte{keys.SpaceTombstone + 1}, func(key, _ []byte) error {
		if len(key) != 9 {
			return fmt.Errorf("state: key %x: malformed", key)
		}
		s.dir.deleteAccount(account.ID(binary.BigEndian.Uint64(key[1:])))
		return nil
	})
}

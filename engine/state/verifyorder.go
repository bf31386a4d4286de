package state

import (
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// verifyOrdered checks that an ordered delivery's position in its order matches its status. next is
// the due time according to its row.
func (v *verifier) verifyOrdered(f *Stored, rec *delivery.Record, next int64) error {
	k := orderOf(f.place.Account, rec)
	h, hasHead, err := readOrderHead(v.db, k)
	if err != nil {
		v.report.addFinding("%v", err)
		return nil
	}
	isHead := hasHead && h.number == f.Row.OrderNumber
	switch {
	case f.Status.Dead() && !rec.SkipFailed && !(isHead && h.held && h.place(k.Account) == f.place):
		v.report.addFinding("%s is a dead letter but does not block its ordering key", rec.ID)
		return nil
	case f.Status.Final():
		return nil
	case !hasHead || isHead && h.held:
		v.report.addFinding("pending delivery %s is missing from its ordering key", rec.ID)
		return nil
	}
	lane := Lane{k.Account, rec.Destination()}
	attempt := uint32(f.Row.Count) + 1
	if isHead {
		key := appendQueue(nil, lane, Position{h.queuedAt(&f.Row, next), rec.ID, attempt})
		if ok, err := v.db.Has(key); err != nil || ok {
			return err
		}
		v.report.addFinding("attempt %d of %s is not queued, although it is the head of its ordering key", attempt, rec.ID)
		return nil
	}
	want := turn{f.Row.OrderNumber, rec.ID, lane.Destination, next, attempt}
	value, err := pebbledb.GetFrom(v.db, appendTurn(nil, k, f.Row.OrderNumber))
	if errors.Is(err, pebble.ErrNotFound) || f.Row.OrderNumber < h.low {
		v.report.addFinding("pending delivery %s is missing from the waiting list of its ordering key", rec.ID)
		return nil
	}
	if err != nil {
		return err
	}
	if t, err := decodeTurn(want.number, value); err != nil || t != want {
		v.report.addFinding("%s has the waiting entry %+value, want %+value: %v", rec.ID, t, want, err)
	}
	return nil
}

// verifyOrders counts heads and turns. It checks that every turn has a head, and that each refers
// to a delivery. verifyOrdered checks the opposite direction.
func (v *verifier) verifyOrders() error {
	err := errors.Join(
		v.db.Scan([]byte{keys.SpaceOrder}, []byte{keys.SpaceOrder + 1}, v.verifyHead),
		v.db.Scan([]byte{keys.SpaceTurn}, []byte{keys.SpaceTurn + 1}, v.verifyTurn),
	)
	held := int64(0)
	err = errors.Join(err, v.db.Scan([]byte{keys.SpaceHeld}, []byte{keys.SpaceHeld + 1}, func(key, _ []byte) error {
		if v.owned(key) {
			held++
		}
		return nil
	}))
	if held != v.report.Held {
		v.report.addFinding("%d ordering keys are listed as held, but %d are held", held, v.report.Held)
	}
	return err
}

func (v *verifier) verifyHead(key, value []byte) error {
	if !v.owned(key) {
		return nil
	}
	k, err := parseOrder(key)
	if err != nil {
		v.report.addFinding("%v", err)
		return nil
	}
	h, err := decodeOrderHead(value)
	switch {
	case err != nil:
		v.report.addFinding("ordering key %x: %v", key, err)
	case h.number > v.applier.ordered:
		v.report.addFinding("ordering key %x: number %d exceeds the last assigned number %d", key, h.number, v.applier.ordered)
	case h.held:
		v.report.Held++
		ok, err := v.db.Has(appendOrder(nil, keys.SpaceHeld, k))
		if err == nil && !ok {
			v.report.addFinding("ordering key %x is held and not listed as such", key)
		}
		return err
	default:
		return v.verifyPending(key, k, h.id, h.number)
	}
	return nil
}

func (v *verifier) verifyTurn(key, value []byte) error {
	if !v.owned(key) {
		return nil
	}
	v.report.Waiting++
	if len(key) != keys.OrderBytes+8 {
		v.report.addFinding("key %x: malformed", key)
		return nil
	}
	k, err := parseOrder(key[:keys.OrderBytes])
	if err != nil {
		return err
	}
	number := binary.BigEndian.Uint64(key[keys.OrderBytes:])
	t, err := decodeTurn(number, value)
	if err != nil {
		v.report.addFinding("waiting entry %x: %v", key, err)
		return nil
	}
	_, hasHead, err := readOrderHead(v.db, k)
	if err == nil && !hasHead {
		v.report.addFinding("waiting entry %x: its ordering key has no head", key)
	}
	if err != nil {
		v.report.addFinding("waiting entry %x: %v", key, err)
		return nil
	}
	return v.verifyPending(key, k, t.id, number)
}

// verifyPending checks that a head or turn refers to a pending delivery.
func (v *verifier) verifyPending(key []byte, k Order, id delivery.ID, number uint64) error {
	for _, st := range pendingStatuses {
		f, err := findAt(v.db, keys.Place{Account: k.Account, Status: st, ID: id})
		if err == nil && f.Row.OrderNumber == number {
			return nil
		}
		if err != nil && !errors.Is(err, pebble.ErrNotFound) {
			return err
		}
	}
	v.report.addFinding("key %x refers to %s, which is not pending", key, id)
	return nil
}

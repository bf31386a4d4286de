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
func (s *State) verifyOrdered(r *Report, f *Stored, rec *delivery.Record, next int64) error {
	k := orderOf(f.place.Account, rec)
	h, hasHead, err := readOrderHead(s.db, k)
	if err != nil {
		r.addFinding("%v", err)
		return nil
	}
	isHead := hasHead && h.number == f.Row.OrderNumber
	switch {
	case f.Status.Dead() && !rec.SkipFailed && !(isHead && h.held && h.place(k.Account) == f.place):
		r.addFinding("%s is a dead letter but does not block its ordering key", rec.ID)
		return nil
	case f.Status.Final():
		return nil
	case !hasHead || isHead && h.held:
		r.addFinding("pending delivery %s is missing from its ordering key", rec.ID)
		return nil
	}
	lane := Lane{k.Account, rec.Destination()}
	attempt := uint32(f.Row.Count) + 1
	if isHead {
		key := appendQueue(nil, lane, Position{h.queuedAt(&f.Row, next), rec.ID, attempt})
		if ok, err := s.db.Has(key); err != nil || ok {
			return err
		}
		r.addFinding("attempt %d of %s is not queued, although it is the head of its ordering key", attempt, rec.ID)
		return nil
	}
	want := turn{f.Row.OrderNumber, rec.ID, lane.Destination, next, attempt}
	v, err := pebbledb.GetFrom(s.db, appendTurn(nil, k, f.Row.OrderNumber))
	if errors.Is(err, pebble.ErrNotFound) || f.Row.OrderNumber < h.low {
		r.addFinding("pending delivery %s is missing from the waiting list of its ordering key", rec.ID)
		return nil
	}
	if err != nil {
		return err
	}
	if t, err := decodeTurn(want.number, v); err != nil || t != want {
		r.addFinding("%s has the waiting entry %+v, want %+v: %v", rec.ID, t, want, err)
	}
	return nil
}

// verifyOrders counts heads and turns. It checks that every turn has a head, and that each refers
// to a delivery. verifyOrdered checks the opposite direction.
func (s *State) verifyOrders(r *Report) error {
	err := errors.Join(
		s.db.Scan([]byte{keys.SpaceOrder}, []byte{keys.SpaceOrder + 1}, func(key, value []byte) error {
			return s.verifyHead(r, key, value)
		}),
		s.db.Scan([]byte{keys.SpaceTurn}, []byte{keys.SpaceTurn + 1}, func(key, _ []byte) error {
			return s.verifyTurn(r, key)
		}),
	)
	held := int64(0)
	err = errors.Join(err, s.db.Scan([]byte{keys.SpaceHeld}, []byte{keys.SpaceHeld + 1}, func(key, _ []byte) error {
		if s.owned(r, key) {
			held++
		}
		return nil
	}))
	if held != r.Held {
		r.addFinding("%d ordering keys are listed as held, but %d are held", held, r.Held)
	}
	return err
}

func (s *State) verifyHead(r *Report, key, value []byte) error {
	if !s.owned(r, key) {
		return nil
	}
	k, err := parseOrder(key)
	if err != nil {
		r.addFinding("%v", err)
		return nil
	}
	h, err := decodeOrderHead(value)
	switch {
	case err != nil:
		r.addFinding("ordering key %x: %v", key, err)
	case h.number > s.ordered:
		r.addFinding("ordering key %x: number %d exceeds the last assigned number %d", key, h.number, s.ordered)
	case h.held:
		r.Held++
		ok, err := s.db.Has(appendOrder(nil, keys.SpaceHeld, k))
		if err == nil && !ok {
			r.addFinding("ordering key %x is held and not listed as such", key)
		}
		return err
	default:
		return s.verifyPending(r, key, k, h.id, h.number)
	}
	return nil
}

func (s *State) verifyTurn(r *Report, key []byte) error {
	if !s.owned(r, key) {
		return nil
	}
	r.Waiting++
	if len(key) != keys.OrderBytes+8 {
		r.addFinding("key %x: malformed", key)
		return nil
	}
	k, err := parseOrder(key[:keys.OrderBytes])
	if err != nil {
		return err
	}
	number := binary.BigEndian.Uint64(key[keys.OrderBytes:])
	v, err := pebbledb.GetFrom(s.db, key)
	if err != nil {
		return err
	}
	t, err := decodeTurn(number, v)
	if err != nil {
		r.addFinding("waiting entry %x: %v", key, err)
		return nil
	}
	_, hasHead, err := readOrderHead(s.db, k)
	if err == nil && !hasHead {
		r.addFinding("waiting entry %x: its ordering key has no head", key)
	}
	if err != nil {
		r.addFinding("waiting entry %x: %v", key, err)
		return nil
	}
	return s.verifyPending(r, key, k, t.id, number)
}

// verifyPending checks that a head or turn refers to a pending delivery.
func (s *State) verifyPending(r *Report, key []byte, k Order, id delivery.ID, number uint64) error {
	for _, st := range [...]delivery.Status{delivery.Queued, delivery.Retrying} {
		f, err := findAt(s.db, keys.Place{Account: k.Account, Status: st, ID: id})
		if err == nil && f.Row.OrderNumber == number {
			return nil
		}
		if err != nil && !errors.Is(err, pebble.ErrNotFound) {
			return err
		}
	}
	r.addFinding("key %x refers to %s, which is not pending", key, id)
	return nil
}

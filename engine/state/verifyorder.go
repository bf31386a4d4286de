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
	row, exists, err := readOrderRow(v.db, k)
	if err != nil {
		v.report.addFinding("%v", err)
		return nil
	}
	h := row.head(f.Row.OrderNumber)
	mustBlock := f.Status.Dead() && !rec.SkipFailed && !k.isQueue() && !rec.OfMessage() && !f.Row.WasDelivered()
	switch {
	case mustBlock && (h == nil || !h.held || h.place(k.Account) != f.place):
		v.report.addFinding("%s is a dead letter but does not block its ordering key", rec.ID)
		return nil
	case f.Status.Final():
		return nil
	case !exists || h != nil && h.held:
		v.report.addFinding("pending delivery %s is missing from %s", rec.ID, k.describe())
		return nil
	}
	lane := Lane{k.Account, rec.Destination()}
	attempt := uint32(f.Row.Count) + 1
	if h != nil {
		queued, err := v.db.Has(appendQueue(nil, lane, Position{h.queuedAt(&f.Row, next), rec.ID, attempt}))
		if err == nil && queued == row.queue.Paused {
			v.report.addFinding("attempt %d of %s, a head of %s: queued is %t, and so is paused", attempt, rec.ID, k.describe(), queued)
		}
		return err
	}
	want := turn{f.Row.OrderNumber, rec.ID, lane.Destination, next, attempt}
	value, err := pebbledb.GetFrom(v.db, appendTurn(nil, k, f.Row.OrderNumber))
	if errors.Is(err, pebble.ErrNotFound) || f.Row.OrderNumber < row.low {
		v.report.addFinding("pending delivery %s is missing from the waiting list of %s", rec.ID, k.describe())
		return nil
	}
	if err != nil {
		return err
	}
	if t, err := decodeTurn(want.number, value); err != nil || t != want {
		v.report.addFinding("%s has the waiting entry %+v, want %+v: %v", rec.ID, t, want, err)
	}
	return nil
}

// verifyOrders counts heads and turns. It checks that every turn has an order, and that each refers
// to a delivery. verifyOrdered checks the opposite direction.
func (v *verifier) verifyOrders() error {
	v.turnsDue = make(map[OrderID]int64)
	v.queueNames = make(map[OrderID]string)
	v.laneTurns = make(map[Lane]int64)
	err := errors.Join(
		v.db.Scan([]byte{keys.SpaceNamedQueue}, []byte{keys.SpaceNamedQueue + 1}, v.verifyQueue),
		v.db.Scan([]byte{keys.SpaceOrder}, []byte{keys.SpaceOrder + 1}, v.verifyHead),
		v.db.Scan([]byte{keys.SpaceTurn}, []byte{keys.SpaceTurn + 1}, v.verifyTurn),
	)
	for k, n := range v.turnsDue {
		if n != 0 {
			v.report.addFinding("the lag of %s differs from its deliveries by %d", k.describe(), n)
		}
	}
	v.verifyTurnCounts()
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

// verifyTurnCounts compares the turns of each lane with their counts in memory.
func (v *verifier) verifyTurnCounts() {
	v.backlogs.mu.RLock()
	defer v.backlogs.mu.RUnlock()
	for l, n := range v.backlogs.turns {
		addTo(v.laneTurns, l, -n)
	}
	for l, n := range v.laneTurns {
		if v.backlogs.turnsCounted && v.dir.Has(l.Account) {
			v.report.addFinding("the count behind ordering keys and queues at destination %x of %s is off by %d", l.Destination, l.Account, -n)
		}
	}
}

func (v *verifier) verifyQueue(key, value []byte) error {
	if !v.owned(key) {
		return nil
	}
	k, row, err := parseQueueRow(key, value)
	if err != nil {
		v.report.addFinding("%v", err)
		return nil
	}
	v.queueNames[OrderID{Account: k.Account, Hash: k.Hash}], v.turnsDue[k] = k.name, row.turns()
	if row.hasRoom() && row.turns() > 0 {
		v.report.addFinding("%s has room, but %d deliveries wait", k.describe(), row.turns())
	}
	if row.queue.Paused {
		v.report.Waiting += int64(len(row.heads))
	}
	for _, h := range row.heads {
		err = errors.Join(err, v.verifyPending(key, k, h.id, h.number))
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
	row, err := decodeOrderRow(k, value)
	if err != nil {
		v.report.addFinding("%v", err)
		return nil
	}
	switch h := &row.heads[0]; {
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
	k.name = v.queueNames[k]
	v.laneTurns[Lane{k.Account, t.destination}]++
	if k.isQueue() {
		v.turnsDue[k]--
		return v.verifyPending(key, k, t.id, number)
	}
	_, exists, err := readOrderRow(v.db, k)
	if err == nil && !exists {
		v.report.addFinding("waiting entry %x: it has no queue, and no ordering key with a head", key)
	}
	if err != nil {
		v.report.addFinding("waiting entry %x: %v", key, err)
		return nil
	}
	return v.verifyPending(key, k, t.id, number)
}

// verifyPending checks that a head or turn refers to a pending delivery.
func (v *verifier) verifyPending(key []byte, k OrderID, id delivery.ID, number uint64) error {
	f, err := findUnfinished(v.db, k.Account, id)
	if errors.Is(err, pebble.ErrNotFound) || err == nil && f.Row.OrderNumber != number {
		v.report.addFinding("key %x refers to %s, which is not pending", key, id)
		return nil
	}
	return err
}

package state

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// Blockers returns the dead letters that block an account's ordering keys, in pages like Abandoned.
// With skipIdle it leaves out the keys behind which no delivery waits, and reads few of those.
func (s *State) Blockers(a account.ID, after OrderID, limit int, skipIdle bool) (dead []delivery.Delivery, next OrderID, err error) {
	prefix := keys.AppendAccount(nil, keys.SpaceHeld, a)
	lower := prefix
	if after != (OrderID{}) {
		lower = append(appendOrder(nil, keys.SpaceHeld, after), 0)
	}
	it, err := s.db.NewSpaceIter(lower, keys.Successor(prefix))
	if err != nil {
		return nil, next, fmt.Errorf("state: held ordering keys: %w", err)
	}
	for ok := it.First(); ok && err == nil && limit > 0; {
		var k OrderID
		k, err = parseOrder(it.Key())
		wanted := k
		if err == nil && skipIdle {
			wanted, err = s.nextAwaited(k)
		}
		if err != nil || wanted == (OrderID{}) {
			break
		}
		if wanted == k {
			dead, err = s.appendBlocker(dead, k)
			ok = it.Next()
		} else {
			ok = it.SeekGE(appendOrder(nil, keys.SpaceHeld, wanted))
		}
		limit--
		if limit == 0 {
			next = k
		}
	}
	if err := errors.Join(err, it.Close()); err != nil {
		return nil, OrderID{}, fmt.Errorf("state: held ordering keys: %w", err)
	}
	return dead, next, nil
}

// nextAwaited returns the account's first order from k on in which a delivery waits, or zero.
func (s *State) nextAwaited(k OrderID) (OrderID, error) {
	key, err := s.db.FirstKey(appendOrder(nil, keys.SpaceTurn, k), keys.Successor(keys.AppendAccount(nil, keys.SpaceTurn, k.Account)))
	if len(key) < keys.OrderBytes {
		return OrderID{}, err
	}
	return parseOrder(key[:keys.OrderBytes])
}

// appendBlocker appends the dead letter that blocks an ordering key, unless it has just gone.
func (s *State) appendBlocker(dead []delivery.Delivery, k OrderID) ([]delivery.Delivery, error) {
	row, _, err := readOrderRow(s.db, k)
	if err != nil || row.blocker() == nil {
		return dead, err
	}
	f, err := findAt(s.db, row.blocker().place(k.Account))
	if errors.Is(err, pebble.ErrNotFound) {
		return dead, nil
	} else if err != nil {
		return dead, err
	}
	d, err := delivery.View(f.Status, &f.Row)
	return append(dead, d), err
}

// WaitingBehind counts up to limit deliveries that wait for the head of an ordering key.
func (s *State) WaitingBehind(a account.ID, orderingKey string, limit int) (n int, err error) {
	k := OrderID{Account: a, Hash: delivery.HashOrder(orderingKey)}
	row, exists, err := readOrderRow(s.db, k)
	if !exists {
		return 0, err
	}
	err = eachTurn(s.db, k, row.low, func(turn) bool { n++; return n < limit })
	return n, err
}

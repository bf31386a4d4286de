package state

import (
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// turnsPerStep is how many turns Open counts itself, in a few milliseconds.
const turnsPerStep = 10_000

// A turnCount counts the turns that were stored when the state was opened.
//
// No row holds their number for a lane. The iterator shows the state as it was, and the applier counts its own
// changes, so the two add up whenever the count ends.
type turnCount struct {
	it     *pebble.Iterator
	byLane map[Lane]int64
}

// countTurns counts the first turns, and the others in the background, so that the time of a start
// does not follow the backlog. A damaged file does not prevent the start.
func (s *State) countTurns() error {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{keys.SpaceTurn}, UpperBound: []byte{keys.SpaceTurn + 1}})
	if err != nil {
		return err
	}
	c := turnCount{it, make(map[Lane]int64)}
	it.First()
	if c.step(s) {
		return nil
	}
	s.db.Go(func(stop <-chan struct{}) {
		for !c.step(s) {
			select {
			case <-stop:
				_ = it.Close() // the count is of no more use
				return
			default:
			}
		}
	})
	return nil
}

// step counts the next turns. After the last it adds the result to the backlogs, and returns true.
func (c *turnCount) step(s *State) (done bool) {
	var err error
	for n := 0; c.it.Valid() && err == nil; n++ {
		if n == turnsPerStep {
			return false
		}
		err = c.countOne()
	}
	if err = errors.Join(err, c.it.Close()); err != nil {
		s.opts.Logger.Error("state: cannot count the deliveries behind ordering keys and in queues; pending counts are too low until a restart", "error", err)
		return true
	}
	s.backlogs.addCounted(c.byLane, s.dir)
	return true
}

// countOne counts the turn at the iterator and moves on.
func (c *turnCount) countOne() error {
	key := c.it.Key()
	k, err := parseOrder(key[:max(len(key)-8, 0)])
	if err != nil {
		return err
	}
	value, err := c.it.ValueAndErr()
	if err != nil {
		return err
	}
	t, err := decodeTurn(binary.BigEndian.Uint64(key[keys.OrderBytes:]), value)
	c.byLane[Lane{k.Account, t.destination}]++
	c.it.Next()
	return err
}

// EachInOrders calls fn with the id and the URL's hash of up to limit deliveries of a lane that wait for their
// turn. A turn does not store its URL, so each costs a lookup. It reads at most maxTurns of the account's
// turns, and returns how many.
func (s *State) EachInOrders(l Lane, limit, maxTurns int, fn func(id delivery.ID, url uint64)) (read int, err error) {
	left := min(int64(limit), s.WaitingInOrders(l))
	if left == 0 {
		return 0, nil
	}
	prefix := keys.AppendAccount(nil, keys.SpaceTurn, l.Account)
	errEnough := errors.New("enough")
	err = s.db.Scan(prefix, keys.Successor(prefix), func(_, value []byte) error {
		if left == 0 || read == maxTurns {
			return errEnough
		}
		read++
		t, err := decodeTurn(0, value)
		if err != nil || t.destination != l.Destination {
			return err
		}
		left--
		found, err := s.Find(l.Account, t.id)
		if err == nil && !found.Status.Final() {
			url, _ := delivery.ReadURLHash(found.Row.Record) // the applier has decoded the record
			fn(t.id, url)
		}
		if errors.Is(err, ErrNotFound) { // it was canceled and dropped meanwhile
			return nil
		}
		return err
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return read, err
}

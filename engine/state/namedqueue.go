package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// applyPutQueue creates or changes a named queue. The command has a batch of its own. It moves at
// most lane.MaxQueueParallelism deliveries, whatever the backlog.
func (ap *applier) applyPutQueue(b *writeBatch, e *Entry, c command.PutQueue) error {
	if e.Ignored = !ap.dir.Has(c.Account); e.Ignored {
		return nil
	}
	ow := &ap.ordering
	o, err := ow.orderAt(queueOrder(c.Account, c.Name))
	if err != nil {
		return err
	}
	o.create(c.At, c.Change.KeyID)
	wasPaused := o.queue.Paused
	if !c.Change.ApplyTo(&o.queue) {
		return nil
	}
	o.queue.UpdatedAt, o.changed, e.Effect = time.UnixMilli(c.At).UTC(), true, new(Effect)
	for i := 0; i < len(o.heads) && o.queue.Paused != wasPaused; i++ {
		if err := ow.switchHead(b, o, &o.heads[i], c.At, e.Effect); err != nil {
			return fmt.Errorf("%s: delivery %s: %w", o.describe(), o.heads[i].id, err)
		}
	}
	return ow.advance(b, o, c.At)
}

// switchHead takes a head out of its lane because its queue is paused, or puts it back.
func (ow *orderWriter) switchHead(b *writeBatch, o *order, h *orderHead, at int64, effect *Effect) error {
	f, err := findUnfinished(ow.db, o.Account, h.id)
	if err != nil {
		return err
	}
	next, _, err := queuedAs(o.Account, &f.Row)
	if err != nil {
		return err
	}
	if !o.queue.Paused {
		h.due = max(h.due, o.turnTime(at)) // the pause does not count as lag of its lane
	}
	next.Due = h.queuedAt(&f.Row, next.Due)
	if !o.queue.Paused {
		return ow.enterLane(b, next, f.Row.Record)
	}
	effect.Canceled = append(effect.Canceled, next)
	return ow.dequeue(b, next)
}

// findUnfinished finds a pending delivery in Pebble, or returns pebble.ErrNotFound.
func findUnfinished(r pebble.Reader, a account.ID, id delivery.ID) (f Stored, err error) {
	for _, st := range pendingStatuses {
		if f, err = findAt(r, keys.Place{Account: a, Status: st, ID: id}); !errors.Is(err, pebble.ErrNotFound) {
			break
		}
	}
	return f, err
}

// applyDeleteQueue deletes a named queue if it is empty.
func (ap *applier) applyDeleteQueue(_ *writeBatch, e *Entry, a account.ID, name string) error {
	if e.Ignored = !ap.dir.Has(a); e.Ignored {
		return nil
	}
	o, err := ap.ordering.orderAt(queueOrder(a, name))
	if err != nil {
		return err
	}
	if e.Ignored = !o.exists || o.queue.Lag > 0; !e.Ignored {
		o.exists, o.changed, o.orderRow = false, true, orderRow{}
	}
	return nil
}

// mayRejoin reports whether a finished delivery can be replayed into its order. A deleted queue is
// created again only within the account's limit. The command has a batch of its own.
func (ow *orderWriter) mayRejoin(k OrderID) (bool, error) {
	o, err := ow.orderAt(k)
	if err != nil || !k.isQueue() || o.exists {
		return err == nil, err
	}
	free, counted := ow.freeQueues[k.Account]
	if !counted {
		free, err = ow.Queues().Free(k.Account)
	}
	ow.freeQueues = map[account.ID]int{k.Account: free - 1}
	return free > 0, err
}

// Queues reads named queues. A deleted account has none.
type Queues struct{ state *State }

// Queues returns a reader of named queues, for any goroutine.
func (s *State) Queues() Queues { return Queues{s} }

// Get returns a queue. It costs one lookup.
func (qs Queues) Get(a account.ID, name string) (q lane.Queue, exists bool, err error) {
	if name == "" || !qs.state.dir.Has(a) {
		return q, false, nil
	}
	row, exists, err := readOrderRow(qs.state.db, queueOrder(a, name))
	return row.view(), exists, err
}

// Each calls fn with the queues of an account, or of account.All, by account and name.
func (qs Queues) Each(a account.ID, fn func(account.ID, lane.Queue)) error {
	prefix := []byte{keys.SpaceNamedQueue}
	if a != account.All {
		prefix = keys.AppendNamedQueue(nil, a, "")
	}
	return qs.state.eachQueueRow(prefix, func(k OrderID, row *orderRow) {
		if qs.state.dir.Has(k.Account) {
			fn(k.Account, row.view())
		}
	})
}

// Free returns how many more queues an account may have.
func (qs Queues) Free(a account.ID) (int, error) {
	free := lane.MaxQueues
	err := qs.Each(a, func(account.ID, lane.Queue) { free-- })
	return free, err
}

// Standing reports whether a pending delivery of a queue waits for its turn, and whether the queue
// is paused.
func (qs Queues) Standing(a account.ID, name string, f *Stored) (waits, paused bool, err error) {
	row, exists, err := readOrderRow(qs.state.db, queueOrder(a, name))
	return exists && row.head(f.Row.OrderNumber) == nil, row.queue.Paused, err
}

// Pending returns up to limit pending deliveries of a queue: those whose turn has come, and then
// the next ones. A caller that removes them passes next as from, which is 0 at first.
func (qs Queues) Pending(a account.ID, name string, from uint64, limit int) (ids []delivery.ID, next uint64, err error) {
	k := queueOrder(a, name)
	row, _, err := readOrderRow(qs.state.db, k)
	for _, h := range row.heads[:min(len(row.heads), limit)] {
		ids = append(ids, h.id)
	}
	next = max(from, row.low)
	if err != nil || len(ids) == limit || row.turns() == 0 {
		return ids, next, err
	}
	err = eachTurn(qs.state.db, k, next, func(t turn) bool {
		ids, next = append(ids, t.id), t.number+1
		return len(ids) < limit
	})
	return ids, next, err
}

// eachQueueRow calls fn with the queues whose keys have a prefix.
func (s *State) eachQueueRow(prefix []byte, fn func(OrderID, *orderRow)) error {
	return s.db.Scan(prefix, keys.Successor(prefix), func(key, value []byte) error {
		k, row, err := parseQueueRow(key, value)
		if err == nil {
			fn(k, &row)
		}
		return err
	})
}

func parseQueueRow(key, value []byte) (k OrderID, row orderRow, err error) {
	const nameAt = 1 + 8
	if len(key) <= nameAt {
		return k, row, fmt.Errorf("key %x: malformed", key)
	}
	k = queueOrder(account.ID(binary.BigEndian.Uint64(key[1:])), string(key[nameAt:]))
	row, err = decodeOrderRow(k, value)
	return k, row, err
}

// countOutsideLanes adds the deliveries that wait in orders to the accounts' sums. A damaged file
// does not prevent the start.
func (s *State) countOutsideLanes() error {
	err := s.eachQueueRow([]byte{keys.SpaceNamedQueue}, func(k OrderID, row *orderRow) {
		addTo(s.backlogs.sums, k.Account, row.outsideLanes())
	})
	if _, damaged := DamagedFile(err); err != nil && !damaged {
		return err
	}
	return s.countTurns()
}

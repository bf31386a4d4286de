package state

import (
	"errors"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A command in the log must be applied. If that needs a damaged block, the server stops, and
// stops again at each start. So a probe reads the rows of a command before the command is
// proposed. Probes are for any goroutine, and return only errors that [DamagedFile] recognises.

// ProbeControl reads the rows and bodies that a replay or a cancellation moves.
func (s *State) ProbeControl(c *command.Control) error {
	if c.Kind == job.Purge {
		return nil // it reads no bodies, and its rows were just listed
	}
	for _, id := range c.IDs {
		if err := onlyDamage(s.probeDelivery(c.Account, id)); err != nil {
			return err
		}
	}
	return nil
}

func (s *State) probeDelivery(a account.ID, id delivery.ID) error {
	f, err := s.Find(a, id)
	if err != nil {
		return err
	}
	if _, err := bodyOf(s.db, &f); err != nil || f.Row.OrderNumber == 0 {
		return err
	}
	var rec delivery.Record
	if err := f.Row.DecodeRecord(&rec); err != nil {
		return err
	}
	return s.ProbeOrder(&rec)
}

// ProbeOrder reads the next waiting delivery of a record's ordering key or named queue.
func (s *State) ProbeOrder(rec *delivery.Record) (err error) {
	o := order{OrderID: orderOf(account.ID(rec.Account), rec)}
	if o.orderRow, o.exists, err = readOrderRow(s.db, o.OrderID); !o.exists {
		return onlyDamage(err)
	}
	// Only the end of a head gives a turn. Seeking the next one can pass the tombstones of many
	// canceled turns, which a bulk cancellation must not do for each delivery.
	isHead := slices.ContainsFunc(o.heads, func(h orderHead) bool { return h.id == rec.ID })
	if !isHead || o.queue.Paused || o.isQueue() && o.turns() == 0 {
		return nil
	}
	// If the other heads finish first, a later turn follows this delivery. The rows between the first
	// and the last of these turns are in few blocks, and reading each would cost every attempt too much.
	var ahead []delivery.ID
	left := o.queue.Parallelism
	err = eachTurn(s.db, o.OrderID, o.low, func(t turn) bool {
		ahead = append(ahead[:min(len(ahead), 1)], t.id)
		left--
		return left > 0
	})
	return s.probeRows(o.Account, ahead, err)
}

// probeRows reads the rows of pending deliveries, unless err already reports damage.
func (s *State) probeRows(a account.ID, ids []delivery.ID, err error) error {
	for i := 0; i < len(ids) && onlyDamage(err) == nil; i++ {
		_, err = findUnfinished(s.db, a, ids[i])
	}
	return onlyDamage(err)
}

// ProbeQueue reads the deliveries that a change of a named queue may move.
func (s *State) ProbeQueue(a account.ID, name string) error {
	ids, _, err := s.Queues().Pending(a, name, 0, lane.MaxQueueParallelism)
	return s.probeRows(a, ids, err)
}

// ProbeSweep reads the rows that a sweep of up to limit deliveries counts.
func (s *State) ProbeSweep(a account.ID, limit int) error {
	enough := errors.New("the limit is reached")
	for _, st := range pendingStatuses {
		prefix := append(keys.AppendAccount(nil, keys.SpaceRow, a), byte(st))
		err := s.db.Scan(prefix, keys.Successor(prefix), func(_, _ []byte) error {
			limit--
			if limit < 0 {
				return enough
			}
			return nil
		})
		if err != nil {
			return onlyDamage(err)
		}
	}
	return nil
}

func onlyDamage(err error) error {
	if _, damaged := DamagedFile(err); damaged {
		return err
	}
	return nil
}

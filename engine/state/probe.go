package state

import (
	"errors"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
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

// ProbeOrder reads the next waiting delivery of a record's ordering key.
func (s *State) ProbeOrder(rec *delivery.Record) error {
	k := orderOf(account.ID(rec.Account), rec)
	head, ok, err := readOrderHead(s.db, k)
	if err != nil || !ok {
		return onlyDamage(err)
	}
	o := order{Order: k, head: head}
	next, ok, err := o.nextTurn(s.db)
	if err != nil || !ok {
		return onlyDamage(err)
	}
	_, err = findAt(s.db, keys.Place{Account: k.Account, Status: delivery.Queued, ID: next.id})
	if err != nil && onlyDamage(err) == nil {
		_, err = findAt(s.db, keys.Place{Account: k.Account, Status: delivery.Retrying, ID: next.id})
	}
	return onlyDamage(err)
}

// ProbeSweep reads the rows that a sweep of up to limit deliveries counts.
func (s *State) ProbeSweep(a account.ID, limit int) error {
	enough := errors.New("the limit is reached")
	for _, st := range pendingStatuses {
		prefix := append(keys.AppendAccount(nil, keys.SpaceRow, a), byte(st))
		err := s.db.Scan(prefix, keys.Successor(prefix), func(_, _ []byte) error {
			if limit--; limit < 0 {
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

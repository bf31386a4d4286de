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

// probeControl implements [State.ProbeControl].
func (rd *reader) probeControl(c *command.Control) error {
	if c.Kind == job.Purge {
		return nil // it reads no bodies, and its rows were just listed
	}
	for _, id := range c.IDs {
		if err := onlyDamage(rd.probeDelivery(c.Account, id)); err != nil {
			return err
		}
	}
	return nil
}

func (rd *reader) probeDelivery(a account.ID, id delivery.ID) error {
	f, err := rd.find(a, id)
	if err != nil {
		return err
	}
	if _, err := bodyOf(rd.db, &f); err != nil || f.Row.OrderNumber == 0 {
		return err
	}
	var rec delivery.Record
	if err := f.Row.DecodeRecord(&rec); err != nil {
		return err
	}
	return rd.probeOrder(&rec)
}

// probeOrder implements [State.ProbeOrder].
func (rd *reader) probeOrder(rec *delivery.Record) error {
	k := orderOf(account.ID(rec.Account), rec)
	head, ok, err := readOrderHead(rd.db, k)
	if err != nil || !ok {
		return onlyDamage(err)
	}
	o := order{Order: k, head: head}
	next, ok, err := o.nextTurn(rd.db)
	if err != nil || !ok {
		return onlyDamage(err)
	}
	_, err = findAt(rd.db, keys.Place{Account: k.Account, Status: delivery.Queued, ID: next.id})
	if err != nil && onlyDamage(err) == nil {
		_, err = findAt(rd.db, keys.Place{Account: k.Account, Status: delivery.Retrying, ID: next.id})
	}
	return onlyDamage(err)
}

// probeSweep implements [State.ProbeSweep].
func (rd *reader) probeSweep(a account.ID, limit int) error {
	enough := errors.New("the limit is reached")
	for _, st := range [...]delivery.Status{delivery.Queued, delivery.Retrying} {
		prefix := append(keys.AppendAccount(nil, keys.SpaceRow, a), byte(st))
		err := rd.db.Scan(prefix, keys.Successor(prefix), func(_, _ []byte) error {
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

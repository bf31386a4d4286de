package state

import (
	"bytes"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// purgeRun is the minimum number of adjacent keys that share a range tombstone. Shorter runs are
// deleted key by key, because a range tombstone slows reads more.
const purgeRun = 16

// purge removes the dead letters among a command's deliveries and returns their number. It reads
// each row, so the count is exact even if some were dropped or replayed since the proposal.
// Adjacent dead letters are removed by range, which writes very little. The command has a batch of
// its own, so every node finds the same ranges.
func (ap *applier) purge(b *writeBatch, c *command.Control) (purged int, err error) {
	ids := slices.Clone(c.IDs)
	slices.SortFunc(ids, compareIDs)
	ids = slices.Compact(ids)
	if len(ids) == 0 {
		return 0, nil
	}
	b.erases = true
	w := purger{applier: ap, batch: b, ids: ids, at: c.At}
	if err := w.walk(keys.Place{Account: c.Account}); err != nil {
		return 0, err
	}
	if w.purged == len(ids) {
		return w.purged, nil
	}
	days, err := ap.deadDays(c.Account, keys.DayOf(ids[0].UnixMilli()))
	if err != nil {
		return 0, err
	}
	for i := 0; i < len(days) && w.purged < len(ids); i++ {
		if err := w.walk(keys.Place{Account: c.Account, Late: true, Day: days[i]}); err != nil {
			return 0, err
		}
	}
	return w.purged, nil
}

// deadDays returns the days from first on under which an account has late dead letters.
func (ap *applier) deadDays(a account.ID, first uint32) ([]uint32, error) {
	var days []uint32
	for _, st := range deadStatuses {
		d, err := lateDays(ap.db, a, st, first)
		if err != nil {
			return nil, err
		}
		days = append(days, d...)
	}
	slices.Sort(days)
	return slices.Compact(days), nil
}

// deadStatuses are the statuses of dead letters. Their bodies share a key range, so a surviving
// delivery of either status ends a run.
var deadStatuses = [...]delivery.Status{delivery.DeadLetter, delivery.Rejected}

// purger walks over dead letters in the order of their ids and removes those
// that are in ids.
type purger struct {
	applier *applier
	batch   *writeBatch
	ids     []delivery.ID // sorted
	at      int64         // time of the purge, Unix milliseconds
	purged  int

	// The keys of the current run, in order.
	rows   [len(deadStatuses)][][]byte
	bodies [][]byte
}

// walk purges the key ranges of at's account and day. It visits the deliveries in ids, and at most
// one other delivery per gap between them.
func (w *purger) walk(at keys.Place) (err error) {
	var its [len(deadStatuses)]*pebble.Iterator
	defer func() {
		for _, it := range its {
			if it != nil {
				err = errors.Join(err, it.Close())
			}
		}
	}()
	for i, st := range deadStatuses {
		at.Status = st
		prefix := at.AppendRowPrefix(nil)
		its[i], err = w.applier.db.NewIter(&pebble.IterOptions{
			LowerBound: append(bytes.Clone(prefix), w.ids[0][:]...),
			UpperBound: append(append(bytes.Clone(prefix), w.ids[len(w.ids)-1][:]...), 0),
		})
		if err != nil {
			return err
		}
		its[i].First()
	}
	ids := w.ids
	for its[0].Valid() || its[1].Valid() {
		i := 0
		if !its[0].Valid() || its[1].Valid() && compareIDs(rowID(its[1]), rowID(its[0])) < 0 {
			i = 1
		}
		it := its[i]
		at.Status, at.ID = deadStatuses[i], rowID(it)
		n, listed := slices.BinarySearchFunc(ids, at.ID, compareIDs)
		ids = ids[n:]
		if listed {
			if err := w.addToRun(i, at, it); err != nil {
				return err
			}
			it.Next()
			continue
		}
		if err := w.endRun(); err != nil {
			return err
		}
		at.ID = ids[0] // the upper bound guarantees that ids is not empty
		it.SeekGE(at.AppendRow(nil))
	}
	if err := errors.Join(its[0].Error(), its[1].Error()); err != nil {
		return err
	}
	return w.endRun()
}

// addToRun adds the delivery at the iterator's position to the current run.
func (w *purger) addToRun(i int, at keys.Place, it *pebble.Iterator) error {
	v, err := it.ValueAndErr()
	if err != nil {
		return err
	}
	row, err := delivery.DecodeRow(v)
	if err != nil {
		return err
	}
	if err := w.release(&row); err != nil {
		return err
	}
	w.purged++
	w.rows[i] = append(w.rows[i], at.AppendRow(nil))
	if !row.HasBody {
		w.bodies = append(w.bodies, at.AppendBody(nil))
	}
	return nil
}

// release advances the order that a purged dead letter blocks, and erases its idempotency key.
func (w *purger) release(row *delivery.Row) error {
	var rec delivery.Record
	err := row.DecodeRecord(&rec)
	if err == nil && rec.IdempotencyKey != "" {
		err = w.applier.eraseKey(w.batch, &rec)
	}
	if err != nil || row.OrderNumber == 0 {
		return err
	}
	return w.applier.ordering.release(w.batch, orderOf(account.ID(rec.Account), &rec), row.OrderNumber, w.at)
}

// endRun deletes the keys of the current run.
func (w *purger) endRun() error {
	for i := range w.rows {
		if err := w.remove(w.rows[i]); err != nil {
			return err
		}
		w.rows[i] = w.rows[i][:0]
	}
	err := w.remove(w.bodies)
	w.bodies = w.bodies[:0]
	return err
}

func (w *purger) remove(run [][]byte) error {
	if len(run) >= purgeRun {
		last := run[len(run)-1]
		return w.batch.DeleteRange(run[0], append(bytes.Clone(last), 0), nil)
	}
	for _, key := range run {
		if err := w.batch.Delete(key, nil); err != nil {
			return err
		}
	}
	return nil
}

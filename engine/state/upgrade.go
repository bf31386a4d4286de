package state

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// upgradeBatchRows is how many changed deliveries share a batch of upgradeHistory.
const upgradeBatchRows = 2048

// upgradeHistory makes the history agree with the stored deliveries, as protocol.Release0_3 requires:
//
//   - A pending delivery is listed at its endpoint.
//   - A delivery that the server dropped before its first request is listed as failed.
//   - A dead letter whose message has arrived by a resend becomes delivered.
//
// It commits batches of its own, without the applied index. After a crash the command is applied
// again, and skips what is done.
func (ap *applier) upgradeHistory() error {
	if !ap.recordsUsed.Load() {
		return nil
	}
	b, rows := &writeBatch{Batch: ap.db.NewBatch()}, 0
	defer func() { _ = b.Close() }() // it only returns the batch to its pool
	flush := func() error {
		ap.history.EndBatch()
		err := errors.Join(ap.filter.Commit(b.Batch), b.Close())
		b, rows = &writeBatch{Batch: ap.db.NewBatch()}, 0
		return err
	}
	for _, a := range ap.dir.Accounts() {
		for _, status := range [...]delivery.Status{delivery.Rejected, delivery.DeadLetter, delivery.Canceled, delivery.Queued, delivery.Retrying} {
			for _, space := range [...]byte{keys.SpaceRow, keys.SpaceLateRow} {
				prefix := append(keys.AppendAccount(nil, space, a), byte(status))
				err := ap.db.Scan(prefix, keys.Successor(prefix), func(_, value []byte) error {
					w, err := delivery.DecodeRow(value)
					if err != nil || !delivery.HasParts(w.Record) {
						return err
					}
					w, _ = delivery.DecodeRow(bytes.Clone(value))
					rows++
					if rows == upgradeBatchRows {
						err = flush()
					}
					return errors.Join(err, ap.upgradeRow(b, status, &w))
				})
				if file, damaged := DamagedFile(err); damaged { // it must not prevent every start
					ap.opts.Logger.Error("some messages may be missing from the lists of their endpoints, because a state file is damaged", "account", a, "file", file)
				} else if err != nil {
					return fmt.Errorf("upgrade the deliveries of %s: %w", a, err)
				}
			}
		}
	}
	return flush()
}

func (ap *applier) upgradeRow(b *writeBatch, status delivery.Status, w *delivery.Row) error {
	var rec delivery.Record
	attempts, err := w.DecodeAttempts()
	if err := errors.Join(err, w.DecodeRecord(&rec)); err != nil || !rec.OfMessage() {
		return err
	}
	a := account.ID(rec.Account)
	if !status.Final() {
		if w.Replayed { // the only way in which a pending delivery can have arrived
			if w.Arrived, err = ap.messages.hasArrived(&rec); err != nil {
				return err
			}
			err = ap.put(b, &keys.Place{Account: a, Status: status, ID: rec.ID}, delivery.AppendRow(nil, w), nil)
		}
		return errors.Join(err, ap.messages.noteQueued(b, w, w.NextDue(&rec, attempts), true))
	}
	if status.Dead() {
		f := Stored{Status: status, Row: *w, place: keys.PlaceOf(a, status, rec.ID, w.UpdatedAt)}
		_, err := ap.settleArrived(b, &f, &rec)
		return err
	}
	if len(attempts) != 1 || attempts[0].HTTPStatus != 0 {
		return nil
	}
	d, err := ap.messages.describe(w.Record)
	if err != nil {
		return err
	}
	return ap.history.PutUnlisted(b.Batch, d, rec.Target.URL, &attempts[0])
}

// settleArrived makes a dead letter delivered if its message has arrived at the endpoint. Before
// protocol.Release0_3, a resend was a delivery of its own and left the dead letter behind.
func (ap *applier) settleArrived(b *writeBatch, f *Stored, rec *delivery.Record) (settled bool, err error) {
	if settled, err = ap.messages.hasArrived(rec); !settled || err != nil {
		return false, err
	}
	w := f.Row
	w.Arrived = true
	p := keys.PlaceOf(f.place.Account, delivery.Delivered, rec.ID, w.UpdatedAt)
	return true, errors.Join(ap.remove(b, &f.place, false), ap.put(b, &p, delivery.AppendRow(nil, &w), nil))
}

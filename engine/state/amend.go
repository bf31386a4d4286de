package state

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// applyAmend changes deliveries. The command has a batch of its own.
func (ap *applier) applyAmend(b *writeBatch, e *Entry, c command.Amend) error {
	if e.Ignored = !ap.dir.Has(c.Account); e.Ignored {
		return nil
	}
	step := command.Control{Kind: job.Change, Account: c.Account, At: c.At, Job: c.Job, After: c.After, Last: c.Last}
	var err error
	e.Effect, err = ap.step(b, &step, len(c.Amendments)+c.Skipped, func(effect *Effect) error {
		for i := range c.Amendments {
			m := &c.Amendments[i]
			changed, err := ap.amend(b, &c, &step, m, effect)
			if err != nil {
				return fmt.Errorf("change %s: %w", m.ID, err)
			}
			if changed {
				effect.Changed++
			}
		}
		return nil
	})
	e.Ignored = err == nil && c.Job == 0 && e.Effect.Changed == 0
	return err
}

// amend changes a pending delivery, or replays a dead letter with the change. It reports whether it
// has done either.
func (ap *applier) amend(b *writeBatch, cmd *command.Amend, c *command.Control, m *command.Amendment, effect *Effect) (bool, error) {
	row, p, ok, err := ap.findRow(b, c.Account, m.ID)
	if !ok && err == nil && cmd.Replay {
		return ap.replay(b, c, m.ID, m, effect)
	}
	if !ok {
		return false, err
	}
	w, err := delivery.DecodeRow(row)
	if err != nil {
		return false, err
	}
	was, rec, err := queuedAs(c.Account, &w)
	if err != nil {
		return false, err
	}
	inLane := true
	if w.OrderNumber != 0 {
		if was.Due, inLane, err = ap.ordering.queuedAt(orderOf(c.Account, &rec), &w, was.Due); err != nil {
			return false, err
		}
	}
	next := was
	if next.Due = cmp.Or(m.Due, was.Due); next.Due <= c.At {
		next.Due = min(next.Due, was.Due)
	}
	hasMoved := m.From != 0 && m.From != was.Due
	postpones := m.From == 0 && m.Due > c.At
	if postpones && w.Resends.ByChange && ap.stamp.Version >= protocol.Release0_8 {
		w.Resends = delivery.Resends{Made: w.Resends.Made, Due: w.Resends.Due} // withdraws the additional attempt
	}
	wouldDelayResend := postpones && w.Resends.Waiting > 0
	if hasMoved || wouldDelayResend {
		return false, nil // its next attempt has changed since the leader read it
	}
	if ok, err := ap.replaceRecord(c, &w, &rec, m, effect); !ok || len(m.Record) == 0 && next == was {
		return ok, err
	}
	next.Lane.Destination, next.URL, w.UpdatedAt = rec.Destination(), rec.Target.URLHash(), c.At
	if cmd.KeepRetries && next.Due < was.Due {
		w.Resends = delivery.Resends{Waiting: 1, Made: w.Resends.Made, Due: next.Due, HasPlan: true, Plan: was.Due, ByChange: true}
	} else if err := setDue(&w, was.Due, next.Due, m.From == 0); err != nil {
		return false, err
	}
	if err := ap.rewrite(b, &p, &w); err != nil {
		return false, err
	}
	effect.Canceled = append(effect.Canceled, was) // the scheduler may still have it from before a pause
	if d, err := ap.messages.describe(w.Record); err != nil {
		return false, err
	} else if d != nil {
		if err := ap.history.Hold(b.Batch, d, next.Due); err != nil {
			return false, err
		}
	}
	if w.OrderNumber != 0 {
		if err := ap.ordering.retime(b, orderOf(c.Account, &rec), &w, next.Lane.Destination, next.Due); err != nil || !inLane {
			return true, err
		}
	}
	effect.Requeued = append(effect.Requeued, next)
	return true, ap.requeue(b, &w, was, next)
}

// findRow returns a pending delivery's row and place. It stores an in-memory delivery first.
func (ap *applier) findRow(b *writeBatch, a account.ID, id delivery.ID) (row []byte, p keys.Place, ok bool, err error) {
	if y := ap.inMemoryOf(a, id); y != nil {
		b.storeThrough = max(b.storeThrough, y.index) // or Rebuild would bring it back unchanged
		if err := ap.store(b, y); err != nil {
			return nil, p, false, err
		}
	}
	for _, st := range pendingStatuses {
		p = keys.Place{Account: a, Status: st, ID: id}
		if row, ok, err = ap.pendingRow(&p); ok || err != nil {
			break
		}
	}
	return row, p, ok, err
}

// replaceRecord gives a row, and its decoded record rec, the record of an amendment that has one.
// It returns false if that was made from an earlier record.
func (ap *applier) replaceRecord(c *command.Control, w *delivery.Row, rec *delivery.Record, m *command.Amendment, effect *Effect) (ok bool, err error) {
	if len(m.Record) == 0 {
		return true, nil
	}
	if m.Edited != w.Amended.Edited {
		return false, nil
	}
	old := *rec
	w.Record, w.Amended.Edited = m.Record, w.Amended.Revision()+1
	if err := w.DecodeRecord(rec); err != nil {
		return false, err
	}
	if rec.ID != old.ID || rec.Account != old.Account || rec.BodyCRC != old.BodyCRC || rec.OfMessage() {
		return false, fmt.Errorf("the record belongs to another delivery: %w", wire.ErrMalformed)
	}
	a := &w.Amended
	if rec.Target.URL != old.Target.URL {
		if ap.stamp.Version >= protocol.Release0_12 {
			a.RetargetedAt, a.RetargetedAgain = max(c.At, 1), a.FirstURL != ""
		}
		a.FirstURL = cmp.Or(a.FirstURL, old.Target.URL)
	}
	if rec.Destination() != old.Destination() {
		effect.Recounts = append(effect.Recounts, Recount{Moved, w.Record, c.At})
	}
	return true, nil
}

// setDue moves the next attempt in a row. requested is false for the repair after a wrong clock.
func setDue(w *delivery.Row, from, to int64, requested bool) (err error) {
	if from == to {
		return nil
	}
	w.MovedFrom, w.MovedTo = 0, to
	_, w.MovedFrom, err = decodeDue(w) // as planned before any earlier move
	if rs := &w.Resends; rs.Any() {
		rs.Due, rs.Plan = to, max(rs.Plan-(from-to), to)
	}
	if requested {
		w.Amended.Timed = w.Amended.Revision() + 1
	}
	return err
}

// rewrite replaces the row of a pending delivery.
func (ap *applier) rewrite(b *writeBatch, p *keys.Place, w *delivery.Row) error {
	row := delivery.AppendRow(nil, w)
	ap.touched[p.ID] = pendingRow{status: p.Status, row: row, body: ap.touched[p.ID].body}
	// A queued row may be set only once before each deletion.
	return errors.Join(ap.removePending(b, p, p.Status, false), ap.put(b, p, row, nil))
}

// requeue moves an attempt within the disk queues.
func (ap *applier) requeue(b *writeBatch, w *delivery.Row, was, next Requeued) error {
	if err := ap.dequeue(b, was); err != nil {
		return err
	}
	_, err := ap.enqueue(b, next.Lane, next.Position, w.Record)
	return err
}

// settleOvertaken corrects the worker's plan in c if the delivery was changed during the attempt.
//
// A success stands. A failure says nothing about a new target, new headers or a new policy, so it
// does not end the delivery. A retry takes the time to which the delivery was moved. The result
// reports whether such an edit has overtaken the attempt.
func settleOvertaken(w *delivery.Row, c *command.Attempt) (edited bool) {
	if w.Amended.Revision() == 0 {
		return false
	}
	r := wire.NewReader(c.Record)
	made := delivery.ReadAttempt(&r) // validated with the command
	edited = w.Amended.Edited > made.Revision
	spared := edited && c.Status.Dead()
	moved := w.Amended.Timed > made.Revision && w.MovedFrom != 0 && (spared || c.Status == delivery.Retrying)
	if !spared && !moved {
		return edited
	}
	c.Status, c.NextDue = delivery.Retrying, c.UpdatedAt
	if moved {
		// UpdatedAt tells Misplanned which clock has planned the attempt.
		c.NextDue, c.UpdatedAt = max(w.MovedTo, c.UpdatedAt), max(w.UpdatedAt, c.UpdatedAt)
	}
	made.NextAttemptAt = time.UnixMilli(c.NextDue)
	c.Record = delivery.AppendAttempt(nil, &made)
	return edited
}

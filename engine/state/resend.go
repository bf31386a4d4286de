package state

import (
	"errors"
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/state/internal/history"
)

// MaxResends bounds the manual attempts in the row of a delivery, which every attempt rewrites. A
// finished delivery with more starts a new row. The history keeps all attempts.
const MaxResends = 100

// applyRedeliver adds a manual attempt to deliveries of messages. The command has a batch of its
// own.
func (ap *applier) applyRedeliver(b *writeBatch, e *Entry, c command.Redeliver) error {
	if e.Ignored = !ap.dir.Has(c.Step.Account); e.Ignored {
		return nil
	}
	var err error
	e.Effect, err = ap.step(b, &c.Step, len(c.Records)+c.Skipped, func(effect *Effect) error {
		for _, record := range c.Records {
			if err := ap.redeliver(b, &c.Step, record, c.ByCustomer, effect); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// redeliver makes a manual attempt of one delivery due.
func (ap *applier) redeliver(b *writeBatch, c *command.Control, record []byte, byCustomer bool, effect *Effect) error {
	var rec delivery.Record
	w := delivery.Row{Record: record, HasBody: true}
	if err := w.DecodeRecord(&rec); err != nil {
		return err
	}
	if !rec.OfMessage() || account.ID(rec.Account) != c.Account {
		return fmt.Errorf("delivery %s belongs to no message of %s: %w", rec.ID, c.Account, wire.ErrMalformed)
	}
	if _, repeated := ap.touched[rec.ID]; repeated {
		return nil
	}
	// Retention or an expunge may have come between the proposal and this point.
	if m, err := history.NewReader(ap.db).Message(c.Account, rec.Message.ID); errors.Is(err, fanout.ErrNotFound) || m.Expunged {
		return nil
	} else if err != nil {
		return err
	}
	was, pending, inLane, err := ap.takeForResend(b, c, &rec, &w, effect)
	if err != nil {
		return fmt.Errorf("resend %s: %w", rec.ID, err)
	}
	next := Requeued{Lane: Lane{c.Account, rec.Destination()}, Position: Position{max(c.At, 0), rec.ID, uint32(w.Count) + 1}}
	if !pending {
		w.Resends.Waiting, w.Resends.HasPlan = 0, false
		b.pending++
		if err := ap.restartOrdered(&w, &rec, next.Due); err != nil {
			return fmt.Errorf("resend %s: %w", rec.ID, err)
		}
	} else {
		next.Due = min(next.Due, was.Due)
		if w.Resends.Waiting == 0 {
			w.Resends.HasPlan, w.Resends.Plan = true, was.Due
		}
	}
	w.Resends.Waiting++
	w.UpdatedAt, w.Resends.Due, w.Resends.ByCustomer, w.Resends.ByChange = c.At, next.Due, byCustomer, false
	if next.URL, err = ap.putRetrying(b, &w, nil, next); err != nil {
		return err
	}
	effect.Changed++
	if inLane {
		effect.Canceled = append(effect.Canceled, was)
	}
	if w.OrderNumber == 0 {
		effect.Requeued = append(effect.Requeued, next)
		return nil
	}
	if err := w.DecodeRecord(&rec); err != nil {
		return err
	}
	k := orderOf(c.Account, &rec)
	if !pending {
		return ap.ordering.joinOrder(b, k, turn{w.OrderNumber, rec.ID, next.Lane.Destination, next.Due, next.Attempt}, next.Due)
	}
	if err := ap.ordering.retime(b, k, &w, next.Lane.Destination, next.Due); err != nil || !inLane {
		return err // it keeps its place in the order
	}
	return ap.ordering.enterLane(b, next, w.Record)
}

// restartOrdered prepares the row of a finished delivery for a resend, if either is ordered. A row
// that has a number keeps it, so the resend goes before the later messages that still wait.
func (ap *applier) restartOrdered(w *delivery.Row, resend *delivery.Record, due int64) error {
	if w.OrderNumber == 0 && resend.OrderingKey != "" {
		if err := keepAttemptURLs(w, resend.Target.URL); err != nil {
			return err
		}
		var old delivery.Record
		if err := w.DecodeRecord(&old); err != nil {
			return err
		}
		ap.ordered++
		resend.KeyID = old.KeyID
		w.OrderNumber, w.Record = ap.ordered, delivery.AppendRecord(nil, resend)
	}
	if w.OrderNumber != 0 { // as after a replay, the order then has the attempt's due time
		w.Replayed, w.Base, w.ReplayDue, w.Resends.Made = true, w.Count, due, 0
	}
	return nil
}

// keepAttemptURLs writes their URL into a row's attempts, before its record gets another one.
func keepAttemptURLs(w *delivery.Row, nextURL string) error {
	if len(w.Attempts) == 0 {
		return nil
	}
	d, err := delivery.View(delivery.Delivered, w)
	if err != nil {
		return err
	}
	w.Attempts = nil
	for _, a := range d.Attempts {
		if a.URL == nextURL {
			a.URL = ""
		}
		w.Attempts = delivery.AppendAttempt(w.Attempts, &a)
	}
	return nil
}

// takeForResend removes the delivery of rec from wherever it is, and sets w to its row. w stays as
// it is if there is none. If the delivery was pending, the result is its place in the queue. An
// ordered delivery stays in its order, and may not have been in its lane.
func (ap *applier) takeForResend(b *writeBatch, c *command.Control, rec *delivery.Record, w *delivery.Row, effect *Effect) (was Requeued, pending, inLane bool, err error) {
	a := c.Account
	if y := ap.inMemoryOf(a, rec.ID); y != nil {
		*w, _ = y.row()
		return b.take(y), true, true, nil
	}
	f, err := findStored(ap.db, a, rec.ID)
	isNew := errors.Is(err, ErrNotFound)
	switch {
	case isNew:
	case err != nil:
		return was, false, false, err
	case !f.Status.Final():
		*w = f.Row
		was, inLane, err = ap.takePending(b, a, &f)
		return was, true, inLane, err
	default:
		effect.noteRevived(&f)
		if f.Row.Count < MaxResends {
			*w = f.Row
		} else if f.Row.OrderNumber != 0 {
			w.OrderNumber, w.Record = f.Row.OrderNumber, f.Row.Record // it may block its order
		}
		if err := ap.remove(b, &f.place, false); err != nil {
			return was, false, false, err
		}
	}
	if w.Arrived, err = ap.messages.hasArrived(rec); isNew && !w.Arrived {
		effect.Recounts = append(effect.Recounts, Recount{Created, w.Record, c.At})
	}
	return was, false, false, err
}

// takePending removes the row of a stored delivery of a message, and its attempt if that is in its lane.
func (ap *applier) takePending(b *writeBatch, a account.ID, f *Stored) (was Requeued, inLane bool, err error) {
	was, rec, err := queuedAs(a, &f.Row)
	inLane = true
	if err == nil && f.Row.OrderNumber != 0 {
		was.Due, inLane, err = ap.ordering.queuedAt(orderOf(a, &rec), &f.Row, was.Due)
		b.turns = slices.DeleteFunc(b.turns, func(r Requeued) bool { return r == was }) // this command may have unblocked it
	}
	if err == nil && inLane {
		err = ap.dequeue(b, was)
	}
	return was, inLane, errors.Join(err, ap.removePending(b, &f.place, delivery.Retrying, false))
}

// settleAttempt decides what follows an attempt of a delivery that has manual attempts, or whose
// message has arrived before. It updates the row, and the status and due time in c. The worker's own decision
// can be out of date, because a resend may be applied while an attempt is in flight.
func settleAttempt(w *delivery.Row, c *command.Attempt, ofMessage bool) {
	if rs := &w.Resends; rs.Waiting > 0 {
		r := wire.NewReader(c.Record)
		if made := delivery.ReadAttempt(&r); made.Manual {
			rs.Waiting, rs.Made = rs.Waiting-1, rs.Made+1
			if ofMessage && made.Outcome == delivery.OutcomeRejected && made.HTTPStatus != 0 {
				rs.HasPlan = false // the receiver has aborted the message
			}
		} else {
			rs.HasPlan, rs.Plan = rs.HasPlan && c.Status == delivery.Retrying, c.NextDue
		}
		if c.Status == delivery.Delivered && !ofMessage { // a send is never repeated on purpose
			rs.Waiting, rs.HasPlan = 0, false
		} else if c.Status == delivery.Delivered {
			w.Arrived, rs.HasPlan = true, false
		}
		switch {
		case rs.Waiting > 0:
			c.Status, c.NextDue = delivery.Retrying, max(c.UpdatedAt, 0)
		case rs.HasPlan:
			c.Status, c.NextDue = delivery.Retrying, max(rs.Plan, c.UpdatedAt, 0)
		case !c.Status.Final():
			c.Status = delivery.DeadLetter
		}
	}
	w.Resends.Due = c.NextDue
	if c.Status.Final() && w.Arrived {
		c.Status = delivery.Delivered
	}
}

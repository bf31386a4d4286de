package state

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/delivery/profile"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A Requeued is a delivery that entered the disk queue through a replay, as a callback, or as a head
// of its order.
type Requeued struct {
	Lane Lane
	Position
	URL     uint64 // Target.URLHash of the delivery
	Unpaced bool   // its attempts neither feed nor obey breakers and paces
}

// An Effect reports a command's changes to deliveries, for its waiter and for the scheduler.
type Effect struct {
	Changed  int
	Requeued []Requeued
	Canceled []Requeued // removed from the disk queue or from memory
	Recounts []Recount
}

// A Recount is a change of a delivery that the statistics must follow, although it is no attempt.
type Recount struct {
	Kind   RecountKind
	Record []byte // of the delivery; the caller must not keep it
	At     int64  // Unix milliseconds
}

// A RecountKind is the kind of change that a Recount reports.
type RecountKind uint8

// The kinds.
const (
	Created RecountKind = iota // by a resend, for a message that had no delivery at its endpoint
	Moved                      // to the destination of its record
	Revived                    // it had become a dead letter at that time
)

// noteRevived reports that a finished delivery is pending again.
func (e *Effect) noteRevived(f *Stored) {
	if f.Status.Dead() {
		e.Recounts = append(e.Recounts, Recount{Revived, f.Row.Record, f.Row.UpdatedAt})
	}
}

// maxReplayAttempts is the number of attempts above which a delivery cannot be replayed. It keeps
// rows within the decoder's limits.
const maxReplayAttempts = 10_000

// applyControl applies a replay, cancellation or purge. The command has a batch of its own, so
// Pebble shows the writes of all earlier commands.
func (ap *applier) applyControl(b *writeBatch, e *Entry, c command.Control) (err error) {
	e.Effect, err = ap.step(b, &c, len(c.IDs), func(effect *Effect) error { return ap.controlAll(b, &c, effect) })
	return err
}

// step calls change, and advances the command's job if it has one. The command has visited that
// many deliveries.
func (ap *applier) step(b *writeBatch, c *command.Control, visited int, change func(*Effect) error) (*Effect, error) {
	effect := new(Effect)
	if _, ok := ap.dir.Account(c.Account); !ok {
		return effect, nil // the account was deleted
	}
	j, isStep := ap.jobs.get(c.Account, c.Job)
	if c.Job != 0 && (!isStep || j.Status != job.Running) {
		return effect, nil // the job was cancelled before this step
	}
	if err := change(effect); err != nil {
		return nil, err
	}
	if !isStep {
		return effect, nil
	}
	j.Done += int64(effect.Changed)
	j.Skipped += int64(visited - effect.Changed)
	j.After = c.After
	if c.Last && j.Kind == job.Resend {
		j.Skipped = max(j.Skipped, j.Matched-j.Done) // a retry has delivered the others since the count
	}
	return effect, b.putStep(&j, c.At, c.Last)
}

// putStep stores a job after one of its steps. at is in Unix milliseconds.
func (b *writeBatch) putStep(j *job.Job, at int64, last bool) error {
	j.UpdatedAt = time.UnixMilli(at).UTC()
	if last {
		j.Status = job.Done
	}
	b.stepped = j
	return b.Set(keys.AppendJob(nil, j.Account, j.ID), j.Append(nil), nil)
}

func (ap *applier) controlAll(b *writeBatch, c *command.Control, effect *Effect) (err error) {
	if c.Kind == job.Purge {
		if effect.Changed, err = ap.purge(b, c); err != nil {
			return fmt.Errorf("%s: %w", c.Kind, err)
		}
		return nil
	}
	seen := make(map[delivery.ID]bool, len(c.IDs))
	for _, id := range c.IDs {
		if seen[id] {
			continue
		}
		seen[id] = true
		changed, err := ap.controlOne(b, c, id, effect)
		if err != nil {
			return fmt.Errorf("%s %s: %w", c.Kind, id, err)
		}
		if changed {
			effect.Changed++
		}
	}
	return nil
}

func (ap *applier) controlOne(b *writeBatch, c *command.Control, id delivery.ID, effect *Effect) (bool, error) {
	switch c.Kind {
	case job.Replay:
		return ap.replay(b, c, id, nil, effect)
	case job.Cancel:
		return ap.cancel(b, c, id, effect)
	}
	panic(fmt.Sprintf("state: control of kind %d", c.Kind))
}

// findFinished finds a delivery that has a final status.
func (ap *applier) findFinished(a account.ID, id delivery.ID) (Stored, bool, error) {
	for _, st := range finalStatuses {
		f, err := findAt(ap.db, keys.Place{Account: a, Status: st, ID: id})
		if !errors.Is(err, pebble.ErrNotFound) {
			return f, err == nil, err
		}
	}
	f, err := findLate(ap.db, a, id)
	if errors.Is(err, ErrNotFound) {
		return f, false, nil
	}
	return f, err == nil, err
}

// replay puts a finished delivery back into the disk queue, with the next attempt number and a
// fresh retry budget. m is a change to make with it, or nil. Jobs and changes replay only dead
// letters.
func (ap *applier) replay(b *writeBatch, c *command.Control, id delivery.ID, m *command.Amendment, effect *Effect) (bool, error) {
	f, ok, err := ap.findFinished(c.Account, id)
	if err != nil || !ok {
		return false, err
	}
	needsDeadLetter := c.Job != 0 || m != nil
	if needsDeadLetter && !f.Status.Dead() || f.Row.Count > maxReplayAttempts {
		return false, nil
	}
	w := f.Row
	var body []byte
	if !w.HasBody {
		if body, err = bodyOf(ap.db, &f); errors.Is(err, ErrNotFound) {
			return false, nil // retention dropped the body
		} else if err != nil {
			return false, err
		}
	}
	var rec delivery.Record
	if err := w.DecodeRecord(&rec); err != nil {
		return false, err
	}
	if w.OrderNumber != 0 {
		if ok, err := ap.ordering.mayRejoin(orderOf(c.Account, &rec)); !ok || err != nil {
			return false, err
		}
	}
	due := max(c.At, 0)
	if m != nil {
		if ok, err := ap.replaceRecord(c, &w, &rec, m, effect); !ok {
			return false, err
		}
		due = max(due, m.Due)
	}
	if rec.OfMessage() && ap.mirrors() {
		if c.Job != 0 {
			if settled, err := ap.settleArrived(b, &f, &rec); settled || err != nil {
				return false, err
			}
		} else if w.Arrived, err = ap.messages.hasArrived(&rec); err != nil {
			return false, err
		}
	}
	if err := ap.remove(b, &f.place, !w.HasBody); err != nil {
		return false, err
	}
	effect.noteRevived(&f)
	w.UpdatedAt, w.Replayed, w.Base, w.ReplayDue, w.Resends = c.At, true, w.Count, due, delivery.Resends{}
	w.MovedFrom, w.MovedTo = 0, 0
	b.pending++
	next := Requeued{
		Lane:     Lane{c.Account, rec.Destination()},
		Position: Position{Due: w.ReplayDue, ID: id, Attempt: uint32(w.Count) + 1},
		Unpaced:  profile.Of(&rec).Unpaced,
	}
	if next.URL, err = ap.putRetrying(b, &w, body, next); err != nil {
		return false, err
	}
	if w.OrderNumber != 0 {
		return true, ap.ordering.joinOrder(b, orderOf(c.Account, &rec), turn{
			number: w.OrderNumber, id: id, destination: next.Lane.Destination, due: next.Due, attempt: next.Attempt,
		}, max(c.At, 0)) // not next.Due, which a change can put into the future
	}
	effect.Requeued = append(effect.Requeued, next)
	return true, nil
}

// putRetrying writes the row of a replayed or resent delivery. Unless that is ordered, it also
// queues the next attempt and returns the URL hash.
func (ap *applier) putRetrying(b *writeBatch, w *delivery.Row, body []byte, next Requeued) (url uint64, err error) {
	p := keys.Place{Account: next.Lane.Account, Status: delivery.Retrying, ID: next.ID}
	w.CutShort = false
	row := delivery.AppendRow(nil, w)
	ap.touched[next.ID] = pendingRow{status: p.Status, row: row, body: body}
	if err := ap.put(b, &p, row, body); err != nil {
		return 0, err
	}
	if err := ap.messages.noteQueued(b, w, next.Due, true); err != nil || w.OrderNumber != 0 {
		return 0, err
	}
	return ap.enqueue(b, next.Lane, next.Position, w.Record)
}

// remove removes the row of a finished delivery, and its body if it is not in
// the row.
func (ap *applier) remove(b *writeBatch, p *keys.Place, body bool) error {
	ap.key = p.AppendRow(ap.key[:0])
	if err := b.Delete(ap.key, nil); err != nil || !body {
		return err
	}
	ap.key = p.AppendBody(ap.key[:0])
	return b.Delete(ap.key, nil)
}

// cancel cancels a pending delivery and reports whether it found one.
func (ap *applier) cancel(b *writeBatch, c *command.Control, id delivery.ID, effect *Effect) (bool, error) {
	if y := ap.inMemoryOf(c.Account, id); y != nil {
		w, body := y.row()
		effect.Canceled = append(effect.Canceled, b.take(y))
		return true, ap.putCanceled(b, c, id, &w, body, fromMemory)
	}
	f, err := findUnfinished(ap.db, c.Account, id)
	if errors.Is(err, pebble.ErrNotFound) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, ap.cancelStored(b, c, &f, effect)
}

// inMemoryOf returns an account's in-memory delivery that is not yet written, or nil.
func (ap *applier) inMemoryOf(a account.ID, id delivery.ID) *InMemory {
	ap.inMemory.mu.RLock()
	defer ap.inMemory.mu.RUnlock()
	if y := ap.inMemory.byID[id]; y != nil && !y.written && y.Account == a {
		return y
	}
	return nil
}

// take removes an in-memory delivery without an attempt, and returns where it was waiting.
func (b *writeBatch) take(y *InMemory) Requeued {
	b.leave(y)
	b.storeThrough = max(b.storeThrough, y.index)
	return Requeued{Lane: y.Lane(), Position: Position{Due: y.Due, ID: y.ID, Attempt: 1}, URL: y.URL()}
}

// queuedAs returns the next attempt of a stored pending delivery, and its record.
func queuedAs(a account.ID, w *delivery.Row) (at Requeued, rec delivery.Record, err error) {
	rec, due, err := decodeDue(w)
	if err != nil {
		return at, rec, err
	}
	return Requeued{
		Lane:     Lane{a, rec.Destination()},
		Position: Position{due, rec.ID, uint32(w.Count) + 1},
		URL:      rec.Target.URLHash(),
		Unpaced:  profile.Of(&rec).Unpaced,
	}, rec, nil
}

// dequeue removes an attempt from the disk queue.
func (ap *applier) dequeue(b *writeBatch, at Requeued) error {
	ap.countDequeued(at.Lane)
	ap.key = appendQueue(ap.key[:0], at.Lane, at.Position)
	return b.SingleDelete(ap.key, nil)
}

func (ap *applier) cancelStored(b *writeBatch, c *command.Control, f *Stored, effect *Effect) error {
	w := f.Row
	at, rec, err := queuedAs(c.Account, &w)
	if err != nil {
		return err
	}
	inLane := true
	if w.OrderNumber != 0 {
		k := orderOf(c.Account, &rec)
		if at.Due, inLane, err = ap.ordering.queuedAt(k, &w, at.Due); err != nil {
			return err
		}
		if err := ap.ordering.leaveOrder(b, k, w.OrderNumber, c.At); err != nil {
			return err
		}
		b.turns = slices.DeleteFunc(b.turns, func(r Requeued) bool { return r == at }) // this command may have unblocked it
	}
	if inLane {
		effect.Canceled = append(effect.Canceled, at)
		if err := ap.dequeue(b, at); err != nil {
			return err
		}
	}
	var body []byte
	if !w.HasBody {
		if body, err = bodyOf(ap.db, f); err != nil {
			return err
		}
	}
	if err := ap.removePending(b, &f.place, delivery.Canceled, body != nil); err != nil {
		return err
	}
	return ap.putCanceled(b, c, rec.ID, &w, body, fromDiskQueue)
}

// putCanceled writes the row of a delivery that was canceled. If its message has arrived before,
// only the further attempts are canceled.
func (ap *applier) putCanceled(b *writeBatch, c *command.Control, id delivery.ID, w *delivery.Row, body []byte, from origin) error {
	w.UpdatedAt = ap.behindFence(c.At)
	if err := ap.messages.noteCanceled(b, w, from, c.Unsubscribed); err != nil {
		return err
	}
	b.pending--
	status := delivery.Canceled
	if w.CutShort = w.Arrived; w.CutShort {
		status = delivery.Delivered
	}
	p := keys.PlaceOf(c.Account, status, id, w.UpdatedAt)
	return errors.Join(ap.markIfSlow(b, &p, w.UpdatedAt), ap.put(b, &p, delivery.AppendRow(nil, w), body))
}

// recordCanceled records an attempt that was in flight when its delivery was cancelled. The status
// of a send does not change. A message that has arrived is delivered.
func (ap *applier) recordCanceled(b *writeBatch, c *command.Attempt) error {
	f, err := ap.findCanceled(c)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil || f.Row.Count != c.Number-1 {
		return err
	}
	w := f.Row
	dropCallbacks(c)
	if err := ap.redactLate(c, &w); err != nil {
		return err
	}
	if err := ap.messages.noteAttempt(b, c, &w, fromCanceled); err != nil {
		return err
	}
	var rec delivery.Record
	if err := w.DecodeRecord(&rec); err != nil {
		return err
	}
	b.late, b.repeated = true, !rec.OfMessage() || w.Arrived
	b.attempt = attemptRecords{rec.Destination(), w.Record, c.Record}
	w.Count, w.Attempts = c.Number, append(append([]byte(nil), w.Attempts...), c.Record...)
	if c.Status == delivery.Delivered && c.URL != "" && ap.mirrors() {
		if err := ap.remove(b, &f.place, false); err != nil {
			return err
		}
		f.place.Status = delivery.Delivered
	}
	row := delivery.AppendRow(nil, &w)
	ap.touched[c.ID] = pendingRow{status: f.place.Status, row: row}
	return ap.put(b, &f.place, row, nil)
}

// findCanceled finds the cancelled delivery of an attempt, as of this point of the batch.
func (ap *applier) findCanceled(c *command.Attempt) (Stored, error) {
	if t := ap.touched[c.ID]; t.status == delivery.Delivered {
		return Stored{}, pebble.ErrNotFound
	} else if t.status == delivery.Canceled {
		w, err := delivery.DecodeRow(t.row)
		return Stored{Status: t.status, Row: w, place: keys.PlaceOf(c.Account, t.status, c.ID, w.UpdatedAt)}, err
	}
	f, ok, err := ap.findFinished(c.Account, c.ID)
	if err == nil && (!ok || f.Status != delivery.Canceled && !f.Row.CutShort) {
		err = pebble.ErrNotFound
	}
	return f, err
}

package state

import (
	"bytes"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state/internal/history"
)

func (ap *applier) applyDrop(b *writeBatch, e *Entry, c command.DropHistory) error {
	if e.Ignored = !ap.dir.Has(c.Account); e.Ignored {
		return nil
	}
	return ap.history.Drop(b.Batch, &c, ap.inMemory.messages(c.Account))
}

func (ap *applier) applyExpunge(b *writeBatch, e *Entry, c command.Expunge) error {
	if e.Ignored = !ap.dir.Has(c.Account); e.Ignored {
		return nil
	}
	if c.Attempt.IsZero() {
		_, err := ap.erase(b, e, &command.Erase{Account: c.Account, At: c.At, Messages: []delivery.ID{c.Message}})
		return err
	}
	id, err := ap.history.ExpungeResponse(b.Batch, c.Account, c.Message, c.Attempt)
	if e.Ignored = errors.Is(err, fanout.ErrNotFound); e.Ignored {
		return nil // dropped since the proposal
	}
	if err != nil || id.IsZero() {
		return err
	}
	return ap.eraseInRow(b.Batch, c.Account, id, func(at *delivery.Attempt) bool {
		return fanout.AttemptID(id, at) == fanout.IDOf(c.Attempt)
	})
}

func (ap *applier) applyErase(b *writeBatch, e *Entry, c command.Erase) error {
	if e.Ignored = !ap.dir.Has(c.Account); e.Ignored {
		return nil
	}
	j, isStep := ap.jobs.get(c.Account, c.Job)
	if e.Ignored = c.Job != 0 && (!isStep || j.Status != job.Running); e.Ignored {
		return nil // the job was canceled before this step
	}
	expunged, err := ap.erase(b, e, &c)
	if err != nil || !isStep {
		return err
	}
	j.Done, e.Ignored = j.Done+expunged, false
	if c.Last {
		j.Matched = j.Done // counting them first would delay the erasure
	}
	return b.putStep(&j, c.At, c.Last)
}

// erase erases the payloads and responses of messages, and cancels their pending deliveries. It
// counts the messages that were not expunged before.
func (ap *applier) erase(b *writeBatch, e *Entry, c *command.Erase) (expunged int64, err error) {
	if ap.mirrors() {
		if err := ap.eraseResponses(b, c); err != nil {
			return 0, err
		}
	}
	cancel := command.Control{Kind: job.Cancel, Account: c.Account, At: c.At}
	erased := make(map[delivery.ID]bool)
	for _, id := range c.Messages {
		again, err := ap.history.ExpungePayload(b.Batch, c.Account, id)
		if errors.Is(err, fanout.ErrNotFound) {
			continue // dropped since the proposal
		}
		held, readErr := history.NewReader(ap.db).Held(c.Account, id, fanout.ID{})
		if err := errors.Join(err, readErr); err != nil {
			return 0, err
		}
		if !again {
			expunged++
		}
		erased[id], cancel.IDs = true, append(cancel.IDs, held...)
	}
	e.Ignored = len(erased) == 0 && !b.erases
	if len(erased) == 0 {
		return 0, nil
	}
	for _, y := range ap.inMemory.ofAccount(c.Account) {
		if erased[y.MessageID()] {
			cancel.IDs = append(cancel.IDs, y.ID)
		}
	}
	return expunged, ap.applyControl(b, e, cancel)
}

// eraseResponses erases the responses to messages, and their copies in the rows of deliveries.
//
// It commits them ahead of b, because canceling a delivery reads its row from Pebble and writes it
// again. A crash between the two batches repeats the entry, with the same result.
func (ap *applier) eraseResponses(b *writeBatch, c *command.Erase) error {
	ahead, rows := ap.db.NewBatch(), slices.Clone(c.Deliveries)
	defer ahead.Close()
	for _, id := range c.Messages {
		failed, err := ap.history.ExpungeResponses(ahead, c.Account, id)
		if err != nil {
			return err
		}
		rows = append(rows, failed...)
	}
	for _, id := range rows {
		if err := ap.eraseInRow(ahead, c.Account, id, hasResponse); err != nil {
			return err
		}
	}
	b.erases = !ahead.Empty()
	return ap.filter.Commit(ahead)
}

func hasResponse(at *delivery.Attempt) bool {
	return len(at.ResponseBody) > 0 || len(at.ResponseHeaders) > 0
}

func eraseResponse(at *delivery.Attempt) {
	at.ResponseBody, at.ResponseHeaders, at.BodyTruncated, at.HistoryTruncated = nil, nil, false, false
}

// eraseInRow erases the responses of the selected attempts in a delivery's row.
func (ap *applier) eraseInRow(b *pebble.Batch, a account.ID, id delivery.ID, selected func(*delivery.Attempt) bool) error {
	f, err := findStored(ap.db, a, id)
	if errors.Is(err, ErrNotFound) {
		return nil // deliveries have their own retention
	}
	if err != nil {
		return err
	}
	attempts, err := f.Row.DecodeAttempts()
	if err != nil {
		return err
	}
	var encoded []byte
	for i := range attempts {
		if selected(&attempts[i]) {
			eraseResponse(&attempts[i])
		}
		encoded = delivery.AppendAttempt(encoded, &attempts[i])
	}
	if bytes.Equal(encoded, f.Row.Attempts) {
		return nil // a queued row must be written only once
	}
	f.Row.Attempts = encoded
	return b.Set(f.place.AppendRow(nil), delivery.AppendRow(nil, &f.Row), nil)
}

// redactLate erases the response of an attempt that was in flight when its message was expunged. w
// is the row of its delivery.
func (ap *applier) redactLate(c *command.Attempt, w *delivery.Row) error {
	var rec delivery.Record
	if err := w.DecodeRecord(&rec); err != nil || !rec.OfMessage() || !ap.mirrors() {
		return err
	}
	m, err := history.NewReader(ap.db).Message(c.Account, rec.Message.ID)
	if err != nil && !errors.Is(err, fanout.ErrNotFound) || err == nil && !m.Expunged {
		return err
	}
	r := wire.NewReader(c.Record)
	at := delivery.ReadAttempt(&r) // validated with the command
	eraseResponse(&at)
	c.Record, c.Response, c.Request = delivery.AppendAttempt(nil, &at), nil, nil
	return nil
}

// ProbeExpunge reads the rows that an expunge changes. Like the other probes, it reports only
// damage.
func (s *State) ProbeExpunge(c *command.Expunge) error {
	if c.Attempt.IsZero() {
		_, _, err := s.probeMessage(c.Account, c.Message)
		return onlyDamage(err)
	}
	at, err := s.History().Attempt(c.Account, c.Message, c.Attempt, false)
	if err == nil {
		_, err = findStored(s.db, c.Account, at.Delivery)
	}
	return onlyDamage(err)
}

// probeMessage reads what erasing a message changes. It returns the number of those attempts and
// deliveries, and whether the message is erased already.
func (s *State) probeMessage(a account.ID, id delivery.ID) (rows int, erased bool, err error) {
	m, err := s.History().Message(a, id)
	if err != nil {
		return 0, false, err
	}
	responses, failed, err := s.History().Responses(a, id)
	if err != nil {
		return 0, false, err
	}
	held, err := s.History().Held(a, id, fanout.ID{})
	if err == nil {
		err = s.ProbeControl(&command.Control{Kind: job.Cancel, Account: a, IDs: slices.Concat(held, failed)})
	}
	return responses + len(failed) + len(held), m.Expunged && responses+len(failed) == 0, err
}

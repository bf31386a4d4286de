package state

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state/internal/history"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// Payload returns the stored payload for a delivery of a message, or [fanout.ErrPayloadGone]. rec
// is the record of f. A payload does not expire for a pending delivery. An in-memory delivery needs
// no read from Pebble.
func (s *State) Payload(f *Stored, rec *delivery.Record, now time.Time) (payload []byte, sealed bool, err error) {
	return f.Payload(s.History().Payload, rec, now)
}

// Payload is [State.Payload] with a function that reads the payload of a stored message.
func (f *Stored) Payload(read func(a account.ID, message delivery.ID, now int64) ([]byte, bool, error), rec *delivery.Record, now time.Time) (payload []byte, sealed bool, err error) {
	if m := f.message; m != nil {
		return m.Payload, m.Sealed, nil
	}
	if !f.Status.Final() {
		now = time.Time{}
	}
	return read(account.ID(rec.Account), rec.Message.ID, now.UnixMilli())
}

// PayloadExpiry returns when the payload of a delivery's message expires, in Unix milliseconds.
func (s *State) PayloadExpiry(f *Stored, rec *delivery.Record) (int64, error) {
	if f.message != nil {
		return f.message.ExpiresAt, nil
	}
	m, err := s.History().Message(account.ID(rec.Account), rec.Message.ID)
	return m.ExpiresAt, err
}

// EventID returns the event id of a delivery's message. It looks in memory first, because a first
// attempt can end before the message is written.
func (s *State) EventID(rec *delivery.Record) (string, error) {
	if _, f, _ := s.inMemory.get(rec.ID); f.message != nil {
		return f.message.EventID, nil
	}
	m, err := s.History().Message(account.ID(rec.Account), rec.Message.ID)
	return m.EventID, err
}

// A messageWriter creates the deliveries of messages, and reports their progress to the history. It
// is part of the applier.
type messageWriter struct {
	applier *applier

	attempted     fanout.ID // the endpoint of the last attempt that was added to the history
	attemptedApp  fanout.ID // that endpoint's application
	attemptedTest bool      // that attempt is of a test event

	// Scratch values.
	record   delivery.Record
	delivery history.Delivery
}

// decode sets e.Deliveries from a Message or a Resend, or e.Ignored if the account is deleted.
func (mw *messageWriter) decode(e *Entry) error {
	r := e.payload
	if e.kind == command.KindResend {
		c, err := command.ReadResend(&r)
		if err != nil {
			return err
		}
		return mw.decodeDeliveries(e, c.Account, c.Records)
	}
	m, err := command.ReadMessage(&r)
	if err != nil {
		return err
	}
	e.message = &m
	return mw.decodeDeliveries(e, m.Account, m.Records)
}

func (mw *messageWriter) decodeDeliveries(e *Entry, a account.ID, records [][]byte) error {
	if e.Ignored = !mw.applier.dir.Has(a); e.Ignored {
		return nil
	}
	e.Deliveries = make([]*InMemory, len(records))
	all := make([]InMemory, len(records)) // one allocation
	for i, record := range records {
		d, err := mw.describe(record)
		if err != nil {
			return err
		}
		if d == nil || d.Account != a {
			return fmt.Errorf("delivery %d belongs to no message of %s: %w", i, a, wire.ErrMalformed)
		}
		all[i] = InMemory{
			ID: d.ID, Account: a, Due: mw.record.NotBefore,
			Accept:  command.Accept{Destination: mw.record.Destination(), Record: record},
			message: e.message, index: e.Index, position: mw.applier.logBytes,
		}
		all[i].Accept.Ordered = mw.record.OrderingKey != ""
		e.Deliveries[i] = &all[i]
	}
	return nil
}

// applyMessage stores a message with its idempotency key. Its deliveries stay in memory, unless they
// are ordered.
func (ap *applier) applyMessage(b *writeBatch, e *Entry) error {
	if e.Ignored {
		return nil
	}
	m := e.message
	if m.Idempotent {
		ap.key = keys.AppendIdempotency(ap.key[:0], keys.BucketOf(m.ID.UnixMilli()), m.Account, m.Hash)
		if err := b.Set(ap.key, m.ID[:], nil); err != nil {
			return err
		}
	}
	stored := history.Message{
		Account: m.Account, ID: m.ID, App: m.App,
		EventID: m.EventID, EventType: m.EventType, Channels: m.Channels, Tags: m.Tags,
		ExpiresAt: m.ExpiresAt, Raw: m.Raw, Sealed: m.Sealed, ReplayFrom: m.ReplayFrom,
		Tracked: m.Tracked, Skipped: m.Skipped, Pooled: m.Pooled, ContentType: m.ContentType,
		Received: m.Received, Polled: m.Polled,
	}
	if err := ap.history.Place(b.Batch, &stored, m.Lineage); err != nil {
		return err
	}
	err := ap.history.PutMessage(b.Batch, &stored, m.Payload)
	for _, y := range e.Deliveries {
		if y.Accept.Ordered && err == nil {
			err = ap.store(b, y)
		}
	}
	return err
}

// applyResend applies a resend of release 0.2.0. It cancels the original deliveries, and writes the
// new ones to the disk queue.
func (ap *applier) applyResend(b *writeBatch, e *Entry, c command.Resend) error {
	if e.Ignored {
		return nil
	}
	cancel := command.Control{Kind: job.Cancel, Account: c.Account, At: c.At}
	for _, record := range c.Records {
		d, err := ap.messages.describe(record)
		if err != nil {
			return err
		}
		cancel.IDs = append(cancel.IDs, d.Message.ForEndpoint(d.Endpoint))
	}
	if err := ap.applyControl(b, e, cancel); err != nil {
		return err
	}
	for _, y := range e.Deliveries {
		if err := ap.store(b, y); err != nil {
			return err
		}
	}
	return nil
}

// describe returns the history's view of an encoded record, or nil for the delivery of a send. The
// result is valid until the next call.
func (mw *messageWriter) describe(record []byte) (*history.Delivery, error) {
	if !delivery.HasParts(record) {
		return nil, nil
	}
	w, rec := delivery.Row{Record: record}, &mw.record
	if err := w.DecodeRecord(rec); err != nil || !rec.OfMessage() {
		return nil, err
	}
	m := &rec.Message
	mw.delivery = history.Delivery{
		Account: account.ID(rec.Account), ID: rec.ID, Message: m.ID,
		App: fanout.ID(m.App), Endpoint: fanout.ID(m.Endpoint),
		EventType: m.EventType, Channels: m.Channels, Tags: m.Tags, Pooled: m.Pooled, Manual: m.Manual, Sealed: rec.Sealed,
		Mirrored: mw.applier.mirrors() && !m.Manual, Uncounted: m.Test && mw.applier.stamp.Version >= protocol.Release0_12,
	}
	return &mw.delivery, nil
}

// An origin is where a delivery was before a command changed it.
type origin uint8

const (
	fromMemory origin = iota
	fromDiskQueue
	fromCanceled
)

// describeRow is describe for a delivery that a command is changing.
func (mw *messageWriter) describeRow(w *delivery.Row, from origin) (*history.Delivery, error) {
	d, err := mw.describe(w.Record)
	if d != nil {
		d.Stored, d.Arrived = from == fromDiskQueue, w.Arrived
		d.Irregular = w.Replayed || w.Resends.Any() || from == fromCanceled
	}
	return d, err
}

// hasArrived reports whether an attempt of a delivery's message has succeeded at its endpoint. It
// sees only committed batches.
func (mw *messageWriter) hasArrived(rec *delivery.Record) (bool, error) {
	return history.NewReader(mw.applier.db).Arrived(account.ID(rec.Account), rec.Message.ID, rec.Message.Endpoint)
}

// noteQueued reports that a delivery entered the disk queue without an attempt. again means that
// it may be listed already.
func (mw *messageWriter) noteQueued(b *writeBatch, w *delivery.Row, due int64, again bool) error {
	d, err := mw.describe(w.Record)
	if d == nil {
		return err
	}
	if err := mw.applier.history.Hold(b.Batch, d, due); err != nil || !mw.applier.mirrors() {
		return err
	}
	d.Irregular = again
	return mw.applier.history.List(b.Batch, d, w.Count > 0)
}

// cancelReasons are the errors that the history shows for a delivery that a command has canceled.
var cancelReasons = map[command.Kind]string{
	command.KindControl: fanout.CanceledOnRequest,
	command.KindExpunge: fanout.PayloadExpunged,
	command.KindErase:   fanout.PayloadExpunged,
}

// noteCanceled reports that a delivery was canceled. Its reason becomes an attempt, so that the lists show it.
func (mw *messageWriter) noteCanceled(b *writeBatch, w *delivery.Row, from origin, isUnsubscribed bool) error {
	d, err := mw.describeRow(w, from)
	if d == nil {
		return err
	}
	reason := cancelReasons[b.kind]
	if !d.Mirrored || d.Arrived || reason == "" {
		return mw.applier.history.End(b.Batch, d)
	}
	if isUnsubscribed {
		reason = fanout.NotSubscribed
	} else if b.kind == command.KindControl {
		if deleted, err := mw.applier.Records().Get(d.Account, record.DeletedEndpoint.Key(d.App, d.Endpoint)); err != nil {
			return err
		} else if deleted != nil {
			reason = fanout.NotSentToDeleted
		}
	}
	at := w.UpdatedAt
	if mw.knowsCanceled() { // the latest attempt in the history decides the status, and the clock may have gone back
		attempts, _ := w.DecodeAttempts() // malformed attempts have no time
		for i := range attempts {
			at = max(at, attempts[i].CreatedAt.UnixMilli()+1)
		}
	}
	return mw.noteEnded(b, d, reason, at)
}

// noteEnded adds the reason why a request has given up a delivery to the history. d is the last result of describe.
func (mw *messageWriter) noteEnded(b *writeBatch, d *history.Delivery, reason string, at int64) error {
	d.Irregular = true
	ended := delivery.Attempt{Outcome: delivery.OutcomeRejected, Error: reason, CreatedAt: time.UnixMilli(at)}
	ended.StartedAt, ended.Withheld = ended.CreatedAt, mw.knowsCanceled() && fanout.IsCancellation(reason)
	return mw.applier.history.PutAttempt(b.Batch, d, mw.record.Target.URL, &ended, false)
}

// knowsCanceled reports whether the history may tell a canceled message from one that has failed.
func (mw *messageWriter) knowsCanceled() bool {
	return mw.applier.stamp.Version >= protocol.Release0_12
}

// noteAttempt reports an attempt that was added to a delivery's row.
func (mw *messageWriter) noteAttempt(b *writeBatch, c *command.Attempt, w *delivery.Row, from origin) error {
	d, err := mw.describeRow(w, from)
	switch {
	case d == nil, c.URL == "" && from == fromCanceled:
		return err
	case c.URL == "" && c.Status == delivery.Retrying: // it was filtered, but a resend or its plan keeps it pending
		return mw.applier.history.Hold(b.Batch, d, c.NextDue)
	case c.URL == "":
		return mw.applier.history.End(b.Batch, d)
	}
	mw.attempted, mw.attemptedApp, mw.attemptedTest = d.Endpoint, d.App, mw.record.Message.Test
	r := wire.NewReader(c.Record)
	attempt := delivery.ReadAttempt(&r) // validated with the command
	if from == fromCanceled && attempt.IsUnsent() {
		return nil // the cancellation has left its own reason
	}
	if from == fromCanceled && !attempt.Succeeded() && mw.knowsCanceled() {
		attempt.Warnings = append(attempt.Warnings, history.CanceledMeanwhile)
	}
	attempt.ResponseBody, attempt.NextAttemptAt = c.Response, time.UnixMilli(c.NextDue).UTC()
	retrying := c.Status == delivery.Retrying && from != fromCanceled
	if len(c.Request) > 0 {
		if err := mw.applier.history.PutRequest(b.Batch, d, &attempt, c.Request, c.RequestExpiresAt); err != nil {
			return err
		}
	}
	return mw.applier.history.PutAttempt(b.Batch, d, c.URL, &attempt, retrying)
}

// WaitingAt returns the in-memory deliveries to an endpoint.
func (s *State) WaitingAt(a account.ID, endpoint fanout.ID) []WaitingMessage {
	lane := LaneOfEndpoint(a, endpoint).Destination
	return s.inMemory.waiting(a, func(y *InMemory) (fanout.ID, bool) { return endpoint, y.Accept.Destination == lane })
}

// WaitingWith returns the in-memory deliveries of an application's messages that pick selects.
func (s *State) WaitingWith(a account.ID, app fanout.ID, pick func(message delivery.ID) bool) []WaitingMessage {
	var rec delivery.Record
	return s.inMemory.waiting(a, func(y *InMemory) (fanout.ID, bool) {
		if w := (delivery.Row{Record: y.Accept.Record}); y.message.App != app || !pick(y.message.ID) || w.DecodeRecord(&rec) != nil {
			return fanout.ID{}, false
		}
		return rec.Message.Endpoint, true
	})
}

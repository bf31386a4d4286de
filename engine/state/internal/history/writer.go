package history

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// A Delivery describes the delivery of a message to an endpoint.
type Delivery struct {
	Account       account.ID
	ID, Message   delivery.ID
	App, Endpoint fanout.ID
	EventType     string
	Channels      []string
	Tags          []string
	Pooled        bool // as its message
	Manual        bool // a resend of release 0.2.0, which cancels the scheduled delivery
	Sealed        bool // response bodies are encrypted under ID
	Stored        bool // it had a pending row in Pebble, and so a hold
	Irregular     bool // it was replayed, resent or canceled, so its class must be looked up
	Arrived       bool // an earlier attempt has succeeded
	Uncounted     bool // Stats leaves out its attempts; from protocol.Release0_12 on

	// Mirrored means that it is the only delivery of its message at the endpoint, and the class of
	// the message follows its status. That is the case from protocol.Release0_3 on.
	Mirrored bool
}

func (d *Delivery) appendKey(dst []byte, space byte, id delivery.ID) []byte {
	dst = append(appendMessageKey(dst, space, d.Account, d.Message), d.Endpoint[:]...)
	return append(dst, id[:]...)
}

// A Writer adds messages and attempts to the applier's batches. The result does not depend on where
// a batch ends. Only one goroutine may use it, and it keeps none of its arguments.
type Writer struct {
	db *pebbledb.DB

	progress map[destination]class   // changes of the current batch
	tails    map[tailKey]fanout.Tail // the same

	places     []place // of the current item; the first is in the list without a channel or tag
	key, value []byte  // scratch buffers
	recent     recentHashes
}

// A destination is a message at an endpoint.
type destination struct {
	account account.ID
	message delivery.ID
	list    hash
}

// NewWriter returns a Writer for batches of db.
func NewWriter(db *pebbledb.DB) Writer {
	return Writer{db: db, progress: make(map[destination]class), tails: make(map[tailKey]fanout.Tail)}
}

// EndBatch ends a batch. The batch must be written before the Writer is used again.
func (w *Writer) EndBatch() {
	clear(w.progress)
	clear(w.tails)
}

// PutMessage stores a new message.
func (w *Writer) PutMessage(b *pebble.Batch, m *Message, payload []byte) error {
	w.key, w.value = appendMessageKey(w.key[:0], keys.SpaceMessage, m.Account, m.ID), m.append(w.value[:0])
	if err := b.Set(w.key, w.value, nil); err != nil {
		return err
	}
	w.key = m.appendPayloadKey(w.key[:0])
	if err := b.Set(w.key, payload, nil); err != nil {
		return err
	}
	if m.EventID != "" {
		w.key = m.appendEventIDKey(w.key[:0])
		if err := b.Set(w.key, m.ID[:], nil); err != nil {
			return err
		}
	}
	w.setPlaces(m.App, fanout.ID{}, m.Channels, m.Tags, m.EventType, m.Pooled)
	return w.index(b, &entry{keys.SpaceMessageIndex, m.Account, 0, m.ID}, nil)
}

// PutAttempt stores an attempt and updates the delivery's hold. retrying means that the delivery is
// still pending. PutAttempt reads from Pebble only for a manual or irregular delivery.
func (w *Writer) PutAttempt(b *pebble.Batch, d *Delivery, url string, made *delivery.Attempt, retrying bool) (err error) {
	at := newAttempt(d, url, made)
	next := failed
	switch {
	case (at.Status == fanout.Success || d.Arrived) && !retrying:
		next = succeeded
	case retrying:
		next, at.Next = sending, made.NextAttemptAt
	case at.leaves() == fanout.Canceled:
		next = canceled
	}
	at.Record.NextAttemptAt = at.Next
	id, _ := fanout.AttemptID(d.ID, made).Short()
	if err := w.putValues(b, d, id, &at); err != nil {
		return err
	}

	w.setPlaces(d.App, d.Endpoint, d.Channels, d.Tags, d.EventType, d.Pooled)
	w.value = append(w.value[:0], d.Message[:]...)
	if d.Uncounted {
		w.value = append(w.value, uncountedMark)
	}
	if err := w.index(b, &entry{keys.SpaceAttemptIndex, d.Account, at.class(), id}, w.value); err != nil {
		return err
	}
	var n pebbledb.Counts
	n[at.class()&attemptFailed]++
	list := w.places[0].list
	if at.Status == fanout.Canceled {
		list = list.ofCanceled()
	}
	w.key, w.value = appendCounterKey(w.key[:0], d.Account, list, id.UnixMilli()), n.Append(w.value[:0])
	if !at.isUnsent() && !d.Uncounted {
		if err := b.Merge(w.key, w.value, nil); err != nil {
			return err
		}
	}

	was := absent
	if made.Number > 1 {
		was = sending
	} else if d.Stored && d.Mirrored {
		was = unattempted
	}
	if err := w.move(b, d, was, next); err != nil {
		return err
	}
	if retrying {
		return w.Hold(b, d, made.NextAttemptAt.UnixMilli())
	}
	return w.release(b, d)
}

// PutUnlisted is PutAttempt for the last attempt of a finished delivery, unless its message is
// listed at the endpoint or no longer stored.
func (w *Writer) PutUnlisted(b *pebble.Batch, d *Delivery, url string, made *delivery.Attempt) error {
	if c, err := w.findClass(d); err != nil || c != absent {
		return err
	}
	if stored, err := w.db.Has(appendMessageKey(nil, keys.SpaceMessage, d.Account, d.Message)); err != nil || !stored {
		return err
	}
	return w.PutAttempt(b, d, url, made, false)
}

func newAttempt(d *Delivery, url string, made *delivery.Attempt) (at Attempt) {
	at.URL, at.HTTPStatus, at.Duration, at.Manual = url, made.HTTPStatus, made.Latency, d.Manual || made.Manual
	if made.Withheld {
		at.Status = fanout.Canceled
	} else if made.Outcome != delivery.OutcomeDelivered {
		at.Status = fanout.Fail
	}
	if d.Mirrored && (made.Number != 0 || made.Withheld) { // release 0.2.0 cannot read a record
		at.Record = *made
		at.Record.URL, at.Record.ResponseBody = "", nil
		at.Record.BodyTruncated, at.Record.HistoryTruncated = made.HistoryTruncated, false
	}
	if made.HTTPStatus != 0 || at.hasRecord() {
		at.Response = made.ResponseBody
		if at.hasResponse() {
			at.Delivery, at.Sealed = d.ID, d.Sealed
		}
	} else {
		at.Response = []byte(made.Error)
	}
	at.apart = len(at.Response) > inlineResponseBytes
	return at
}

// putValues writes an attempt and its response.
func (w *Writer) putValues(b *pebble.Batch, d *Delivery, id delivery.ID, at *Attempt) error {
	w.key, w.value = d.appendKey(w.key[:0], keys.SpaceAttempt, id), at.append(w.value[:0])
	if err := b.Set(w.key, w.value, nil); err != nil || !at.apart {
		return err
	}
	w.key[0] = keys.SpaceResponse
	return b.Set(w.key, at.Response, nil)
}

// Hold notes that a delivery is pending in Pebble, which protects its message from retention. due
// is the time of its next attempt in Unix milliseconds.
func (w *Writer) Hold(b *pebble.Batch, d *Delivery, due int64) error {
	w.key, w.value = d.appendKey(w.key[:0], keys.SpaceHold, d.ID), binary.AppendVarint(w.value[:0], due)
	return b.Set(w.key, w.value, nil)
}

// List lists a pending delivery in Pebble at its endpoint. attempted means that its row has attempts.
func (w *Writer) List(b *pebble.Batch, d *Delivery, attempted bool) error {
	next := unattempted
	if d.Irregular && !attempted {
		was, err := w.findClass(d)
		attempted = was > unattempted
		if err != nil {
			return err
		}
	}
	if attempted {
		next = sending
	}
	return w.move(b, d, absent, next)
}

// release removes a delivery's hold, if it has one.
func (w *Writer) release(b *pebble.Batch, d *Delivery) error {
	if !d.Stored {
		return nil
	}
	w.key = d.appendKey(w.key[:0], keys.SpaceHold, d.ID)
	return b.Delete(w.key, nil)
}

// End notes that a delivery has ended without a further attempt.
func (w *Writer) End(b *pebble.Batch, d *Delivery) (err error) {
	if err := w.release(b, d); err != nil || d.Manual {
		return err
	}
	d.Irregular = true
	switch was, err := w.findClass(d); {
	case err != nil:
		return err
	case d.Arrived:
		return w.move(b, d, was, succeeded)
	case was == sending:
		return w.move(b, d, was, failed)
	case was == unattempted:
		return w.move(b, d, was, absent)
	}
	return nil
}

func (w *Writer) setPlaces(app, endpoint fanout.ID, channels, tags []string, eventType string, pooled bool) {
	t := w.recent.typeHash(eventType)
	w.places = appendPlaces(w.places[:0], w.recent.list(app, endpoint), t, pooled)
	for _, c := range channels {
		w.places = appendPlaces(w.places, hashOf(app, endpoint, c), t, pooled)
	}
	for _, tag := range tags {
		w.places = appendPlaces(w.places, tagList(app, endpoint, tag), t, pooled)
	}
}

// index adds an entry at the current places.
func (w *Writer) index(b *pebble.Batch, e *entry, value []byte) error {
	for _, at := range w.places {
		w.key = e.appendKey(w.key[:0], at)
		if err := b.Set(w.key, value, nil); err != nil {
			return err
		}
	}
	return nil
}

package history

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keyfilter"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// A Reader reads committed messages and attempts. It is safe for concurrent use, and its results
// belong to the caller.
type Reader struct {
	db     *pebbledb.DB
	filter *keyfilter.Filter // of EventIDSpaces, or nil
	moves  *int              // if not nil, counts the seeks and steps of cursors

	inMemory []Waiting
	cache    *Cache                                      // or nil
	isEnded  func(a account.ID, endpoint fanout.ID) bool // see WithEnded; or nil
}

// NewReader returns a Reader of db.
func NewReader(db *pebbledb.DB) Reader { return Reader{db: db} }

// NewFilteredReader returns a Reader of db that asks filter before it looks up an eventId.
func NewFilteredReader(db *pebbledb.DB, filter *keyfilter.Filter) Reader {
	return Reader{db: db, filter: filter}
}

// With returns a Reader that adds in-memory deliveries to the progress of messages and to Stats.
func (r Reader) With(inMemory []Waiting) Reader {
	r.inMemory = inMemory
	return r
}

// WithEnded returns a Reader for which no message waits at the endpoints that isEnded reports.
func (r Reader) WithEnded(isEnded func(a account.ID, endpoint fanout.ID) bool) Reader {
	r.isEnded = isEnded
	return r
}

// IsEnded reports whether an endpoint is one of those of WithEnded.
func (r Reader) IsEnded(a account.ID, endpoint fanout.ID) bool {
	return r.isEnded != nil && r.isEnded(a, endpoint)
}

// Message returns a message, or fanout.ErrNotFound.
func (r Reader) Message(a account.ID, id delivery.ID) (Message, error) {
	value, err := r.db.GetCopy(appendMessageKey(nil, keys.SpaceMessage, a, id))
	if errors.Is(err, pebble.ErrNotFound) {
		return Message{}, fanout.ErrNotFound
	}
	if err != nil {
		return Message{}, fmt.Errorf("history: read a message: %w", err)
	}
	return decodeMessage(a, id, value)
}

// EventIDs returns the eventId of each delivery's message, or "". It is fastest if the messages follow each other.
func (r Reader) EventIDs(a account.ID, list []delivery.Delivery) ([]string, error) {
	eventIDs := make([]string, len(list))
	return eventIDs, r.read(a, func(v *view) {
		for i := range list {
			if id := list[i].Message.ID; !id.IsZero() {
				m, _ := v.storedMessage(id)
				eventIDs[i] = m.EventID
			}
		}
	})
}

// Payload returns a message's stored payload, or fanout.ErrPayloadGone. now is in Unix
// milliseconds.
func (r Reader) Payload(a account.ID, id delivery.ID, now int64) (payload []byte, sealed bool, err error) {
	m, err := r.Message(a, id)
	if errors.Is(err, fanout.ErrNotFound) {
		return nil, false, fanout.ErrPayloadGone
	}
	if err == nil {
		payload, err = r.PayloadOf(&m, now)
	}
	return payload, m.Sealed, err
}

// PayloadOf is like Payload for a message that was already read.
func (r Reader) PayloadOf(m *Message, now int64) ([]byte, error) {
	if m.payloadGone(now) {
		return nil, fanout.ErrPayloadGone
	}
	payload, err := r.db.GetCopy(m.appendPayloadKey(nil))
	if errors.Is(err, pebble.ErrNotFound) {
		err = fanout.ErrPayloadGone
	}
	return payload, err
}

func orNotFound(err error, found bool) error {
	if err == nil && !found {
		return fanout.ErrNotFound
	}
	return err
}

// Attempt returns an attempt of a message, or fanout.ErrNotFound.
func (r Reader) Attempt(a account.ID, message, id delivery.ID, withResponse bool) (at Attempt, err error) {
	found := false
	err = r.read(a, func(v *view) {
		for endpoint := range v.in(keys.SpaceAttempt).groups(appendMessageKey(nil, keys.SpaceAttempt, a, message), endpointEnd) {
			if at, found = v.attempt(withID(endpoint, id), withResponse); found {
				return
			}
		}
	})
	return at, orNotFound(err, found)
}

// Held returns a message's pending deliveries to an endpoint, or to all if endpoint is zero. It
// does not know in-memory deliveries.
func (r Reader) Held(a account.ID, message delivery.ID, endpoint fanout.ID) (ids []delivery.ID, err error) {
	err = r.read(a, func(v *view) {
		for key := range v.in(keys.SpaceHold).under(endpointPrefix(keys.SpaceHold, a, message, endpoint)) {
			ids = append(ids, lastID(key))
		}
	})
	return ids, err
}

// HoldOf returns the due time that a pending delivery has in the history, or false if it has no hold.
func (r Reader) HoldOf(a account.ID, message delivery.ID, endpoint fanout.ID, id delivery.ID) (due int64, held bool, err error) {
	err = r.read(a, func(v *view) {
		holds := v.in(keys.SpaceHold)
		if held = holds.find(withID(endpointPrefix(keys.SpaceHold, a, message, endpoint), id)); held {
			due = holds.due()
		}
	})
	return due, held, err
}

func (v *view) message(id delivery.ID) (Message, bool) {
	if m, ok := v.reader.cache.get(id); ok {
		return m, true
	}
	m, ok := v.storedMessage(id)
	if ok {
		v.reader.cache.add(&m)
	}
	return m, ok
}

// storedMessage is message without the cache.
func (v *view) storedMessage(id delivery.ID) (Message, bool) {
	c := v.in(keys.SpaceMessage)
	if !c.find(withID(c.prefix, id)) {
		return Message{}, false
	}
	m, err := decodeMessage(v.account, id, bytes.Clone(c.value()))
	return m, v.check(c.key(), err)
}

// attempt decodes the attempt at the cursor. The result is valid until the next move.
func (c *cursor) attempt() Attempt {
	at, err := decodeAttempt(c.key(), c.value())
	c.view.check(c.key(), err)
	return at
}

func (v *view) attempt(key []byte, withResponse bool) (Attempt, bool) {
	c := v.in(keys.SpaceAttempt)
	if !c.find(key) {
		return Attempt{}, false
	}
	at, err := decodeAttempt(key, bytes.Clone(c.value()))
	if !withResponse {
		at.Response, at.Record.ResponseHeaders = nil, nil
	} else if at.HTTPStatus == 0 && at.hasRecord() && !at.Expunged && !at.hasException() {
		at.Response = []byte(at.Record.Error)
	} else if at.apart {
		if responses := v.in(keys.SpaceResponse); responses.find(inSpace(keys.SpaceResponse, key)) {
			at.Response = bytes.Clone(responses.value())
		}
	}
	return at, v.check(key, err)
}

package history

import (
	"bytes"
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// requestPrefix returns the prefix of the requests that transformations have made of a message. They
// repeat its payload, so their keys begin alike, and retention drops them by the same rules.
func (m Message) requestPrefix() []byte {
	m.Tracked = true // an attempt knows only the message's expiry
	return append(binary.BigEndian.AppendUint16(keys.AppendAccount(nil, keys.SpaceRequest, m.Account), uint16(m.period())), m.ID[:]...)
}

func (m *Message) requestKey(endpoint fanout.ID, attempt delivery.ID) []byte {
	return append(append(m.requestPrefix(), endpoint[:]...), attempt[:]...)
}

// PutRequest stores the request of an attempt. expiresAt is when the message's payload expires.
func (w *Writer) PutRequest(b *pebble.Batch, d *Delivery, made *delivery.Attempt, request []byte, expiresAt int64) error {
	id, _ := fanout.AttemptID(d.ID, made).Short()
	m := Message{Account: d.Account, ID: d.Message, ExpiresAt: expiresAt}
	return b.Set(m.requestKey(d.Endpoint, id), request, nil)
}

// Request returns what PutRequest has stored for an attempt of m, or nil.
func (r Reader) Request(m *Message, at *Attempt, now int64) (request []byte, err error) {
	if m.payloadGone(now) {
		return nil, nil
	}
	id, _ := at.ID.Short()
	err = r.read(m.Account, func(v *view) {
		if c := v.in(keys.SpaceRequest); c.find(m.requestKey(at.Endpoint, id)) {
			request = bytes.Clone(c.value())
		}
	})
	return request, err
}

// expungeRequests deletes the requests of a message.
func (w *Writer) expungeRequests(b *pebble.Batch, m *Message) error {
	return NewReader(w.db).read(m.Account, func(v *view) {
		for key := range v.in(keys.SpaceRequest).under(m.requestPrefix()) {
			v.check(key, b.Delete(key, nil))
		}
	})
}

package history

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// ExpungePayload erases a message's payload, or returns fanout.ErrNotFound. It sees only committed
// batches.
func (w *Writer) ExpungePayload(b *pebble.Batch, a account.ID, message delivery.ID) error {
	m, err := NewReader(w.db).Message(a, message)
	if err != nil {
		return err
	}
	m.Expunged = true
	return errors.Join(
		b.Delete(m.appendPayloadKey(nil), nil),
		b.Set(appendMessageKey(nil, keys.SpaceMessage, a, message), m.append(nil), nil),
	)
}

// ExpungeResponse erases an attempt's response, or returns fanout.ErrNotFound. If there was a
// response body, it returns the delivery that received it. It sees only committed batches.
func (w *Writer) ExpungeResponse(b *pebble.Batch, a account.ID, message, attempt delivery.ID) (delivery.ID, error) {
	at, err := NewReader(w.db).Attempt(a, message, attempt, false)
	if err != nil {
		return delivery.ID{}, err
	}
	key := withID(endpointPrefix(keys.SpaceAttempt, a, message, at.Endpoint), attempt)
	if at.apart {
		err = b.Delete(inSpace(keys.SpaceResponse, key), nil)
	}
	erased := Attempt{Attempt: at.Attempt}
	erased.Expunged = true
	return at.Delivery, errors.Join(err, b.Set(key, erased.append(nil), nil))
}

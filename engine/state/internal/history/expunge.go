package history

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// ExpungePayload erases a message's payload, or returns fanout.ErrNotFound. It reports whether that
// was done before. It sees only committed batches.
func (w *Writer) ExpungePayload(b *pebble.Batch, a account.ID, message delivery.ID) (again bool, err error) {
	m, err := NewReader(w.db).Message(a, message)
	if err != nil {
		return false, err
	}
	again, m.Expunged = m.Expunged, true
	return again, errors.Join(
		b.Delete(m.appendPayloadKey(nil), nil), w.expungeRequests(b, &m),
		b.Set(appendMessageKey(nil, keys.SpaceMessage, a, message), m.append(nil), nil),
	)
}

// ExpungeResponse erases an attempt's response, or returns fanout.ErrNotFound. If it had a
// body or headers, it returns the delivery that received it. It sees only committed batches.
func (w *Writer) ExpungeResponse(b *pebble.Batch, a account.ID, message, attempt delivery.ID) (delivery.ID, error) {
	at, err := NewReader(w.db).Attempt(a, message, attempt, false)
	if err != nil {
		return delivery.ID{}, err
	}
	return at.Delivery, expungeResponse(b, withID(endpointPrefix(keys.SpaceAttempt, a, message, at.Endpoint), attempt), &at)
}

func expungeResponse(b *pebble.Batch, key []byte, at *Attempt) (err error) {
	if at.apart {
		err = b.Delete(inSpace(keys.SpaceResponse, key), nil)
	}
	erased := Attempt{Attempt: at.Attempt}
	erased.Response, erased.Expunged = nil, true
	erased.Record.ResponseHeaders, erased.Record.BodyTruncated = nil, false
	return errors.Join(err, b.Set(key, erased.append(nil), nil))
}

// ExpungeResponses erases the responses of a message's attempts. It returns the deliveries
// whose rows may have copies of responses. It sees only committed batches.
func (w *Writer) ExpungeResponses(b *pebble.Batch, a account.ID, message delivery.ID) ([]delivery.ID, error) {
	return NewReader(w.db).eachResponse(a, message, func(key []byte, at *Attempt) error { return expungeResponse(b, key, at) })
}

// Responses counts the responses that ExpungeResponses would erase, and returns the same deliveries.
func (r Reader) Responses(a account.ID, message delivery.ID) (n int, rows []delivery.ID, err error) {
	rows, err = r.eachResponse(a, message, func([]byte, *Attempt) error { n++; return nil })
	return n, rows, err
}

// eachResponse calls fn with the attempts of a message that have a response. Those without an
// HTTP status hold an error text instead, which comes from this server unless it is an exception.
func (r Reader) eachResponse(a account.ID, message delivery.ID, fn func(key []byte, at *Attempt) error) (rows []delivery.ID, err error) {
	err = r.read(a, func(v *view) {
		c := v.in(keys.SpaceAttempt)
		for key := range c.under(withID(c.prefix, message)) {
			at := c.attempt()
			if at.HTTPStatus == 0 && !at.hasException() || at.Expunged {
				continue
			}
			if at.hasResponse() {
				v.check(key, fn(key, &at))
			}
			id := cmp.Or(at.Delivery, message.ForEndpoint(at.Endpoint))
			inRow := at.Status == fanout.Fail || len(at.Record.ResponseHeaders) > 0 // it has no body of a success
			if inRow && !slices.Contains(rows, id) {
				rows = append(rows, id)
			}
		}
	})
	return rows, err
}

// CompleteFrom returns an id from which on retention has dropped no message and no index entry.
func (r Reader) CompleteFrom(a account.ID) (id delivery.ID, err error) {
	err = r.read(a, func(v *view) { id = v.completeFrom() })
	return id, err
}

func (v *view) completeFrom() delivery.ID {
	if c := v.in(keys.SpaceHorizon); !c.find(c.prefix) {
		return delivery.ID{}
	}
	if c := v.in(keys.SpaceMessageIndex); c.find(c.prefix) {
		return firstID(int64(binary.BigEndian.Uint32(c.key()[accountEnd:])+1) * keys.DayMillis)
	}
	return endOfTime
}

// unlistedScan bounds the messages that one call of MessagesOfApp reads without the index.
const unlistedScan = 8192

// MessagesOfApp returns up to limit messages of an application from an id on, including those that
// retention has removed from the lists. next is where to continue, or zero at the end.
func (r Reader) MessagesOfApp(a account.ID, app fanout.ID, from delivery.ID, limit int) (ids []delivery.ID, next delivery.ID, err error) {
	err = r.read(a, func(v *view) {
		complete, c, scanned := v.completeFrom(), v.in(keys.SpaceMessage), 0
		if compareIDs(from, complete) < 0 {
			for key := range c.scan(withID(c.prefix, from), withID(c.prefix, complete), true) {
				scanned++
				if scanned > unlistedScan || len(ids) == limit {
					next = messageOf(key)
					return
				}
				if m, err := decodeMessage(a, messageOf(key), c.value()); v.check(key, err) && m.App == app {
					ids = append(ids, m.ID)
				}
			}
			from = complete
		}
		s := (&Query{App: app}).search(keys.SpaceMessageIndex, fanout.ID{}, anyClass)
		s.window = window{lower: from, upper: endOfTime, ascending: true}
		for h := range v.hits(s, limit+1) {
			if len(ids) == limit {
				next = h.id
				return
			}
			ids = append(ids, h.id)
		}
	})
	return ids, next, err
}

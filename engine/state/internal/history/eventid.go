package history

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/keyfilter"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/wire"
)

// EventIDSpace describes the keys of eventIds to a filter.
var EventIDSpace = keyfilter.Space{Letter: keys.SpaceEventID, PeriodAt: accountEnd}

// maxSharedPeriods is the most periods that a lookup tries without asking which the account has.
const maxSharedPeriods = 32

// EventID returns the message of an application that has an eventId, or fanout.ErrNotFound.
func (r Reader) EventID(a account.ID, app fanout.ID, eventID string) (Message, error) {
	first, last, err := r.eventIDPeriods(a)
	if err != nil {
		return Message{}, err
	}
	name := hashOf(app, fanout.ID{}, eventID)
	var buf [listEnd]byte
	for period := int64(last); period >= int64(first); period-- {
		key := appendList(buf[:0], keys.SpaceEventID, a, uint32(period), name)
		if r.filter.Check(key) == keyfilter.Absent {
			continue
		}
		if m, err := r.messageUnder(a, bytes.Clone(key)); !errors.Is(err, fanout.ErrNotFound) {
			return m, err
		}
	}
	return Message{}, fanout.ErrNotFound
}

// eventIDPeriods returns a range that includes the periods of an account's eventIds.
func (r Reader) eventIDPeriods(a account.ID) (first, last uint32, err error) {
	first, last, known := r.filter.Periods(keys.SpaceEventID)
	if known && int64(last)-int64(first) < maxSharedPeriods {
		return first, last, nil
	}
	first, last = 1, 0
	err = r.read(a, func(v *view) {
		c := v.in(keys.SpaceEventID)
		if c.first(c.prefix, nil) {
			first = binary.BigEndian.Uint32(c.key()[accountEnd:])
			if c.last(c.prefix, keys.Successor(c.prefix)) {
				last = binary.BigEndian.Uint32(c.key()[accountEnd:])
			}
		}
	})
	return first, last, err
}

// messageUnder returns the message that the key of an eventId leads to, or fanout.ErrNotFound.
func (r Reader) messageUnder(a account.ID, key []byte) (Message, error) {
	id, err := r.db.GetCopy(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return Message{}, fanout.ErrNotFound
	}
	if err == nil && len(id) != idBytes {
		err = wire.ErrMalformed
	}
	if err != nil {
		return Message{}, fmt.Errorf("history: key %x: %w", key, err)
	}
	return r.Message(a, delivery.ID(id))
}

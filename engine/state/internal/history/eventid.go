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
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/state/internal/keyfilter"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// EventIDSpaces describe the keys of eventIds to a filter: the current ones, and the ones of release
// 0.2.0. The filter knows that a space is empty, so a store without the latter reads nothing there.
var EventIDSpaces = [...]keyfilter.Space{
	{Letter: keys.SpaceEventID, PeriodAt: accountEnd},
	{Letter: keys.SpaceOldEventID, PeriodAt: accountEnd},
}

// maxSharedPeriods is the most periods that a lookup tries without asking which the account has.
const maxSharedPeriods = 32

// EventID returns the message of an application that has an eventId, or fanout.ErrNotFound.
func (r Reader) EventID(a account.ID, app fanout.ID, eventID string) (Message, error) {
	name := hashOf(app, fanout.ID{}, eventID)
	m, err := r.eventIDIn(keys.SpaceEventID, a, name.inGroupOf(eventID))
	if errors.Is(err, fanout.ErrNotFound) {
		return r.eventIDIn(keys.SpaceOldEventID, a, name)
	}
	return m, err
}

func (r Reader) eventIDIn(space byte, a account.ID, name hash) (Message, error) {
	first, last, err := r.eventIDPeriods(space, a)
	if err != nil {
		return Message{}, err
	}
	var buf [listEnd]byte
	for period := int64(last); period >= int64(first); period-- {
		key := appendList(buf[:0], space, a, uint32(period), name)
		if r.filter.Check(key) == keyfilter.Absent {
			continue
		}
		if m, err := r.messageUnder(a, bytes.Clone(key)); !errors.Is(err, fanout.ErrNotFound) {
			return m, err
		}
	}
	return Message{}, fanout.ErrNotFound
}

// EventIDBetween returns the id of an application's message that has had an eventId after since, or
// zero. Retention may have dropped the message. The times are Unix milliseconds, and until is about now.
func (r Reader) EventIDBetween(a account.ID, app fanout.ID, eventID string, since, until int64) (delivery.ID, error) {
	name := hashOf(app, fanout.ID{}, eventID).inGroupOf(eventID)
	var buf [listEnd]byte
	for period := int64(keys.DayOf(until+keys.DayMillis) / periodDays); period >= int64(keys.DayOf(since)/periodDays); period-- {
		key := appendList(buf[:0], keys.SpaceEventID, a, uint32(period), name)
		if r.filter.Check(key) == keyfilter.Absent {
			continue
		}
		if id, err := r.idUnder(bytes.Clone(key)); err == nil && id.UnixMilli() > since {
			return id, nil
		} else if err != nil && !errors.Is(err, fanout.ErrNotFound) {
			return id, err
		}
	}
	return delivery.ID{}, nil
}

// eventIDPeriods returns a range that includes the periods of an account's eventIds in a space.
func (r Reader) eventIDPeriods(space byte, a account.ID) (first, last uint32, err error) {
	first, last, known := r.filter.Periods(space)
	if known && int64(last)-int64(first) < maxSharedPeriods {
		return first, last, nil
	}
	err = r.read(a, func(v *view) { first, last = v.periodsOf(space) })
	return first, last, err
}

// periodsOf returns the first and the last period in a space of eventIds, or 1 and 0 if it is empty.
func (v *view) periodsOf(space byte) (first, last uint32) {
	c := v.in(space)
	if !c.first(c.prefix, nil) {
		return 1, 0
	}
	first = binary.BigEndian.Uint32(c.key()[accountEnd:])
	if c.last(c.prefix, keys.Successor(c.prefix)) {
		last = binary.BigEndian.Uint32(c.key()[accountEnd:])
	}
	return first, last
}

// messageUnder returns the message that the key of an eventId leads to, or fanout.ErrNotFound.
func (r Reader) messageUnder(a account.ID, key []byte) (Message, error) {
	id, err := r.idUnder(key)
	if err != nil {
		return Message{}, err
	}
	return r.Message(a, id)
}

func (r Reader) idUnder(key []byte) (delivery.ID, error) {
	id, err := r.db.GetCopy(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return delivery.ID{}, fanout.ErrNotFound
	}
	if err == nil && len(id) != idBytes {
		err = wire.ErrMalformed
	}
	if err != nil {
		return delivery.ID{}, fmt.Errorf("history: key %x: %w", key, err)
	}
	return delivery.ID(id), nil
}

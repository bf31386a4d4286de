package history

import (
	"bytes"
	"errors"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

// A Verifier checks the history's consistency. It accepts index entries without a message and the
// reverse, because retention leaves both.
type Verifier struct {
	Finding   func(format string, args ...any)            // receives each inconsistency
	IsPending func(account.ID, delivery.ID) (bool, error) // whether Pebble has a pending row

	Messages, Attempts int64 // counted by Verify
}

// Verify reads all of an account's history. An error means that a read failed.
func (vf *Verifier) Verify(r Reader, a account.ID) error {
	for _, space := range keys.HistorySpaces {
		err := r.read(a, func(v *view) {
			c := v.in(space)
			for range c.under(c.prefix) {
				vf.verifyKey(v, c)
			}
		})
		if errors.Is(err, wire.ErrMalformed) {
			vf.Finding("%v", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (vf *Verifier) verifyKey(v *view, c *cursor) {
	switch key := c.key(); key[0] {
	case keys.SpaceMessage:
		vf.Messages++
		_, err := decodeMessage(v.account, messageOf(key), c.value())
		v.check(key, err)
	case keys.SpacePayload:
		m, ok := v.message(lastID(key))
		if v.err == nil && (!ok || m.Expunged || !bytes.Equal(m.appendPayloadKey(nil), key)) {
			vf.Finding("payload %x belongs to no message, or was expunged", key)
		}
	case keys.SpaceRequest:
		if m, _ := v.message(delivery.ID(key[keptEnd:])); m.Expunged {
			vf.Finding("request %x belongs to a message that was expunged", key)
		}
	case keys.SpaceAttempt:
		vf.Attempts++
		if at := c.attempt(); at.apart && !v.in(keys.SpaceResponse).find(inSpace(keys.SpaceResponse, key)) && v.err == nil {
			vf.Finding("attempt %s has no response", fanout.AttemptPrefix.Format(at.ID))
		}
	case keys.SpaceResponse:
		if at, _ := v.attempt(inSpace(keys.SpaceAttempt, key), false); !at.apart && v.err == nil {
			vf.Finding("response %x belongs to no attempt, or was expunged", key)
		}
	case keys.SpaceHold:
		if pending, err := vf.IsPending(v.account, lastID(key)); v.check(key, err) && !pending {
			vf.Finding("delivery %s holds its message, but is not pending", lastID(key))
		}
	case keys.SpacePolled:
		position, _ := c.polledAt()
		if t, err := readTail(v.reader.db, v.account, fanout.ID(key[dayEnd:])); v.check(key, err) && (t.Offset < position.Offset || t.Number < position.Number) {
			vf.Finding("polled message %x lies beyond its endpoint's tail", key)
		}
	case keys.SpaceTail:
		_, err := decodeTail(c.value())
		v.check(key, err)
	case keys.SpaceCounter:
		v.check(key, new(pebbledb.Counts).Add(c.value()))
	case keys.SpaceEventID, keys.SpaceOldEventID, keys.SpaceAttemptIndex, keys.SpaceHorizon:
		c.idValue()
	}
}

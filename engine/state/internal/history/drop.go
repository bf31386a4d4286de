package history

import (
	"bytes"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// pending finds the messages that have pending deliveries. Nodes differ in which deliveries are in
// memory and which have a hold, but agree on the union.
type pending struct {
	*view
	inMemory []delivery.ID // sorted
}

// firstPending returns the first message in [from, to) that has a pending delivery, or else to.
func (p *pending) firstPending(from, to delivery.ID) delivery.ID {
	i, _ := slices.BinarySearchFunc(p.inMemory, from, compareIDs)
	if i < len(p.inMemory) && compareIDs(p.inMemory[i], to) < 0 {
		to = p.inMemory[i]
	}
	if c := p.in(keys.SpaceHold); from != to && c.first(withID(c.prefix, from), withID(c.prefix, to)) {
		return messageOf(c.key())
	}
	return to
}

func (p *pending) isPending(id delivery.ID) bool { return p.firstPending(id, nextID(id)) == id }

// skipPending returns from, moved past the leading messages of [from, to) with pending deliveries.
func (p *pending) skipPending(from, to delivery.ID) delivery.ID {
	c := p.in(keys.SpaceMessage)
	for key := range c.scan(withID(c.prefix, from), withID(c.prefix, to), true) {
		id := messageOf(key)
		if !p.isPending(id) {
			break
		}
		from = nextID(id)
	}
	return from
}

// firstFinished returns the first message in [from, to) that has a key under one of the prefixes
// and no pending delivery, or else to.
func (p *pending) firstFinished(prefixes [][]byte, from, to delivery.ID) delivery.ID {
	for {
		if from = p.firstUnder(prefixes, from, to); from == to || !p.isPending(from) {
			return from
		}
		from = p.skipPending(nextID(from), to)
	}
}

// firstUnder returns the first message in [from, to) that has a key under one of the prefixes, or
// else to.
func (v *view) firstUnder(prefixes [][]byte, from, to delivery.ID) delivery.ID {
	for _, prefix := range prefixes {
		if c := v.in(prefix[0]); compareIDs(from, to) < 0 && c.first(withID(prefix, from), withID(prefix, to)) {
			to = delivery.ID(c.key()[len(prefix):])
		}
	}
	return to
}

// Drop makes the deletions that PlanDrop found. inMemory is as for PlanDrop. Drop sees only
// committed batches.
func (w *Writer) Drop(b *pebble.Batch, c *command.DropHistory, inMemory []delivery.ID) error {
	err := NewReader(w.db).read(c.Account, func(v *view) {
		p := pending{v, inMemory}
		for _, d := range c.Drops {
			if p.firstPending(d.From, d.To) != d.To {
				continue
			}
			for _, r := range d.Ranges {
				v.check(r.Lower, deleteRange(b, c.Account, r))
			}
		}
	})
	if err != nil {
		return err
	}
	return b.Set(keys.AppendAccount(nil, keys.SpaceHorizon, c.Account), c.Before[:], nil)
}

// horizon returns the cutoff of the last pass that dropped data, or zero.
func (v *view) horizon() delivery.ID {
	if c := v.in(keys.SpaceHorizon); c.find(c.prefix) {
		return c.idValue()
	}
	return delivery.ID{}
}

// deleteRange deletes a range, which must lie in one key space of the account's history.
func deleteRange(b *pebble.Batch, a account.ID, r command.KeyRange) error {
	prefix := keys.AppendAccount(nil, r.Lower[0], a)
	switch {
	case keyBytes[prefix[0]] == 0 || !bytes.HasPrefix(r.Lower, prefix):
		return wire.ErrMalformed
	case r.Upper == nil:
		return b.Delete(r.Lower, nil)
	case !bytes.HasPrefix(r.Upper, prefix):
		return wire.ErrMalformed
	}
	return b.DeleteRange(r.Lower, r.Upper, nil)
}

// A PayloadRange holds the payloads, or the transformed requests, that are kept for one time.
type PayloadRange struct {
	Prefix []byte
	Kept   time.Duration
}

// PayloadRanges returns the ranges in which an account has keys.
func (r Reader) PayloadRanges(a account.ID) (ranges []PayloadRange, err error) {
	err = r.read(a, func(v *view) {
		for _, prefix := range v.payloadPrefixes() {
			ranges = append(ranges, PayloadRange{prefix, time.Duration(periodOf(prefix).millis()) * time.Millisecond})
		}
	})
	return ranges, err
}

// An Extent locates the messages that retention could drop, so that their size can be measured.
type Extent struct {
	Oldest, Newest delivery.ID
	Prefixes       [][]byte // a message's id follows each; empty if there are no such messages
}

// Extent locates an account's messages that have a payload or attempts, but no pending delivery.
// inMemory is as for PlanDrop.
//
// It prefers those after the horizon. Most earlier messages are pending, so a cutoff among them
// would free little space, pass after pass.
func (r Reader) Extent(a account.ID, inMemory []delivery.ID) (e Extent, err error) {
	err = r.read(a, func(v *view) {
		c, p := v.in(keys.SpaceMessage), pending{v, inMemory}
		if !c.last(c.prefix, keys.Successor(c.prefix)) {
			return
		}
		e.Newest = messageOf(c.key())
		horizon, payloads := v.horizon(), v.payloadPrefixes()
		for _, w := range [...]window{{lower: horizon, upper: endOfTime}, {upper: horizon}} {
			if first := p.firstFinished(v.contentPrefixes(payloads), w.lower, w.upper); first != w.upper {
				e.Oldest, e.Prefixes = first, v.valuePrefixes(payloads)
				return
			}
		}
	})
	return e, err
}

package command

import (
	"bytes"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// An Expunge erases the response of an attempt. If Attempt is zero, it erases the message's
// payload, from protocol.Release0_3 on also its responses, and cancels its pending deliveries.
type Expunge struct {
	Account account.ID
	Message delivery.ID
	Attempt delivery.ID
	At      int64 // Unix milliseconds
}

func expungeFields(c *codec.Coder, v *Expunge) {
	codec.ID(c, &v.Account)
	c.Fixed(v.Message[:])
	c.Fixed(v.Attempt[:])
	c.Int64(&v.At)
}

// AppendExpunge appends the command.
func AppendExpunge(dst []byte, c *Expunge) []byte { return encode(dst, KindExpunge, c, expungeFields) }

// ReadExpunge decodes the payload.
func ReadExpunge(r *wire.Reader) (c Expunge, err error) { return decode(r, expungeFields) }

// A DropHistory deletes keys of an account's messages and attempts. The leader finds the keys, so
// that the search does not delay the applier.
type DropHistory struct {
	Account account.ID
	Before  delivery.ID // the cutoff of the pass that this command belongs to
	Drops   []Drop
}

// Messages returns the range [from, to) of the messages before the cutoff that c drops, or zeros.
func (c *DropHistory) Messages() (from, to delivery.ID) {
	compare := func(a, b delivery.ID) int { return bytes.Compare(a[:], b[:]) }
	var ends []delivery.ID
	for _, d := range c.Drops {
		if !d.To.IsZero() && compare(d.To, c.Before) <= 0 {
			ends = append(ends, d.From, d.To)
		}
	}
	if len(ends) == 0 {
		return from, to
	}
	return slices.MinFunc(ends, compare), slices.MaxFunc(ends, compare)
}

// A Drop is a group of deletions. The applier skips it if a message in [From, To) has a pending
// delivery, as it may after a resend. Both ids are zero for an unconditional Drop.
type Drop struct {
	From, To delivery.ID
	Ranges   []KeyRange
}

// A KeyRange is the keys in [Lower, Upper), or the single key Lower if Upper is empty.
type KeyRange struct{ Lower, Upper []byte }

func dropHistoryFields(c *codec.Coder, v *DropHistory) {
	codec.ID(c, &v.Account)
	c.Fixed(v.Before[:])
	for i := range codec.List(c, &v.Drops) {
		d := &v.Drops[i]
		c.Fixed(d.From[:])
		c.Fixed(d.To[:])
		for j := range codec.List(c, &d.Ranges) {
			k := &d.Ranges[j]
			c.SharedBytes(&k.Lower)
			c.SharedBytes(&k.Upper)
			c.Check(k.Lower != nil && (k.Upper == nil || bytes.Compare(k.Lower, k.Upper) < 0))
		}
	}
}

// AppendDropHistory appends the command.
func AppendDropHistory(dst []byte, c *DropHistory) []byte {
	return encode(dst, KindDropHistory, c, dropHistoryFields)
}

// ReadDropHistory decodes the payload. The keys alias it.
func ReadDropHistory(r *wire.Reader) (c DropHistory, err error) { return decode(r, dropHistoryFields) }

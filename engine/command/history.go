package command

import (
	"bytes"
	"encoding/binary"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/wire"
)

// An Expunge erases the response of an attempt. If Attempt is zero, it erases the message's
// payload, from protocol.Views on also its responses, and cancels its pending deliveries. Payload: the
// fields in order, At as a zigzag varint.
type Expunge struct {
	Account account.ID
	Message delivery.ID
	Attempt delivery.ID
	At      int64 // Unix milliseconds
}

// AppendExpunge appends the command.
func AppendExpunge(dst []byte, c *Expunge) []byte {
	dst = binary.BigEndian.AppendUint64(head(dst, KindExpunge), uint64(c.Account))
	dst = append(append(dst, c.Message[:]...), c.Attempt[:]...)
	return binary.AppendVarint(dst, c.At)
}

// ReadExpunge decodes the payload.
func ReadExpunge(r *wire.Reader) (c Expunge, err error) {
	c.Account = account.ID(r.Uint64())
	copy(c.Message[:], r.Fixed(len(c.Message)))
	copy(c.Attempt[:], r.Fixed(len(c.Attempt)))
	c.At = r.Varint()
	return c, finish(r)
}

// A DropHistory deletes keys of an account's messages and attempts. The leader finds the keys, so
// that the search does not delay the applier. Payload:
//
//	account  8 bytes
//	before   16 bytes
//	drops    count, then for each: from and to, 16 bytes each; count; two strings per range
type DropHistory struct {
	Account account.ID
	Before  delivery.ID // the cutoff of the pass that this command belongs to
	Drops   []Drop
}

// A Drop is a group of deletions. The applier skips it if a message in [From, To) has a pending
// delivery, as it may after a resend. Both ids are zero for an unconditional Drop.
type Drop struct {
	From, To delivery.ID
	Ranges   []KeyRange
}

// A KeyRange is the keys in [Lower, Upper), or the single key Lower if Upper is empty.
type KeyRange struct{ Lower, Upper []byte }

// AppendDropHistory appends the command.
func AppendDropHistory(dst []byte, c *DropHistory) []byte {
	dst = binary.BigEndian.AppendUint64(head(dst, KindDropHistory), uint64(c.Account))
	dst = append(dst, c.Before[:]...)
	dst = binary.AppendUvarint(dst, uint64(len(c.Drops)))
	for _, d := range c.Drops {
		dst = append(append(dst, d.From[:]...), d.To[:]...)
		dst = binary.AppendUvarint(dst, uint64(len(d.Ranges)))
		for _, r := range d.Ranges {
			dst = wire.AppendBytes(wire.AppendBytes(dst, r.Lower), r.Upper)
		}
	}
	return dst
}

// ReadDropHistory decodes the payload. The keys alias it.
func ReadDropHistory(r *wire.Reader) (c DropHistory, err error) {
	c.Account = account.ID(r.Uint64())
	copy(c.Before[:], r.Fixed(len(c.Before)))
	for n := r.Int(len(r.Rest())); n > 0 && r.Err() == nil; n-- {
		var d Drop
		copy(d.From[:], r.Fixed(len(d.From)))
		copy(d.To[:], r.Fixed(len(d.To)))
		for range r.Int(len(r.Rest())) {
			k := KeyRange{Lower: r.Bytes(), Upper: r.Bytes()}
			if k.Lower == nil || k.Upper != nil && bytes.Compare(k.Lower, k.Upper) >= 0 {
				r.Fail()
				break
			}
			d.Ranges = append(d.Ranges, k)
		}
		c.Drops = append(c.Drops, d)
	}
	return c, finish(r)
}

package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/wire"
)

// A Replan moves attempts that were planned by a clock that was ahead. It needs protocol.Views. Payload:
//
//	account  8 bytes
//	at       zigzag milliseconds
//	moves    their number, at most MaxControlled; each: id (16 bytes), from and to (zigzag)
type Replan struct {
	Account account.ID
	At      int64 // Unix milliseconds
	Moves   []Move
}

// A Move changes the due time of a pending delivery, unless that is no longer From. Both times are
// Unix milliseconds.
type Move struct {
	ID       delivery.ID
	From, To int64
}

// AppendReplan appends the command.
func AppendReplan(dst []byte, c *Replan) []byte {
	dst = binary.BigEndian.AppendUint64(head(dst, KindReplan), uint64(c.Account))
	dst = binary.AppendVarint(dst, c.At)
	dst = binary.AppendUvarint(dst, uint64(len(c.Moves)))
	for _, m := range c.Moves {
		dst = binary.AppendVarint(binary.AppendVarint(append(dst, m.ID[:]...), m.From), m.To)
	}
	return dst
}

// ReadReplan decodes the payload.
func ReadReplan(r *wire.Reader) (c Replan, err error) {
	c.Account, c.At = account.ID(r.Uint64()), r.Varint()
	for n := r.Int(MaxControlled); n > 0 && r.Err() == nil; n-- {
		var m Move
		copy(m.ID[:], r.Fixed(len(m.ID)))
		if m.From, m.To = r.Varint(), r.Varint(); m.To < 0 || m.To >= m.From {
			r.Fail()
		}
		c.Moves = append(c.Moves, m)
	}
	return c, finish(r)
}

package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/wire"
)

// An Erase is a step in the erasure of a deleted application. It needs protocol.Views. Payload:
//
//	account     8 bytes
//	at          zigzag milliseconds
//	messages    count, at most MaxControlled, then 16 bytes each
//	deliveries  the same
type Erase struct {
	Account    account.ID
	At         int64         // Unix milliseconds
	Messages   []delivery.ID // to expunge
	Deliveries []delivery.ID // whose responses are erased; their messages may be gone
}

// AppendErase appends the command.
func AppendErase(dst []byte, c *Erase) []byte {
	dst = binary.AppendVarint(binary.BigEndian.AppendUint64(head(dst, KindErase), uint64(c.Account)), c.At)
	for _, ids := range [...][]delivery.ID{c.Messages, c.Deliveries} {
		dst = binary.AppendUvarint(dst, uint64(len(ids)))
		for i := range ids {
			dst = append(dst, ids[i][:]...)
		}
	}
	return dst
}

// ReadErase decodes the payload.
func ReadErase(r *wire.Reader) (Erase, error) {
	c := Erase{Account: account.ID(r.Uint64()), At: r.Varint()}
	for _, ids := range [...]*[]delivery.ID{&c.Messages, &c.Deliveries} {
		for range r.Int(MaxControlled) {
			var id delivery.ID
			copy(id[:], r.Fixed(len(id)))
			*ids = append(*ids, id)
		}
	}
	return c, finish(r)
}

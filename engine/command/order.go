package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/wire"
)

// A ReleaseOrder unblocks an ordering key whose dead letter was dropped by retention. It does
// nothing if the dead letter still exists or no longer blocks the key. Payload: account and number
// (8 bytes each), hash (16 bytes), and time (zigzag milliseconds).
type ReleaseOrder struct {
	Account account.ID
	Number  uint64 // the dead letter's number, see delivery.Row
	Hash    delivery.OrderHash
	At      int64 // Unix milliseconds
}

// AppendReleaseOrder appends the command.
func AppendReleaseOrder(dst []byte, c *ReleaseOrder) []byte {
	dst = binary.BigEndian.AppendUint64(head(dst, KindReleaseOrder), uint64(c.Account))
	dst = binary.BigEndian.AppendUint64(dst, c.Number)
	dst = append(dst, c.Hash[:]...)
	return binary.AppendVarint(dst, c.At)
}

// ReadReleaseOrder decodes the payload.
func ReadReleaseOrder(r *wire.Reader) (c ReleaseOrder, err error) {
	c.Account, c.Number = account.ID(r.Uint64()), r.Uint64()
	copy(c.Hash[:], r.Fixed(len(c.Hash)))
	c.At = r.Varint()
	return c, finish(r)
}

package command

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A ReleaseOrder unblocks an ordering key whose dead letter was dropped by retention. It does
// nothing if the dead letter still exists or no longer blocks the key.
type ReleaseOrder struct {
	Account account.ID
	Number  uint64 // the dead letter's number, see delivery.Row
	Hash    delivery.OrderHash
	At      int64 // Unix milliseconds
	Skip    bool  // a person gives up the dead letter of a message, which its history then shows
}

func releaseOrderFields(c *codec.Coder, v *ReleaseOrder) {
	codec.ID(c, &v.Account)
	c.Uint64(&v.Number)
	c.Fixed(v.Hash[:])
	c.Int64(&v.At)
	if c.Optional(1, protocol.Release0_11, "skip", v.Skip) {
		c.Bool(&v.Skip)
	}
}

// AppendReleaseOrder appends the command.
func AppendReleaseOrder(dst []byte, c *ReleaseOrder) []byte {
	return encode(dst, KindReleaseOrder, c, releaseOrderFields)
}

// ReadReleaseOrder decodes the payload.
func ReadReleaseOrder(r *wire.Reader) (c ReleaseOrder, err error) {
	return decode(r, releaseOrderFields)
}

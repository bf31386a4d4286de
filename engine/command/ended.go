package command

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// An Ended tells exports which deliveries of a period there can be. It needs protocol.Release0_12.
// Its times are in Unix milliseconds, and 0 changes nothing.
type Ended struct {
	Fence int64 // no delivery of a later command ends before it

	// Retention is about to purge dead letters of the account that have ended before DeadUntil.
	Account   account.ID
	DeadUntil int64
}

func endedFields(c *codec.Coder, v *Ended) {
	c.Int64(&v.Fence)
	codec.ID(c, &v.Account)
	c.Int64(&v.DeadUntil)
}

// AppendEnded appends the command.
func AppendEnded(dst []byte, c *Ended) []byte { return encode(dst, KindEnded, c, endedFields) }

// ReadEnded decodes the payload.
func ReadEnded(r *wire.Reader) (c Ended, err error) { return decode(r, endedFields) }

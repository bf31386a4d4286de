package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/wire"
	"github.com/harepost/harepost/internal/queue"
)

// A PutQueue creates a named queue unless it exists, and changes its settings. It needs
// protocol.Views. Payload:
//
//	account      8 bytes
//	name         string
//	at           zigzag milliseconds
//	parallelism  uvarint; 0 keeps it
//	paused       a bool that says whether it is set, and if so its value
//	key          8 bytes, unless it is 0; it needs protocol.Turns
type PutQueue struct {
	Account account.ID
	Name    string
	At      int64 // Unix milliseconds
	Change  queue.Change
}

// AppendPutQueue appends the command.
func AppendPutQueue(dst []byte, c *PutQueue) []byte {
	dst = binary.BigEndian.AppendUint64(head(dst, KindPutQueue), uint64(c.Account))
	dst = binary.AppendVarint(wire.AppendString(dst, c.Name), c.At)
	dst = binary.AppendUvarint(dst, uint64(c.Change.Parallelism))
	if dst = wire.AppendBool(dst, c.Change.Paused != nil); c.Change.Paused != nil {
		dst = wire.AppendBool(dst, *c.Change.Paused)
	}
	if c.Change.KeyID != 0 {
		dst = binary.BigEndian.AppendUint64(dst, c.Change.KeyID)
	}
	return dst
}

// ReadPutQueue decodes the payload. The name aliases it.
func ReadPutQueue(r *wire.Reader) (c PutQueue, err error) {
	c.Account, c.Name, c.At = account.ID(r.Uint64()), r.String(), r.Varint()
	if c.Change.Parallelism = r.Int(queue.MaxParallelism); r.Bool() {
		c.Change.Paused = new(r.Bool())
	}
	if len(r.Rest()) > 0 {
		if c.Change.KeyID = r.Uint64(); c.Change.KeyID == 0 {
			r.Fail()
		}
	}
	if !queue.ValidName(c.Name) {
		r.Fail()
	}
	return c, finish(r)
}

// AppendDeleteQueue appends the command that deletes a named queue. It is ignored unless the queue
// is empty, and needs protocol.Views.
func AppendDeleteQueue(dst []byte, a account.ID, name string) []byte {
	return wire.AppendString(binary.BigEndian.AppendUint64(head(dst, KindDeleteQueue), uint64(a)), name)
}

// ReadDeleteQueue decodes the payload. The name aliases it.
func ReadDeleteQueue(r *wire.Reader) (a account.ID, name string, err error) {
	a, name = account.ID(r.Uint64()), r.String()
	return a, name, finish(r)
}

package command

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/lane"
)

// A PutQueue creates a named queue unless it exists, and changes its settings. It needs
// protocol.Release0_3.
type PutQueue struct {
	Account account.ID
	Name    string
	At      int64 // Unix milliseconds
	Change  lane.QueueChange
}

func putQueueFields(c *codec.Coder, v *PutQueue) {
	codec.ID(c, &v.Account)
	c.String(&v.Name)
	c.Check(lane.ValidQueueName(v.Name))
	c.Int64(&v.At)
	change := &v.Change
	c.Count(&change.Parallelism, lane.MaxQueueParallelism)
	if c.Has(change.Paused != nil) {
		if c.Decoding() {
			change.Paused = new(bool)
		}
		c.Bool(change.Paused)
	}
	if change.KeyID != 0 || c.Unread() > 0 { // it needs protocol.Release0_4
		c.Uint64(&change.KeyID)
		c.Check(change.KeyID != 0)
	}
}

// AppendPutQueue appends the command.
func AppendPutQueue(dst []byte, c *PutQueue) []byte {
	return encode(dst, KindPutQueue, c, putQueueFields)
}

// ReadPutQueue decodes the payload. The name aliases it.
func ReadPutQueue(r *wire.Reader) (c PutQueue, err error) { return decode(r, putQueueFields) }

// AppendDeleteQueue appends the command that deletes a named queue. It is ignored unless the queue
// is empty, and needs protocol.Release0_3.
func AppendDeleteQueue(dst []byte, a account.ID, name string) []byte {
	return encodePair(dst, KindDeleteQueue, a, name, (*codec.Coder).String)
}

// ReadDeleteQueue decodes the payload. The name aliases it.
func ReadDeleteQueue(r *wire.Reader) (a account.ID, name string, err error) {
	return decodePair(r, (*codec.Coder).String)
}

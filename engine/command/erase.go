package command

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/job"
)

// An Erase is a step in the erasure of an application's messages. It needs protocol.Release0_3.
type Erase struct {
	Account    account.ID
	At         int64         // Unix milliseconds
	Messages   []delivery.ID // to expunge
	Deliveries []delivery.ID // whose responses are erased; their messages may be gone

	Job  job.ID // that the step belongs to; 0 for a deleted application
	Last bool   // it is the job's last step
}

func eraseFields(c *codec.Coder, v *Erase) {
	codec.ID(c, &v.Account)
	c.Int64(&v.At)
	messages, deliveries, ofJob := len(v.Messages), len(v.Deliveries), v.Job != 0
	flaggedCount(c, &messages, &ofJob)
	idFields(c, &v.Messages, messages)
	c.Count(&deliveries, MaxControlled)
	idFields(c, &v.Deliveries, deliveries)
	if ofJob {
		codec.ID(c, &v.Job)
		c.Check(v.Job != 0)
		c.Bool(&v.Last)
	}
}

// AppendErase appends the command.
func AppendErase(dst []byte, c *Erase) []byte { return encode(dst, KindErase, c, eraseFields) }

// ReadErase decodes the payload.
func ReadErase(r *wire.Reader) (Erase, error) { return decode(r, eraseFields) }

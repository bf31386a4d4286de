package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/wire"
)

// MaxControlled is the maximum number of deliveries per Control, which then applies in a few
// milliseconds.
const MaxControlled = 500

// A Control replays, cancels or purges deliveries, on a direct request or as a step of a job. It
// skips deliveries whose status no longer allows the operation. Payload:
//
//	kind     byte, see package job
//	account  8 bytes
//	at       zigzag milliseconds
//	job      8 bytes: the job that this step belongs to, or 0
//	after    16 bytes: the job's cursor after this step
//	last     byte: 1 if this is the job's last step
//	ids      16 bytes each, to the end
type Control struct {
	Kind    job.Kind
	Account account.ID
	At      int64 // Unix milliseconds
	Job     job.ID
	After   delivery.ID
	Last    bool
	IDs     []delivery.ID
}

// AppendControl appends the command.
func AppendControl(dst []byte, c *Control) []byte { return c.append(head(dst, KindControl)) }

func (c *Control) append(dst []byte) []byte {
	dst = append(dst, byte(c.Kind))
	dst = binary.BigEndian.AppendUint64(dst, uint64(c.Account))
	dst = binary.AppendVarint(dst, c.At)
	dst = binary.BigEndian.AppendUint64(dst, uint64(c.Job))
	dst = append(dst, c.After[:]...)
	dst = wire.AppendBool(dst, c.Last)
	for i := range c.IDs {
		dst = append(dst, c.IDs[i][:]...)
	}
	return dst
}

// ReadControl decodes the payload.
func ReadControl(r *wire.Reader) (c Control, err error) {
	c.Kind = job.Kind(r.Byte())
	c.Account = account.ID(r.Uint64())
	c.At = r.Varint()
	c.Job = job.ID(r.Uint64())
	copy(c.After[:], r.Fixed(len(c.After)))
	c.Last = r.Bool()
	n := len(r.Rest()) / len(delivery.ID{})
	if c.Kind < job.Replay || c.Kind > job.Purge || n > MaxControlled {
		r.Fail()
	}
	for r.Err() == nil && len(r.Rest()) > 0 {
		var id delivery.ID
		copy(id[:], r.Fixed(len(id)))
		c.IDs = append(c.IDs, id)
	}
	return c, r.Err()
}

// AppendPutJob appends the command that creates or replaces a job.
func AppendPutJob(dst []byte, j *job.Job) []byte { return j.Append(head(dst, KindPutJob)) }

// ReadPutJob decodes the payload. Strings alias it.
func ReadPutJob(r *wire.Reader) (j job.Job, err error) {
	j.Read(r)
	return j, finish(r)
}

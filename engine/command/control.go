package command

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/job"
)

// MaxControlled is the maximum number of deliveries per Control, which then applies in a few
// milliseconds.
const MaxControlled = 500

// A Control replays, cancels or purges deliveries, on a direct request or as a step of a job. It
// skips deliveries whose status no longer allows the operation.
type Control struct {
	Kind    job.Kind
	Account account.ID
	At      int64       // Unix milliseconds
	Job     job.ID      // that this step belongs to, or 0
	After   delivery.ID // the job's cursor after this step
	Last    bool        // it is the job's last step
	IDs     []delivery.ID

	// Unsubscribed is the reason of a cancellation of messages. It needs protocol.Release0_12.
	Unsubscribed bool
}

// unsubscribedKind is the stored kind of a cancellation with Control.Unsubscribed.
const unsubscribedKind = job.Cancel | 1<<7

func controlFields(c *codec.Coder, v *Control) {
	kind := v.Kind
	if v.Unsubscribed {
		kind = unsubscribedKind
	}
	codec.Byte(c, &kind)
	if c.Decoding() {
		if v.Kind, v.Unsubscribed = kind, kind == unsubscribedKind; v.Unsubscribed {
			v.Kind = job.Cancel
		}
	}
	c.Check(v.Kind >= job.Replay && v.Kind <= job.Purge)
	codec.ID(c, &v.Account)
	c.Int64(&v.At)
	codec.ID(c, &v.Job)
	c.Fixed(v.After[:])
	c.Bool(&v.Last)
	idFields(c, &v.IDs, c.Unread()/len(delivery.ID{})) // to the end
}

// idFields stores ids whose number n is stored apart.
func idFields(c *codec.Coder, ids *[]delivery.ID, n int) {
	c.Check(n <= MaxControlled)
	for i := range codec.Items(c, ids, n) {
		c.Fixed((*ids)[i][:])
	}
}

// flaggedCount stores a count of at most MaxControlled, with a flag in a higher bit.
func flaggedCount(c *codec.Coder, n *int, flag *bool) {
	const bit = 1 << 13
	stored := *n
	if *flag {
		stored |= bit
	}
	c.Count(&stored, bit|MaxControlled)
	if c.Decoding() {
		*n, *flag = stored&^bit, stored&bit != 0
	}
	c.Check(*n <= MaxControlled)
}

// AppendControl appends the command.
func AppendControl(dst []byte, c *Control) []byte { return encode(dst, KindControl, c, controlFields) }

// ReadControl decodes the payload.
func ReadControl(r *wire.Reader) (c Control, err error) { return decode(r, controlFields) }

// AppendPutJob appends the command that creates or replaces a job.
func AppendPutJob(dst []byte, j *job.Job) []byte { return j.Append(head(dst, KindPutJob)) }

// ReadPutJob decodes the payload. Strings alias it.
func ReadPutJob(r *wire.Reader) (j job.Job, err error) {
	j.Read(r)
	return j, finish(r)
}

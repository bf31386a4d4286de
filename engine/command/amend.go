package command

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/job"
)

// An Amend changes pending deliveries: on request, as a step of a job, or because a wrong clock has
// planned their attempts. It needs protocol.Release0_3.
type Amend struct {
	Account account.ID
	At      int64 // Unix milliseconds

	Job     job.ID
	After   delivery.ID
	Last    bool
	Skipped int // how many further deliveries the job has passed over

	Replay     bool // dead letters are changed too, and replayed
	Amendments []Amendment

	// KeepRetries makes an attempt that is brought forward a manual one, and keeps the planned attempt.
	// It needs protocol.Release0_7.
	KeepRetries bool
}

// An Amendment is the change of one delivery. It is skipped if it rests on a state that has changed.
type Amendment struct {
	ID delivery.ID

	// Due is the time of the next attempt in Unix milliseconds, or 0 to keep it. A time up to
	// Amend.At does not delay an attempt that is due already.
	Due int64

	// From is the due time that a wrong clock has planned, and 0 for a change on request.
	From int64

	// Record, unless it is empty, replaces the record of a row whose Amended.Edited equals Edited.
	Record []byte
	Edited int
}

func amendFields(c *codec.Coder, v *Amend) {
	codec.ID(c, &v.Account)
	c.Int64(&v.At)
	codec.ID(c, &v.Job)
	c.Fixed(v.After[:])
	c.Bool(&v.Last)
	c.Count(&v.Skipped, MaxControlled)
	c.Bool(&v.Replay)
	for i := range codec.ListUpTo(c, &v.Amendments, MaxControlled) {
		m := &v.Amendments[i]
		c.Fixed(m.ID[:])
		c.Int64(&m.Due)
		c.Check(m.Due >= 0)
		c.Int64(&m.From)
		c.Count(&m.Edited, 1<<50)
		c.SharedBytes(&m.Record)
	}
	if c.Optional(1, protocol.Release0_7, "keeping the retries", v.KeepRetries) {
		c.Bool(&v.KeepRetries)
	}
}

// AppendAmend appends the command.
func AppendAmend(dst []byte, c *Amend) []byte { return encode(dst, KindAmend, c, amendFields) }

// ReadAmend decodes the payload. Records alias it.
func ReadAmend(r *wire.Reader) (c Amend, err error) { return decode(r, amendFields) }

package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/wire"
)

// An Amend changes pending deliveries: on request, as a step of a job, or because a wrong clock has
// planned their attempts. It needs protocol.Views. Payload:
//
//	account     8 bytes
//	at          zigzag milliseconds
//	job         8 bytes, after (16 bytes) and last (a byte), as in a Control
//	skipped     uvarint
//	replay      byte
//	amendments  their number, at most MaxControlled; each: id (16 bytes), due and from (zigzag),
//	            edited (uvarint) and record (a string)
type Amend struct {
	Account account.ID
	At      int64 // Unix milliseconds

	Job     job.ID
	After   delivery.ID
	Last    bool
	Skipped int // how many further deliveries the job has passed over

	Replay     bool // dead letters are changed too, and replayed
	Amendments []Amendment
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

// AppendAmend appends the command.
func AppendAmend(dst []byte, c *Amend) []byte {
	dst = binary.BigEndian.AppendUint64(head(dst, KindAmend), uint64(c.Account))
	dst = binary.BigEndian.AppendUint64(binary.AppendVarint(dst, c.At), uint64(c.Job))
	dst = wire.AppendBool(append(dst, c.After[:]...), c.Last)
	dst = wire.AppendBool(binary.AppendUvarint(dst, uint64(c.Skipped)), c.Replay)
	dst = binary.AppendUvarint(dst, uint64(len(c.Amendments)))
	for _, m := range c.Amendments {
		dst = binary.AppendVarint(binary.AppendVarint(append(dst, m.ID[:]...), m.Due), m.From)
		dst = wire.AppendBytes(binary.AppendUvarint(dst, uint64(m.Edited)), m.Record)
	}
	return dst
}

// ReadAmend decodes the payload. Records alias it.
func ReadAmend(r *wire.Reader) (c Amend, err error) {
	c.Account, c.At, c.Job = account.ID(r.Uint64()), r.Varint(), job.ID(r.Uint64())
	copy(c.After[:], r.Fixed(len(c.After)))
	c.Last, c.Skipped, c.Replay = r.Bool(), r.Int(MaxControlled), r.Bool()
	for n := r.Int(MaxControlled); n > 0 && r.Err() == nil; n-- {
		var m Amendment
		copy(m.ID[:], r.Fixed(len(m.ID)))
		if m.Due, m.From, m.Edited, m.Record = r.Varint(), r.Varint(), r.Int(1<<50), r.Bytes(); m.Due < 0 {
			r.Fail()
		}
		c.Amendments = append(c.Amendments, m)
	}
	return c, finish(r)
}

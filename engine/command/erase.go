package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/wire"
)

// An Erase is a step in the erasure of an application's messages. It needs protocol.Views. Payload:
//
//	account     8 bytes
//	at          zigzag milliseconds
//	messages    count, at most MaxControlled, plus ofJobFlag; then 16 bytes each
//	deliveries  count and ids likewise
//	job, last   8 bytes and 1 byte, if flagged
type Erase struct {
	Account    account.ID
	At         int64         // Unix milliseconds
	Messages   []delivery.ID // to expunge
	Deliveries []delivery.ID // whose responses are erased; their messages may be gone

	Job  job.ID // that the step belongs to; 0 for a deleted application
	Last bool   // it is the job's last step
}

// ofJobFlag is set in the stored count of messages, which is far smaller.
const ofJobFlag = 1 << 13

// AppendErase appends the command.
func AppendErase(dst []byte, c *Erase) []byte {
	dst = binary.AppendVarint(binary.BigEndian.AppendUint64(head(dst, KindErase), uint64(c.Account)), c.At)
	if c.Job == 0 {
		return appendIDs(appendIDs(dst, c.Messages, 0), c.Deliveries, 0)
	}
	dst = appendIDs(appendIDs(dst, c.Messages, ofJobFlag), c.Deliveries, 0)
	return wire.AppendBool(binary.BigEndian.AppendUint64(dst, uint64(c.Job)), c.Last)
}

// ReadErase decodes the payload.
func ReadErase(r *wire.Reader) (Erase, error) {
	c := Erase{Account: account.ID(r.Uint64()), At: r.Varint()}
	count := r.Int(ofJobFlag | MaxControlled)
	c.Messages = readIDs(r, count&^ofJobFlag)
	c.Deliveries = readIDs(r, r.Int(MaxControlled))
	if count&ofJobFlag != 0 {
		c.Job, c.Last = job.ID(r.Uint64()), r.Bool()
	}
	if len(c.Messages) > MaxControlled || count&ofJobFlag != 0 && c.Job == 0 {
		r.Fail()
	}
	return c, finish(r)
}

func appendIDs(dst []byte, ids []delivery.ID, flag int) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(ids)|flag))
	for i := range ids {
		dst = append(dst, ids[i][:]...)
	}
	return dst
}

func readIDs(r *wire.Reader, n int) (ids []delivery.ID) {
	for range n {
		var id delivery.ID
		copy(id[:], r.Fixed(len(id)))
		ids = append(ids, id)
	}
	return ids
}

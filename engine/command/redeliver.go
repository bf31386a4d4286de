package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/wire"
)

// A Redeliver asks for one manual attempt of each of some messages at an endpoint. The attempt
// belongs to the message's delivery there, which is created from its record if it does not exist.
// Payload:
//
//	records  count, at most MaxControlled, then each as a string; see package delivery
//	skipped  how many further messages the job has passed over
//	by       1 byte: ByCustomer
//	step     the payload of a Control that replays no deliveries
type Redeliver struct {
	Records    [][]byte
	Skipped    int
	ByCustomer bool    // see delivery.Resends
	Step       Control // the account, the time, and the job if there is one
}

// AppendRedeliver appends the command.
func AppendRedeliver(dst []byte, c *Redeliver) []byte {
	dst = binary.AppendUvarint(appendList(head(dst, KindRedeliver), c.Records), uint64(c.Skipped))
	return c.Step.append(wire.AppendBool(dst, c.ByCustomer))
}

// ReadRedeliver decodes the payload. Records alias it.
func ReadRedeliver(r *wire.Reader) (c Redeliver, err error) {
	c.Records, c.Skipped, c.ByCustomer = readList(r), r.Int(MaxControlled), r.Bool()
	c.Step, _ = ReadControl(r)
	if len(c.Records) > MaxControlled || c.Step.Kind != job.Replay || len(c.Step.IDs) > 0 {
		r.Fail()
	}
	return c, r.Err()
}

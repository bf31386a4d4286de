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
//	skipped  how many further messages the job has passed over, plus byCustomerFlag
//	step     the payload of a Control that replays no deliveries
type Redeliver struct {
	Records    [][]byte
	Skipped    int
	ByCustomer bool    // see delivery.Resends
	Step       Control // the account, the time, and the job if there is one
}

// byCustomerFlag is set in the stored Skipped, which is far smaller.
const byCustomerFlag = 1 << 13

// AppendRedeliver appends the command.
func AppendRedeliver(dst []byte, c *Redeliver) []byte {
	skipped := uint64(c.Skipped)
	if c.ByCustomer {
		skipped |= byCustomerFlag
	}
	return c.Step.append(binary.AppendUvarint(appendList(head(dst, KindRedeliver), c.Records), skipped))
}

// ReadRedeliver decodes the payload. Records alias it.
func ReadRedeliver(r *wire.Reader) (c Redeliver, err error) {
	c.Records, c.Skipped = readList(r), r.Int(byCustomerFlag|MaxControlled)
	c.Skipped, c.ByCustomer = c.Skipped&^byCustomerFlag, c.Skipped&byCustomerFlag != 0
	c.Step, _ = ReadControl(r)
	if len(c.Records) > MaxControlled || c.Skipped > MaxControlled || c.Step.Kind != job.Replay || len(c.Step.IDs) > 0 {
		r.Fail()
	}
	return c, r.Err()
}

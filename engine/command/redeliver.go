package command

import (
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/job"
)

// A Redeliver asks for one manual attempt of each of some messages at an endpoint. The attempt
// belongs to the message's delivery there, which is created from its record if it does not exist.
type Redeliver struct {
	Records    [][]byte // see package delivery
	Skipped    int      // how many further messages the job has passed over
	ByCustomer bool     // see delivery.Resends
	Step       Control  // a replay of no deliveries: the account, the time, and the job if there is one
}

func redeliverFields(c *codec.Coder, v *Redeliver) {
	resentRecords(c, &v.Records)
	flaggedCount(c, &v.Skipped, &v.ByCustomer)
	controlFields(c, &v.Step)
	c.Check(v.Step.Kind == job.Replay && len(v.Step.IDs) == 0)
}

func resentRecords(c *codec.Coder, records *[][]byte) {
	for i := range codec.ListUpTo(c, records, MaxControlled) {
		c.SharedBytes(&(*records)[i])
	}
}

// AppendRedeliver appends the command.
func AppendRedeliver(dst []byte, c *Redeliver) []byte {
	return encode(dst, KindRedeliver, c, redeliverFields)
}

// ReadRedeliver decodes the payload. Records alias it.
func ReadRedeliver(r *wire.Reader) (c Redeliver, err error) { return decode(r, redeliverFields) }

package record

import (
	"errors"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// Consumers are the consumers of polling endpoints, under their application, endpoint and name. The
// numbers have a fixed size, so that committing a consumer's position never enlarges its record.
var Consumers = Declare(Kind[fanout.Consumer]{
	Prefix: 'z', Name: "consumer", Plural: "consumers", Protocol: protocol.Release0_4,
	MaxCount: 100_000_000, MaxBytes: 1 << 10, // fanout.MaxConsumers is the real bound
	ID: func(v *fanout.Consumer) string { return string(v.App[:]) + string(v.Endpoint[:]) + v.Name },
	Fields: func(c *codec.Coder, v *fanout.Consumer) {
		c.Fixed(v.App[:])
		c.Fixed(v.Endpoint[:])
		c.String(&v.Name)
		c.Uint64(&v.Offset)
		c.Uint64(&v.Number)
		c.Uint64(&v.Missed)
		c.Time(&v.CreatedAt)
		c.Time(&v.ConfirmedAt)
		c.Time(&v.MissedAt)
	},
	Agrees: func(v *fanout.Consumer, get Getter) error {
		if get(Endpoint.Key(v.App, v.Endpoint)) == nil {
			return errors.New("it belongs to no endpoint")
		}
		return nil
	},
})

// ConsumerEntry returns the audit entry of a change to a consumer. Ordinary commits of its position
// are not audited.
func ConsumerEntry(a account.ID, action audit.Action, c *fanout.Consumer) *audit.Entry {
	e := audit.New(a, action, fanout.EndpointPrefix.Format(c.Endpoint), c.Name)
	e.App = fanout.AppPrefix.Format(c.App)
	return e
}

package record

import (
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// EventType is an event type, under its name.
var EventType = Declare(Kind[fanout.EventType]{
	Prefix: 't', Name: "event type", Plural: "event types", Protocol: protocol.Records, MaxCount: 100_000,
	ID:       func(t *fanout.EventType) string { return t.Name },
	Describe: describeEventType,
	Fields: func(c *codec.Coder, t *fanout.EventType) {
		c.String(&t.Name)
		c.String(&t.Description)
		c.Bytes(&t.Schemas)
		c.String(&t.FeatureFlag)
		c.Bool(&t.Archived)
		c.Bool(&t.Deprecated)
		c.Time(&t.CreatedAt)
		c.Time(&t.UpdatedAt)
		if c.Optional(1, protocol.Release0_3, "several feature flags for an event type", len(t.MoreFeatureFlags) > 0) {
			c.Strings(&t.MoreFeatureFlags)
		}
		if c.Optional(2, protocol.Release0_3, "an event type's group", t.GroupName != "") {
			c.String(&t.GroupName)
		}
	},
})

package record

import (
	"bytes"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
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

func describeEventType(a account.ID, old, t *fanout.EventType) *audit.Entry {
	switch {
	case old == nil:
		return audit.New(a, audit.EventTypeCreated, t.Name, "")
	case t == nil:
		return audit.New(a, audit.EventTypeDeleted, old.Name, "")
	}
	e := audit.New(a, audit.EventTypeUpdated, t.Name, "")
	e.Changes.Hidden("description", old.Description != t.Description)
	e.Changes.Hidden("schemas", !bytes.Equal(old.Schemas, t.Schemas))
	e.Changes.Value("feature_flag", old.FeatureFlags(), t.FeatureFlags())
	e.Changes.Value("group_name", old.GroupName, t.GroupName)
	e.Changes.Value("archived", old.Archived, t.Archived)
	e.Changes.Value("deprecated", old.Deprecated, t.Deprecated)
	return e.IfChanged()
}

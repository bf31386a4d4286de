package record

import (
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// OrgName is the name of an account's organization, if the id in AccountOrg is only its hash.
var OrgName = Declare(Kind[string]{
	Prefix: 'N', Name: "organization's name", Plural: "organizations with a name such as org_default", Protocol: protocol.Release0_3,
	MaxCount: 1, MaxBytes: 1 << 10, Cached: true,
	Fields: func(c *codec.Coder, name *string) { c.String(name) },
})

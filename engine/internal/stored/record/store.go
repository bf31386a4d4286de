package record

import (
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/lineage"
)

// An Identity tells the data of one server or cluster from any other. A restored backup has the same.
type Identity struct{ ID string }

// StoreIdentity exists from the first scheduled backup on. It belongs to command.ServerAccount.
var StoreIdentity = Declare(Kind[Identity]{
	Prefix: 'D', Name: "identity of the store", Plural: "scheduled backups", Protocol: protocol.Release0_3,
	MaxCount: 1, MaxBytes: 64,
	Fields: func(c *codec.Coder, i *Identity) { c.String(&i.ID) },
})

// ChangesLineage reports whether c is the command that stores the lineage.
func ChangesLineage(c *command.Records) bool {
	return c.Account == command.ServerAccount && len(c.Changes) == 1 && Prefix(c.Changes[0].Key[0]) == Lineage.Prefix
}

// Lineage exists from the first restore or split on. It belongs to command.ServerAccount.
var Lineage = Declare(Kind[lineage.Lineage]{
	Prefix: 'L', Name: "lineage", Plural: "lineages of backups", Protocol: protocol.Release0_4,
	MaxCount: 1, MaxBytes: 4 << 10,
	Fields: func(c *codec.Coder, l *lineage.Lineage) {
		c.String(&l.ID)
		c.String(&l.Parent)
		c.Time(&l.BeganAt)
		c.Uint64(&l.Index)
		c.Bool(&l.IsSplit)
		c.Time(&l.RestoredAt)
		c.Time(&l.DataUntil)
		c.String((*string)(&l.Mode))
		c.String(&l.Detail)
	},
})

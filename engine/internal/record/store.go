package record

import (
	"github.com/harepost/harepost/engine/internal/codec"
	"github.com/harepost/harepost/engine/internal/protocol"
)

// An Identity tells the data of one server or cluster from any other. A restored backup has the same.
type Identity struct{ ID string }

// StoreIdentity exists from the first scheduled backup on. It belongs to command.ServerAccount.
var StoreIdentity = Declare(Kind[Identity]{
	Prefix: 'D', Name: "identity of the store", Plural: "scheduled backups", Protocol: protocol.Views,
	MaxCount: 1, MaxBytes: 64,
	Fields: func(c *codec.Coder, i *Identity) { c.String(&i.ID) },
})

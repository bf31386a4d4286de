package record

import (
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// A KeyPair holds an account's signing keys for QStash's API. Current signs. Receivers also accept
// Next, so they know a key before it signs.
type KeyPair struct{ Current, Next string }

// QStashKeys is the KeyPair of an account that uses QStash's API.
var QStashKeys = Declare(Kind[KeyPair]{
	Prefix: 'q', Name: "pair of signing keys", Plural: "signing keys for QStash's API", Protocol: protocol.Release0_3,
	MaxCount: 1, MaxBytes: 256,
	Fields: func(c *codec.Coder, k *KeyPair) {
		c.Secret(func(c *codec.Coder) {
			c.String(&k.Current)
			c.String(&k.Next)
		})
	},
})

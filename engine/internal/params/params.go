// Package params declares the parameters of a send that are stored as optional fields.
package params

import (
	"github.com/harepost/harepost/engine/internal/codec"
	"github.com/harepost/harepost/engine/internal/protocol"
)

// Params holds the parameters that sends have gained since release 0.2.0. A send, its stored record
// and its delivery embed it, so a field that is added here and to fields reaches all three. The API
// shows a field with a delivery, by its JSON tag. The fields are not encrypted.
//
// The earlier parameters stay fields of those three types, because programs name them in literals.
type Params struct{}

// fields names each field of p with [codec.Coder.Optional].
func fields(c *codec.Coder, p *Params) {}

// Encode returns the stored form of p, and what the nodes of a cluster need to read it. If no field
// is set, it returns nil and does not allocate.
func Encode(p *Params) ([]byte, protocol.Need) {
	var c codec.Coder
	fields(&c, p)
	return c.Encoded(), c.Need
}

// Decode reverses Encode into a zero p. Strings alias data.
func Decode(data []byte, p *Params) error {
	c := codec.Decoder(data, nil)
	fields(&c, p)
	_, err := c.Finish()
	return err
}

package record

import (
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// An Erasure marks a deleted application whose messages are being erased. It needs protocol.Release0_3.
type Erasure struct {
	App    fanout.ID
	At     fanout.ID // an id that was made at the deletion
	Passed bool      // only messages that raced with the deletion may be left
}

// Encode returns the record's key and value.
func (e *Erasure) Encode() (key, value []byte) {
	return ErasedApp.Key(e.App, e.At), wire.AppendBool(nil, e.Passed)
}

// DecodeErasure undoes Encode.
func DecodeErasure(key, value []byte) (Erasure, error) {
	if len(key) != 1+2*idBytes || len(value) != 1 || value[0] > 1 {
		return Erasure{}, wire.ErrMalformed
	}
	return Erasure{App: fanout.ID(key[1:]), At: fanout.ID(key[1+idBytes:]), Passed: value[0] == 1}, nil
}

package rest

import (
	"encoding/binary"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/engine/fanout"
)

// statusBytes is the size of the status that precedes the body of a stored response.
const statusBytes = 2

// EncodeStored returns the form in which the response to an idempotent request is stored.
func EncodeStored(status int, body []byte) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(status)), body...)
}

// DecodeStored reverses EncodeStored. The body aliases stored.
func DecodeStored(stored []byte) (status int, body []byte, ok bool) {
	if len(stored) < statusBytes {
		return 0, nil, false
	}
	return int(binary.BigEndian.Uint16(stored)), stored[statusBytes:], true
}

// CreatedReply returns the 201 to store with a new object, or nil without an idempotency key. The
// handler sets Call.ResponseStored if the object was created.
func CreatedReply[T, V any](c *Call, view func(*T) V) *fanout.Reply[T] {
	if c.Idempotency == nil {
		return nil
	}
	return &fanout.Reply[T]{Hash: *c.Idempotency, Encode: func(created *T) []byte {
		return EncodeStored(fasthttp.StatusCreated, jsonenc.Append(nil, view(created)))
	}}
}

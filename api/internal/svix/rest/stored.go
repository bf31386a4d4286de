package rest

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/fanout"
)

// CreatedReply returns the 201 to store with a new object, or nil without an idempotency key. The
// handler sets Call.ResponseStored if the object was created.
func CreatedReply[T, V any](c *Call, view func(*T) V) *fanout.Reply[T] {
	if c.Idempotency == nil {
		return nil
	}
	return &fanout.Reply[T]{Hash: *c.Idempotency, Encode: func(created *T) []byte {
		return web.EncodeStored(c.BodyDigest, fasthttp.StatusCreated, jsonenc.Append(nil, view(created)))
	}}
}

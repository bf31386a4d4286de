package svix

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/keylock"
)

// idempotencyHash identifies a POST by its key, token, path and query. It returns nil for other
// requests, and without a key.
func idempotencyHash(c *web.Call, token []byte) *[16]byte {
	ctx := c.HTTP
	key := ctx.Request.Header.Peek(web.HeaderIdempotencyKey)
	if len(key) == 0 || !ctx.IsPost() {
		return nil
	}
	path := canonical(ctx.URI().PathOriginal())[len(c.Dialect.Root)+1:]
	b := make([]byte, 0, 512)
	for _, part := range [...][]byte{key, token, path, ctx.URI().QueryString()} {
		b = append(binary.AppendUvarint(b, uint64(len(part))), part...)
	}
	sum := sha256.Sum256(b)
	return new([16]byte(sum[:16]))
}

// A replayer stores successful responses and returns them for repeated requests.
//
// A response is stored after the handler's own command, so a crash between the two lets a repeated
// request run again. Creating a message, application or endpoint has no such gap: one command
// stores the object and its key.
type replayer struct {
	running keylock.Locks[[16]byte] // by the hash of each running request
}

// once calls handle unless a request with the same hash has succeeded.
func (r *replayer) once(c *rest.Call, handle func() error) error {
	hash, catalog := *c.Idempotency, c.Engine.Catalog()
	if err := r.running.Lock(c.Context, hash); err != nil {
		return err
	}
	defer r.running.Unlock(hash)
	stored, found, err := catalog.Response(c.Context, c.Account, hash)
	if err != nil {
		return err
	}
	if status, body, ok := rest.DecodeStored(stored); found && ok {
		c.Reads = true
		jsonenc.Write(c.HTTP, status, body)
		return nil
	}
	// A customer's request that has changed nothing has not passed the budget, so it stores nothing.
	if err := handle(); err != nil || c.ResponseStored || c.Reads && c.ByCustomer() {
		return err
	}
	stored = rest.EncodeStored(c.HTTP.Response.StatusCode(), c.HTTP.Response.Body())
	// The request has taken effect. Reporting a failure here would make the client repeat it.
	_ = catalog.SaveResponse(c.Context, c.Account, hash, stored)
	return nil
}

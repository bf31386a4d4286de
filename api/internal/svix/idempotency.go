package svix

import (
	"github.com/harepost/harepost/api/internal/web"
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
	sum := web.HashParts(key, token, path, ctx.URI().QueryString())
	return new([16]byte(sum[:16]))
}

package svix

import (
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/bodytext"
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

// bodyDigest tells the repeat of a request from another request with the same idempotency hash. It returns
// nil while a node of the cluster could not read it.
func bodyDigest(c *rest.Call) *[web.DigestBytes]byte {
	if !c.Engine.Catalog().StoresDigests() {
		return nil
	}
	sum := web.HashParts(c.Idempotency[:], bodytext.NormalJSON(c.HTTP.PostBody()))
	return new([web.DigestBytes]byte(sum[:]))
}

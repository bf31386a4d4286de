package web

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
)

// ServeDocument returns a handler for JSON that never changes, with support for If-None-Match. All
// responses share the bytes of document.
func ServeDocument(document []byte) Handler {
	tag := ETagOf(document) // strong, because there is only one encoding
	return func(c *Call) error {
		h := &c.HTTP.Response.Header
		h.Set(fasthttp.HeaderETag, tag)
		h.Set(fasthttp.HeaderCacheControl, "public, max-age=300")
		if ListsETag(c.HTTP.Request.Header.Peek(fasthttp.HeaderIfNoneMatch), tag) {
			c.HTTP.SetStatusCode(fasthttp.StatusNotModified)
			return nil
		}
		c.Conn.ShareResponse(document)
		jsonenc.Write(c.HTTP, fasthttp.StatusOK, document)
		return nil
	}
}

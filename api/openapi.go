package api

import (
	_ "embed"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/etag"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
)

// openAPI is the OpenAPI document. Tests check that it covers every route and matches every
// response.
//
//go:embed openapi.json
var openAPI []byte

// openAPITag is the document's ETag. It is strong because there is only one encoding.
var openAPITag = etag.Of(openAPI)

// OpenAPI returns the document served at /v1/openapi.json. The caller must not modify it.
func OpenAPI() []byte { return openAPI }

// getOpenAPI handles GET /v1/openapi.json, with support for If-None-Match.
func (s *Server) getOpenAPI(c *web.Call) error {
	h := &c.HTTP.Response.Header
	h.Set(fasthttp.HeaderETag, openAPITag)
	h.Set(fasthttp.HeaderCacheControl, "public, max-age=300")
	if etag.Listed(c.HTTP.Request.Header.Peek(fasthttp.HeaderIfNoneMatch), openAPITag) {
		c.HTTP.SetStatusCode(fasthttp.StatusNotModified)
		return nil
	}
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, openAPI)
	return nil
}

package api

import (
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
)

// openAPI is the OpenAPI document. Tests check that it covers every route and matches every
// response.
//
//go:embed openapi.json
var openAPI []byte

// openAPITag is the document's ETag. It is strong because there is only one encoding.
var openAPITag = func() string {
	sum := sha256.Sum256(openAPI)
	return `"` + hex.EncodeToString(sum[:8]) + `"`
}()

// OpenAPI returns the document served at /v1/openapi.json. The caller must not modify it.
func OpenAPI() []byte { return openAPI }

// getOpenAPI handles GET /v1/openapi.json, with support for If-None-Match.
func (s *Server) getOpenAPI(c *call) error {
	h := &c.HTTP.Response.Header
	h.Set(fasthttp.HeaderETag, openAPITag)
	h.Set(fasthttp.HeaderCacheControl, "public, max-age=300")
	if hasTag(c.HTTP.Request.Header.Peek(fasthttp.HeaderIfNoneMatch), openAPITag) {
		c.HTTP.SetStatusCode(fasthttp.StatusNotModified)
		return nil
	}
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, openAPI)
	return nil
}

// hasTag reports whether the value of If-None-Match names tag. Proxies mark
// tags as weak when they compress.
func hasTag(list []byte, tag string) bool {
	for one := range bytes.SplitSeq(list, []byte{','}) {
		one = bytes.TrimSpace(one)
		if string(one) == "*" || string(bytes.TrimPrefix(one, []byte("W/"))) == tag {
			return true
		}
	}
	return false
}

package svix

import "github.com/valyala/fasthttp"

// allowOrigins lets any web page read the response. That is safe because requests are authorized by
// a token that the page must have, never by cookies.
func allowOrigins(ctx *fasthttp.RequestCtx) {
	ctx.Response.Header.Set(fasthttp.HeaderAccessControlAllowOrigin, "*")
}

// preflight responds to a browser's OPTIONS request, which carries no token.
func preflight(ctx *fasthttp.RequestCtx) {
	h := &ctx.Response.Header
	h.Set(fasthttp.HeaderAccessControlAllowMethods, "*")
	h.Set(fasthttp.HeaderAccessControlMaxAge, "600")
	h.Set(fasthttp.HeaderVary, fasthttp.HeaderAccessControlRequestHeaders)
	if names := ctx.Request.Header.Peek(fasthttp.HeaderAccessControlRequestHeaders); len(names) > 0 {
		h.SetBytesV(fasthttp.HeaderAccessControlAllowHeaders, names)
	}
	ctx.SetStatusCode(fasthttp.StatusOK)
}

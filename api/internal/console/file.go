package console

import (
	"bytes"
	"compress/gzip"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/web"
)

// A file is a static response.
type file struct {
	plain, gzipped []byte
	contentType    string
	policy         string // Content-Security-Policy
	tag            string // ETag
}

func newFile(content []byte, contentType, policy string) *file {
	return &file{
		plain: content, contentType: contentType, policy: policy,
		tag: web.ETagOf(append([]byte(policy), content...)), // a 304 would keep old headers in caches
	}
}

// compress adds the compressed content, and returns f.
func (f *file) compress() *file {
	var gzipped bytes.Buffer
	w := gzip.NewWriter(&gzipped)
	w.Write(f.plain) // writing to a buffer cannot fail
	w.Close()
	f.gzipped = gzipped.Bytes()
	return f
}

// serve writes the file, or 304 if the client has it. caching is the value of Cache-Control.
func (f *file) serve(ctx *fasthttp.RequestCtx, caching string) {
	h := &ctx.Response.Header
	setSecurityHeaders(h, f.policy)
	h.Set(fasthttp.HeaderCacheControl, caching)
	h.Set(fasthttp.HeaderVary, fasthttp.HeaderAcceptEncoding)
	h.Set(fasthttp.HeaderETag, "W/"+f.tag) // weak, because both encodings share it
	if web.ListsETag(ctx.Request.Header.Peek(fasthttp.HeaderIfNoneMatch), f.tag) {
		ctx.SetStatusCode(fasthttp.StatusNotModified)
		return
	}
	body := f.plain
	if f.gzipped != nil && len(f.gzipped) < len(body) && acceptsGzip(string(ctx.Request.Header.Peek(fasthttp.HeaderAcceptEncoding))) {
		body = f.gzipped
		h.SetContentEncoding("gzip")
	}
	h.SetContentType(f.contentType)
	// A stream is not charged to the response budget, which anonymous clients could otherwise fill.
	ctx.SetBodyStream(bytes.NewReader(body), len(body))
}

// acceptsGzip reports whether a value of Accept-Encoding lists gzip with a weight above zero.
func acceptsGzip(list string) bool {
	for item := range strings.SplitSeq(strings.ToLower(strings.ReplaceAll(list, " ", "")), ",") {
		if name, weight, weighted := strings.Cut(item, ";q="); name == "gzip" {
			q, _ := strconv.ParseFloat(weight, 64)
			return !weighted || q > 0
		}
	}
	return false
}

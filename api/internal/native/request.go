package native

import (
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
)

// writeSecret writes a response that caches must not store.
func writeSecret(c *web.Call, status int, parts ...any) error {
	c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return jsonenc.RespondLine(c.HTTP, status, parts...)
}

// readSoleText reads a body whose one known field is a required string.
func readSoleText(c *web.Call, name string) (string, *jsondec.Warnings, error) {
	in := c.Body()
	text, ok := in.Field(name).LookupText()
	if !ok {
		in.Check(problem.Missing(name, "a string"))
	}
	w, err := in.Finish()
	return text, w, err
}

// warnOfParameters returns a warning for each query parameter other than the known ones.
func (h *Handlers) warnOfParameters(c *web.Call, known ...string) *jsondec.Warnings {
	w := &jsondec.Warnings{Limit: h.MaxWarnings}
	for name := range c.HTTP.QueryArgs().All() {
		if !slices.Contains(known, string(name)) {
			w.UnknownParameter(string(name))
		}
	}
	return w
}

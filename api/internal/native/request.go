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

// StringMember reads a body whose one known member is a required string.
func (h *Handlers) StringMember(c *web.Call, field string) (string, *jsondec.Warnings, error) {
	text, found := "", false
	w, err := jsondec.ParseObject(c.HTTP.PostBody(), h.MaxWarnings, func(d *jsondec.Decoder, name []byte) error {
		if string(name) != field {
			return d.SkipUnknown(name)
		}
		v, given, err := d.ReadString(field)
		text, found = string(v), given
		return err
	})
	if err != nil {
		return "", nil, err
	}
	if !found {
		return "", nil, missing(field)
	}
	return text, w, nil
}

// missing returns the error for a required string field that is absent.
func missing(field string) error {
	return &problem.Problem{
		Status:  fasthttp.StatusBadRequest,
		Message: field + " is missing",
		Detail:  field + " must be a string",
	}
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

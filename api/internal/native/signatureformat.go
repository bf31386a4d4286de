package native

import (
	"cmp"
	"encoding/json/v2"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/sigformat"
)

// formatJSON is sigformat.Format with the names of this API.
type formatJSON struct {
	// The header that carries the signature
	Header string `json:"header" schema:"maxLength: 256"`
	// What is signed: a template with {body}. It can have {id}, {event_type}, {method}, {url}, {timestamp}, {timestamp_ms} and
	// {timestamp_iso}.
	SignedText string `json:"signed_text" schema:"maxLength: 256"`
	// The HMAC's hash.
	Hash string `json:"hash" schema:"enum: [sha1, sha256, sha384, sha512]"`
	// The signature's encoding.
	Encoding string `json:"encoding" schema:"enum: [hex, hex_upper, base64, base64url]"`
	// The header's value: a template with {signature}.
	Layout string `json:"layout" schema:"maxLength: 256"`
	// Divides the layout into parts. The part with the signature is then repeated for an old secret.
	Separator string `json:"separator" schema:"pattern: '^[,; ]{0,2}$'"`
	// Templates of further headers
	Headers map[string]string `json:"headers" schema:"additionalProperties: {maxLength: 256}, maxProperties: 8"`
}

// formatStateJSON has what a response adds to a format.
type formatStateJSON struct {
	HasSecret bool      `json:"has_secret"` // It has a secret for sends. Otherwise the text of the signing secret signs them.
	UpdatedAt time.Time `json:"updated_at"` // When it was last set
}

// getSignatureFormat handles GET /v1/signature-format.
func (h *Handlers) getSignatureFormat(c *web.Call) error {
	f, err := h.Engine.Receivers().SignatureFormat(c.Account)
	if f == nil {
		return cmp.Or(err, engine.ErrNotFound)
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, formatJSON(f.Format), formatStateJSON{len(f.Secrets) > 0, f.UpdatedAt})
}

// putSignatureFormat handles PUT /v1/signature-format.
func (h *Handlers) putSignatureFormat(c *web.Call) error {
	format, secret, err := readSignatureFormat(c.HTTP.PostBody())
	if err != nil {
		return err
	}
	f, err := h.Engine.Receivers().SetSignatureFormat(c.Context, c.Account, format, secret)
	if err != nil {
		return err
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, formatJSON(f.Format), formatStateJSON{len(f.Secrets) > 0, f.UpdatedAt})
}

// readSignatureFormat reads a format from a request's body. Omitted fields take the preset's values, or
// the defaults.
func readSignatureFormat(body []byte) (_ sigformat.Format, secret *engine.SecretChange, err error) {
	in := fields.ParseSecretBody(body)
	preset, text, overlap := in.Field("preset").Text(), in.Field("secret").OptText(), in.Field("overlap_seconds")
	f, known := sigformat.Presets[preset]
	f.Header = cmp.Or(in.Field("header").Text(), f.Header)
	f.SignedText = cmp.Or(in.Field("signed_text").Text(), f.SignedText, "{body}")
	f.Hash = cmp.Or(in.Field("hash").Text(), f.Hash, "sha256")
	f.Encoding = cmp.Or(in.Field("encoding").Text(), f.Encoding, "hex")
	f.Layout = cmp.Or(in.Field("layout").Text(), f.Layout, "{signature}")
	f.Separator = *cmp.Or(in.Field("separator").OptText(), &f.Separator) // an empty one removes the preset's
	if headers := in.Field("headers").TextMap(); headers != nil {
		f.Headers = headers
	}
	seconds := overlap.AnyInt()
	skipFormatState(in.Object)
	if err := in.Finish(); err != nil {
		return f, nil, err
	}
	if preset != "" && !known {
		return f, nil, problem.Invalid("preset", problem.Quote([]byte(preset)), "one of "+strings.Join(slices.Sorted(maps.Keys(sigformat.Presets)), ", "))
	}
	if field, reason := f.Check(); field != "" {
		return f, nil, problem.Refused(field, "it "+reason)
	}
	if text == nil {
		return f, nil, nil
	}
	secret = &engine.SecretChange{Text: *text, Grace: defaultOverlap}
	if n := len(secret.Text); n > sigformat.MaxSecretBytes {
		return f, nil, problem.Refused("secret", fmt.Sprintf("it has %d bytes; the limit is %d", n, sigformat.MaxSecretBytes))
	}
	if limit := int(MaxOverlap / time.Second); seconds < 0 || seconds > limit {
		return f, nil, problem.Invalid("overlap_seconds", strconv.Itoa(seconds), "from 0 to "+strconv.Itoa(limit))
	}
	if overlap.Given() {
		secret.Grace = time.Duration(seconds) * time.Second
	}
	return f, secret, nil
}

// skipFormatState accepts the fields of a formatStateJSON, so that a client can write back what it has read.
func skipFormatState(in *fields.Object) {
	in.Field("has_secret").Bool()
	if at := in.Field("updated_at"); at.Given() && json.Unmarshal(at.Raw, new(time.Time)) != nil {
		at.WrongType("an RFC 3339 time such as 2026-01-31T12:00:00Z")
	}
}

// deleteSignatureFormat handles DELETE /v1/signature-format and returns 204.
func (h *Handlers) deleteSignatureFormat(c *web.Call) error {
	return c.NoContent(h.Engine.Receivers().DeleteSignatureFormat(c.Context, c.Account))
}

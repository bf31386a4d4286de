package native

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/credentialview"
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

// readSignatureFormat reads the fields over those of the preset, or over the defaults.
func readSignatureFormat(body []byte) (_ sigformat.Format, secret *engine.SecretChange, err error) {
	var in struct {
		formatJSON
		formatStateJSON // so that a client can write back what it has read

		Separator      *string `json:"separator"` // an empty one removes the preset's
		Preset         string  `json:"preset"`
		Secret         *string `json:"secret"`
		OverlapSeconds *int    `json:"overlap_seconds"`
	}
	if err := credentialview.Decode(body, &in, true); err != nil {
		return sigformat.Format{}, nil, err
	}
	f, known := sigformat.Presets[in.Preset]
	if in.Preset != "" && !known {
		return f, nil, problem.Invalid("preset", problem.Quote([]byte(in.Preset)), "one of "+strings.Join(slices.Sorted(maps.Keys(sigformat.Presets)), ", "))
	}
	f = sigformat.Format{
		Header: cmp.Or(in.Header, f.Header), SignedText: cmp.Or(in.SignedText, f.SignedText, "{body}"), Hash: cmp.Or(in.Hash, f.Hash, "sha256"),
		Encoding: cmp.Or(in.Encoding, f.Encoding, "hex"), Layout: cmp.Or(in.Layout, f.Layout, "{signature}"), Separator: *cmp.Or(in.Separator, &f.Separator),
		Headers: f.Headers,
	}
	if in.Headers != nil {
		f.Headers = in.Headers
	}
	if field, reason := f.Check(); field != "" {
		return f, nil, problem.Refused(field, "it "+reason)
	}
	if in.Secret == nil {
		return f, nil, nil
	}
	secret = &engine.SecretChange{Text: *in.Secret, Grace: defaultOverlap}
	if n := len(secret.Text); n > sigformat.MaxSecretBytes {
		return f, nil, problem.Refused("secret", fmt.Sprintf("it has %d bytes; the limit is %d", n, sigformat.MaxSecretBytes))
	}
	if n, limit := in.OverlapSeconds, int(MaxOverlap/time.Second); n != nil && (*n < 0 || *n > limit) {
		return f, nil, problem.Invalid("overlap_seconds", strconv.Itoa(*n), "from 0 to "+strconv.Itoa(limit))
	} else if n != nil {
		secret.Grace = time.Duration(*n) * time.Second
	}
	return f, secret, nil
}

// deleteSignatureFormat handles DELETE /v1/signature-format and returns 204.
func (h *Handlers) deleteSignatureFormat(c *web.Call) error {
	return c.NoContent(h.Engine.Receivers().DeleteSignatureFormat(c.Context, c.Account))
}

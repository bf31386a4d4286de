package client

import (
	"context"
	"net/http"
	"time"
)

// A SignatureLayout describes a signature header that signed requests get beside the standard ones.
// Its templates can have {id}, {event_type}, {method}, {url}, {timestamp}, {timestamp_ms} and
// {timestamp_iso}.
type SignatureLayout struct {
	Header     string `json:"header,omitempty"`
	SignedText string `json:"signed_text,omitempty"` // a template with {body}; default "{body}"
	Hash       string `json:"hash,omitempty"`        // sha1, sha256 (the default), sha384 or sha512
	Encoding   string `json:"encoding,omitempty"`    // hex (the default), hex_upper, base64 or base64url
	Layout     string `json:"layout,omitempty"`      // of the value: a template with {signature}; default "{signature}"

	// Separator divides Layout into parts. The part with the signature is repeated for each secret.
	// Without it, only the newest secret signs.
	Separator string `json:"separator,omitempty"`

	// Headers has the templates of further headers. An empty map that is not nil removes a preset's.
	Headers map[string]string `json:"headers,omitzero"`
}

// A SignatureFormatSpec sets the account's signature format.
type SignatureFormatSpec struct {
	Preset string `json:"preset,omitempty"` // stripe, github or shopify; fills the empty fields
	SignatureLayout

	// Secret is any text, and signs sends in this format. nil keeps the stored one. "" removes it, so
	// that the account's signing secret signs. Endpoints have their own.
	Secret *string `json:"secret,omitempty"`

	// OverlapSeconds is how long a replaced Secret still signs. nil: 24 hours.
	OverlapSeconds *int `json:"overlap_seconds,omitempty"`
}

// A SignatureFormat is the account's stored format, without its secret.
type SignatureFormat struct {
	SignatureLayout
	HasSecret bool      `json:"has_secret"`
	UpdatedAt time.Time `json:"updated_at"`
}

const signatureFormatPath = "/v1/signature-format"

// SignatureFormat returns the account's signature format. Without one, the error matches ErrNotFound.
func (c *Client) SignatureFormat(ctx context.Context) (SignatureFormat, error) {
	return decoded[SignatureFormat](ctx, c.do, http.MethodGet, signatureFormatPath, nil)
}

// PutSignatureFormat sets or replaces the account's signature format.
func (c *Client) PutSignatureFormat(ctx context.Context, spec SignatureFormatSpec) (SignatureFormat, error) {
	return decoded[SignatureFormat](ctx, c.do, http.MethodPut, signatureFormatPath, spec)
}

// DeleteSignatureFormat deletes the account's signature format and its secret.
func (c *Client) DeleteSignatureFormat(ctx context.Context) error {
	return c.do(ctx, http.MethodDelete, signatureFormatPath, nil, nil)
}

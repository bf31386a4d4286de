package native

import (
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// GetSigningSecret handles GET /v1/signing-secret.
func (h *Handlers) GetSigningSecret(c *web.Call) error {
	secret, err := h.Engine.SigningSecret(h.Context, c.Account)
	if err != nil {
		return err
	}
	return writeSecret(c, fasthttp.StatusOK, secretJSON{Secret: secret})
}

type secretJSON struct {
	// The account's signing secret. A generated secret has 32 bytes; one that was set may have 24 to 64.
	Secret string `json:"signing_secret" schema:"pattern: $SigningSecret"`
	// When the previous secrets stop being used.
	PreviousExpireAt *time.Time `json:"previous_expire_at,omitzero" schema:"optional: false"`
}

// How long the previous secrets stay valid after a rotation.
const (
	defaultOverlap = 24 * time.Hour
	MaxOverlap     = 30 * 24 * time.Hour
)

// RotateSigningSecret handles POST /v1/signing-secret/rotate. Its body may be absent.
func (h *Handlers) RotateSigningSecret(c *web.Call) error {
	overlap := defaultOverlap
	w, err := jsondec.ParseOptionalObject(c.HTTP.PostBody(), h.MaxWarnings, func(d *jsondec.Decoder, name []byte) error {
		return overlapField(d, name, &overlap)
	})
	if err != nil {
		return err
	}
	created, err := h.Engine.RotateSigningSecret(c.Context, c.Account, overlap)
	if err != nil {
		return err
	}
	return writeSecret(c, fasthttp.StatusOK, secretJSON{created.SigningSecret, &created.PreviousExpireAt}, w)
}

// setSigningSecret handles PUT /v1/signing-secret. No error repeats the secret.
func (h *Handlers) setSigningSecret(c *web.Call) error {
	secret, overlap := "", defaultOverlap
	w, err := jsondec.ParseObject(c.HTTP.PostBody(), h.MaxWarnings, func(d *jsondec.Decoder, name []byte) error {
		if string(name) != "signing_secret" {
			return overlapField(d, name, &overlap)
		}
		text, _, err := d.ReadString("signing_secret")
		secret = string(text)
		return err
	})
	switch {
	case err != nil:
		return err
	case secret == "":
		return missing("signing_secret")
	case engine.CheckSigningSecret(secret) != nil, strings.ContainsAny(secret, "\r\n"): // base64 ignores line breaks
		return problem.Refused("signing_secret", `it must be "whsec_" and base64 of 24 to 64 bytes, in one line`)
	}
	set, err := h.Engine.SetSigningSecret(c.Context, c.Account, secret, overlap)
	if err != nil {
		return err
	}
	return writeSecret(c, fasthttp.StatusOK, secretJSON{set.SigningSecret, &set.PreviousExpireAt}, w)
}

// overlapField reads overlap_seconds, and skips any other field.
func overlapField(d *jsondec.Decoder, name []byte, overlap *time.Duration) error {
	if string(name) != "overlap_seconds" {
		return d.SkipUnknown(name)
	}
	n, given, err := d.ReadInt("overlap_seconds")
	if err != nil || !given {
		return err
	}
	const maxSeconds = int64(MaxOverlap / time.Second)
	if n < 0 || n > maxSeconds {
		return problem.Invalid("overlap_seconds", strconv.FormatInt(n, 10), "from 0 to "+strconv.FormatInt(maxSeconds, 10))
	}
	*overlap = time.Duration(n) * time.Second
	return nil
}

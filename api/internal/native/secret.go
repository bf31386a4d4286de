package native

import (
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// GetSigningSecret handles GET /v1/signing-secret.
func (h *Handlers) GetSigningSecret(c *web.Call) error {
	secret, err := h.Engine.Accounts().SigningSecret(c.Account)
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
	in := c.OptionalBody()
	overlap := readOverlap(in)
	w, err := in.Finish()
	if err != nil {
		return err
	}
	created, err := h.Engine.Accounts().RotateSigningSecret(c.Context, c.Account, overlap)
	if err != nil {
		return err
	}
	return writeSecret(c, fasthttp.StatusOK, secretJSON{created.SigningSecret, &created.PreviousExpireAt}, w)
}

// setSigningSecret handles PUT /v1/signing-secret. No error repeats the secret.
func (h *Handlers) setSigningSecret(c *web.Call) error {
	in := c.Body()
	secret, overlap := in.Field("signing_secret").Text(), readOverlap(in)
	in.Accept(secretMembers...)
	w, err := in.Finish()
	switch {
	case err != nil:
		return err
	case secret == "":
		return problem.Missing("signing_secret", "a string")
	case engine.CheckSigningSecret(secret) != nil, strings.ContainsAny(secret, "\r\n"): // base64 ignores line breaks
		return problem.Refused("signing_secret", `it must be "whsec_" and base64 of 24 to 64 bytes, in one line`)
	}
	set, err := h.Engine.Accounts().SetSigningSecret(c.Context, c.Account, secret, overlap)
	if err != nil {
		return err
	}
	return writeSecret(c, fasthttp.StatusOK, secretJSON{set.SigningSecret, &set.PreviousExpireAt}, w)
}

func readOverlap(in *fields.Body) time.Duration {
	if f := in.Field("overlap_seconds"); f.Given() {
		return time.Duration(f.Int(0, int(MaxOverlap/time.Second))) * time.Second
	}
	return defaultOverlap
}

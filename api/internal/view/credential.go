package view

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/weburl"
)

// OAuth is an OAuth2 client as a caller sees it, with the names of /v1.
type OAuth struct {
	// The token server's URL, which is subject to SSRF protection
	TokenURL string `json:"token_url" schema:"maxLength: 8192"`
	// The client's id
	ClientID string `json:"client_id" schema:"maxLength: 1024"`
	// How tokens are requested. Default: the first.
	GrantType string `json:"grant_type" schema:"enum: [client_credentials, refresh_token]"`
	// How the client authenticates itself. Default: the first. The third sends a signed assertion (RFC 7523). The last uses
	// only the client certificate of the mTLS settings (RFC 8705).
	AuthMethod string `json:"auth_method" schema:"enum: [client_secret_basic, client_secret_post, client_secret_jwt, tls_client_auth]"`
	// The scopes to request, of 1,024 bytes together
	Scopes []string `json:"scopes" schema:"items: {maxLength: 1024}, maxItems: 512"`
	// Values other than audience, resource and scope are masked.
	ExtraParams map[string]string `json:"extra_params" schema:"additionalProperties: {maxLength: 4096}, maxProperties: 16"`
	// The values are masked.
	ExtraHeaders map[string]string `json:"extra_headers" schema:"additionalProperties: {maxLength: 4096}, maxProperties: 16"`
}

// JWT has the settings of a client's assertions, with the names of /v1. The thumbprints are in hex.
type JWT struct {
	SigningAlgorithm string `json:"signing_algorithm" schema:"enum: [RS256, PS256, ES256]"` // Their algorithm
	SecretID         string `json:"secret_id,omitempty" schema:"maxLength: 1024"`           // Their kid
	TokenExpirySecs  int    `json:"token_expiry_secs" schema:"minimum: 1, maximum: 3600"`   // Their lifetime
	Audience         string `json:"audience,omitempty" schema:"maxLength: 1024"`            // Their aud, unless that is the token URL
	X5T              string `json:"x5t,omitempty" schema:"maxLength: 40"`                   // The certificate's SHA-1 thumbprint, in hex
	X5TS256          string `json:"x5t_s256,omitempty" schema:"maxLength: 64"`              // Its SHA-256 thumbprint, in hex
}

// ShowJWT returns the view of o's assertions, or nil if it sends none.
func ShowJWT(o *credential.OAuth) *JWT {
	if o.AuthMethod != credential.SignedJWT {
		return nil
	}
	j := &o.JWT
	return &JWT{cmp.Or(j.Algorithm, credential.RS256), o.JWTKeyID, o.JWTSeconds, j.Audience, fmt.Sprintf("%X", j.X5T), fmt.Sprintf("%X", j.X5TS256)}
}

// ShowOAuth returns the view of o.
func ShowOAuth(to *web.Caller, o *credential.OAuth) OAuth {
	return OAuth{to.ShowURL(o.TokenURL.URL), o.ClientID, o.Grant, o.AuthMethod, o.Scopes, masked(o.Params, credential.PublicParams), masked(o.Headers, nil)}
}

func masked(values map[string]string, public []string) map[string]string {
	shown := maps.Clone(values)
	for name := range shown {
		if !slices.Contains(public, name) {
			shown[name] = weburl.Masked
		}
	}
	return shown
}

// CheckUnmasked refuses an input that writes back the masked values of a view.
func CheckUnmasked(in *credential.OAuthInput) error {
	for field, values := range map[string]map[string]string{"extra_params": in.ExtraParams, "extra_headers": in.ExtraHeaders} {
		if slices.Contains(slices.Collect(maps.Values(values)), weburl.Masked) {
			return &credential.FieldError{Field: field, Reason: "has " + weburl.Masked + " in place of a value: give the value again"}
		}
	}
	return nil
}

// A Certificate is a certificate as a caller sees it, with the names of /v1.
type Certificate struct {
	Subject     string    `json:"subject" schema:"maxLength: 32768"`              // Whose it is
	Issuer      string    `json:"issuer" schema:"maxLength: 32768"`               // Which authority has signed it
	Fingerprint string    `json:"fingerprint" schema:"pattern: '^[0-9a-f]{64}$'"` // Its SHA-256
	ExpiresAt   time.Time `json:"expires_at"`                                     // When it expires
}

// ShowCertificates returns the views of a TLS's chain or authorities. C is Certificate with any tags.
func ShowCertificates[C any](ders []string, convert func(Certificate) C) []C {
	var shown []C
	for _, s := range credential.Summarize(ders) {
		shown = append(shown, convert(Certificate(s)))
	}
	return shown
}

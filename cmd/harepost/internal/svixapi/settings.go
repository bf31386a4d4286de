package svixapi

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/internal/credential"
)

// A Filter selects an endpoint's messages by their content.
type Filter struct {
	Filter *json.RawMessage `json:"filter"` // or nil

	Literal bool `json:"literal,omitempty"` // in a request: store it even if it looks like a mistake

	Warnings []string `json:"warnings,omitempty"` // in a response
}

// A Transformation is an endpoint's script.
type Transformation struct {
	Code      string            `json:"code"`
	Enabled   bool              `json:"enabled"`
	Variables map[string]string `json:"variables"`
	Hidden    bool              `json:"hidden,omitempty"` // the caller may not read Code and Variables

	// Only Harepost records the author.
	ByCustomer   *bool    `json:"byCustomer,omitempty"`
	Capabilities []string `json:"capabilities,omitzero"` // of that customer
}

// A Setting is the response for a setting that an endpoint may lack.
type Setting[T any] struct {
	Enabled bool `json:"enabled"`
	Config  T    `json:"config"`
}

// OAuth is an endpoint's OAuth2 client. A response has no secrets.
type OAuth struct {
	TokenURL   string   `json:"tokenUrl"`
	ClientID   string   `json:"clientId"`
	GrantType  string   `json:"grantType"`
	AuthMethod string   `json:"authMethod"`
	Scopes     []string `json:"scopes,omitempty"`
	Origins    []string `json:"origins,omitempty"`    // only in Harepost
	ByCustomer bool     `json:"byCustomer,omitempty"` // likewise
	OAuthSecrets
}

// OAuthSecrets are the fields of an OAuth that a response omits, or may mask.
type OAuthSecrets struct {
	ClientSecret string            `json:"clientSecret,omitempty"`
	RefreshToken string            `json:"refreshToken,omitempty"`
	JWT          *JWTKey           `json:"jwtParams,omitempty"`
	ExtraParams  map[string]string `json:"extraParams,omitempty"`
	ExtraHeaders map[string]string `json:"extraHeaders,omitempty"`
}

// A JWTKey is client.JWTKey with the names of this API.
type JWTKey struct {
	Key           string `json:"secretBase64"`
	KeyID         string `json:"secretId,omitempty"`
	ExpirySeconds int    `json:"tokenExpirySecs,omitempty"`
	Algorithm     string `json:"signingAlgorithm,omitempty"`
	Audience      string `json:"audience,omitempty"` // only in Harepost, as are the rest
	Certificate   string `json:"certificate,omitempty"`
	X5T           string `json:"x5t,omitempty"`
	X5TS256       string `json:"x5tS256,omitempty"`
}

// CopyJWTKey returns the settings that a server has shown, completed or replaced by those that a user has
// given. Either may be nil.
func CopyJWTKey(shown, given *client.JWTKey) *client.JWTKey {
	s, k := cmp.Or(shown, &client.JWTKey{}), *cmp.Or(given, &client.JWTKey{})
	k.KeyID, k.ExpirySeconds = cmp.Or(k.KeyID, s.KeyID), cmp.Or(k.ExpirySeconds, s.ExpirySeconds)
	k.Algorithm, k.Audience = cmp.Or(k.Algorithm, s.Algorithm), cmp.Or(k.Audience, s.Audience)
	if k.Certificate+k.X5T+k.X5TS256 == "" {
		k.X5T, k.X5TS256 = s.X5T, s.X5TS256
	}
	return &k
}

// OAuthOf converts a client from the names of /v1.
func OAuthOf(o *client.OAuthSpec, origins []string) OAuth {
	secrets := OAuthSecrets{ClientSecret: o.ClientSecret, RefreshToken: o.RefreshToken, JWT: (*JWTKey)(o.JWT), ExtraParams: o.ExtraParams, ExtraHeaders: o.ExtraHeaders}
	return OAuth{o.TokenURL, o.ClientID, credential.CamelCase(o.GrantType), credential.CamelCase(o.AuthMethod), o.Scopes, origins, false, secrets}
}

// Native converts the client to the names of /v1, which the flags have too.
func (o *OAuth) Native() *client.OAuthClient {
	snakeCase := func(name string) string {
		for _, known := range []string{credential.ClientCredentials, credential.RefreshToken, credential.SecretBasic, credential.SecretPost, credential.SignedJWT, credential.CertificateOnly} {
			if credential.CamelCase(known) == name {
				return known
			}
		}
		return name
	}
	return &client.OAuthClient{
		TokenURL: o.TokenURL, ClientID: o.ClientID, GrantType: snakeCase(o.GrantType), AuthMethod: snakeCase(o.AuthMethod),
		Scopes: o.Scopes, ExtraParams: o.ExtraParams, ExtraHeaders: o.ExtraHeaders, Assertions: (*client.JWTKey)(o.JWT),
	}
}

// An MTLSSpec sets an endpoint's certificates.
type MTLSSpec struct {
	Identity   string   `json:"identity,omitempty"`
	CA         string   `json:"ca,omitempty"` // with an Identity, empty keeps the stored one
	Origins    []string `json:"origins,omitempty"`
	ByCustomer bool     `json:"byCustomer,omitempty"`
}

// MTLS describes an endpoint's certificates. Svix responds with none of its fields.
type MTLS struct {
	Certificates, CA  []Certificate
	ExpiresAt         time.Time
	Origins, Warnings []string
	ByCustomer        bool
}

// A Certificate is client.Certificate with the names of this API.
type Certificate struct {
	Subject, Issuer, Fingerprint string
	ExpiresAt                    time.Time
}

// Native converts the mTLS settings to the type that /v1 uses for them.
func (t *MTLS) Native() *client.MTLS {
	convert := func(certificates []Certificate) (converted []client.Certificate) {
		for _, c := range certificates {
			converted = append(converted, client.Certificate(c))
		}
		return converted
	}
	return &client.MTLS{Certificates: convert(t.Certificates), CA: convert(t.CA), ExpiresAt: t.ExpiresAt, Warnings: t.Warnings}
}

// An Order says whether an endpoint gets its messages one at a time.
type Order struct {
	Ordered   bool   `json:"ordered"`
	OnFailure string `json:"onFailure,omitempty"` // block or skip
}

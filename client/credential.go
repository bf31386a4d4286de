package client

import (
	"context"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// A CredentialSpec describes a stored credential, which sends name in [Send.Credential]. It needs
// OAuth, MTLS or both.
type CredentialSpec struct {
	// Origins lists where the credential may go, such as "https://api.example.com" or
	// "https://*.example.com".
	Origins []string   `json:"origins"`
	OAuth   *OAuthSpec `json:"oauth,omitempty"`
	MTLS    *MTLSSpec  `json:"mtls,omitempty"`
}

// An OAuthClient is the part of an OAuth2 client that the server returns. It masks the values of
// ExtraHeaders, and of ExtraParams other than audience, resource and scope.
type OAuthClient struct {
	TokenURL     string            `json:"token_url"`
	ClientID     string            `json:"client_id"`
	GrantType    string            `json:"grant_type,omitempty"`  // client_credentials, the default, or refresh_token
	AuthMethod   string            `json:"auth_method,omitempty"` // client_secret_basic, the default, client_secret_post, client_secret_jwt or tls_client_auth
	Scopes       []string          `json:"scopes,omitempty"`
	ExtraParams  map[string]string `json:"extra_params,omitempty"`  // of token requests
	ExtraHeaders map[string]string `json:"extra_headers,omitempty"` // of token requests

	// Assertions is the JWT of an OAuthSpec without its key and certificate. It is not sent with a spec.
	Assertions *JWTKey `json:"jwt_params,omitempty"`
}

// An OAuthSpec is an OAuth2 client with its secrets.
type OAuthSpec struct {
	OAuthClient
	ClientSecret string  `json:"client_secret,omitempty"`
	RefreshToken string  `json:"refresh_token,omitempty"` // for the grant refresh_token
	JWT          *JWTKey `json:"jwt_params,omitempty"`    // for the method client_secret_jwt
}

// A JWTKey signs the assertions of an OAuth2 client.
type JWTKey struct {
	Key           string `json:"secret_base64"` // an RSA or P-256 private key: PEM, or the base64 of PEM or DER
	KeyID         string `json:"secret_id,omitempty"`
	ExpirySeconds int    `json:"token_expiry_secs,omitempty"` // of each assertion; default 300
	Algorithm     string `json:"signing_algorithm,omitempty"` // RS256, the default, or PS256 for RSA; ES256 for P-256
	Audience      string `json:"audience,omitempty"`          // default: the token URL

	// Certificate is the key's certificate as PEM, which may also stand in Key. It supplies both
	// thumbprints, unless one is given. Entra and AD FS need one.
	Certificate string `json:"certificate,omitempty"`
	X5T         string `json:"x5t,omitempty"`      // its SHA-1, in hex or base64
	X5TS256     string `json:"x5t_s256,omitempty"` // its SHA-256, likewise
}

// An MTLSSpec has a client certificate, the authorities of the receiver's certificate, or both.
type MTLSSpec struct {
	Identity string `json:"identity,omitempty"` // PEM: the private key, the certificate and its intermediates
	CA       string `json:"ca,omitempty"`       // PEM; replaces the server's authorities
}

// A Credential is a stored CredentialSpec without its secrets.
type Credential struct {
	Name      string       `json:"name"`
	Origins   []string     `json:"origins"`
	OAuth     *OAuthClient `json:"oauth"` // or nil
	MTLS      *MTLS        `json:"mtls"`  // or nil
	CreatedAt time.Time    `json:"created_at"`
	UpdatedAt time.Time    `json:"updated_at"`
}

// MTLS describes the certificates of a credential.
type MTLS struct {
	Certificates []Certificate `json:"certificates"` // the client's own comes first
	CA           []Certificate `json:"ca"`
	ExpiresAt    time.Time     `json:"expires_at"` // when it stops working
	Warnings     []string      `json:"warnings"`   // why receivers refuse it, or soon will
}

// A Certificate describes an X.509 certificate.
type Certificate struct {
	Subject     string    `json:"subject"`
	Issuer      string    `json:"issuer"`
	Fingerprint string    `json:"fingerprint"` // SHA-256, in hex
	ExpiresAt   time.Time `json:"expires_at"`
}

// A CredentialPage is one page of credentials, in the order of their names.
type CredentialPage struct {
	Data       []Credential `json:"data"`
	NextCursor *string      `json:"next_cursor"` // nil: this is the last
}

func credentialPath(name string) string { return "/v1/credentials/" + url.PathEscape(name) }

// PutCredential creates a credential or replaces all of it, so a change needs its secrets again.
// Pending sends use the new one.
func (c *Client) PutCredential(ctx context.Context, name string, spec CredentialSpec) (Credential, error) {
	return decoded[Credential](ctx, c.do, http.MethodPut, credentialPath(name), spec)
}

// Credential returns one of the account's stored credentials.
func (c *Client) Credential(ctx context.Context, name string) (Credential, error) {
	return decoded[Credential](ctx, c.do, http.MethodGet, credentialPath(name), nil)
}

// CredentialsPage returns up to limit credentials, or the server's default for 0. cursor is the last
// page's NextCursor, or empty.
func (c *Client) CredentialsPage(ctx context.Context, limit int, cursor string) (CredentialPage, error) {
	return decoded[CredentialPage](ctx, c.do, http.MethodGet, "/v1/credentials"+pageQuery(url.Values{}, limit, cursor), nil)
}

// Credentials iterates over the account's stored credentials. Iteration stops after an error.
func (c *Client) Credentials(ctx context.Context) iter.Seq2[Credential, error] {
	return apicall.Items("", func(cursor string) ([]Credential, *string, error) {
		p, err := c.CredentialsPage(ctx, MaxPage, cursor)
		return p.Data, p.NextCursor, err
	})
}

// DeleteCredential deletes a credential. The attempts of pending sends that name it then fail.
func (c *Client) DeleteCredential(ctx context.Context, name string) error {
	return c.do(ctx, http.MethodDelete, credentialPath(name), nil, nil)
}

// ExpiryOptions select certificates. By default they cover the client's account, or the account that
// ForAccount has named.
type ExpiryOptions struct {
	AllAccounts bool // requires Options.AdminToken
	WithinDays  *int // nil: the server's default, 30; 0: only those that have expired
	Limit       int  // 1 to 100; 0: the server's default, 25
}

// An Expiry says when the certificates of a stored credential or of an endpoint stop working.
type Expiry struct {
	AccountID  string    `json:"account_id"`
	Credential string    `json:"credential"` // empty for an endpoint
	Customer   *Customer `json:"customer"`   // nil for a stored credential
	ExpiresAt  time.Time `json:"expires_at"`
}

// An ExpiryList has the certificates that expire first.
type ExpiryList struct {
	Data  []Expiry `json:"data"`
	Total int      `json:"total"` // includes those beyond the limit
}

// ExpiringCertificates returns the certificates that have expired or soon will, earliest first.
func (c *Client) ExpiringCertificates(ctx context.Context, o ExpiryOptions) (ExpiryList, error) {
	q := url.Values{}
	if o.WithinDays != nil {
		q.Set("within_days", strconv.Itoa(*o.WithinDays))
	}
	do := c.doFor(o.AllAccounts, q)
	return decoded[ExpiryList](ctx, do, http.MethodGet, "/v1/certificates"+pageQuery(q, o.Limit, ""), nil)
}

package credential

import (
	"cmp"
	"crypto/subtle"
	"maps"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/targeturl"
)

// The grants, and the ways in which a client authenticates itself. They are stored.
const (
	ClientCredentials = "client_credentials"
	RefreshToken      = "refresh_token"

	SecretBasic     = "client_secret_basic"
	SecretPost      = "client_secret_post"
	SignedJWT       = "client_secret_jwt" // Svix's name for what RFC 7523 calls private_key_jwt
	CertificateOnly = "tls_client_auth"   // RFC 8705: the client certificate of the same credential
)

// OAuth is a client of a token server.
type OAuth struct {
	Scope
	TokenURL          targeturl.Target
	ClientID          string
	Grant, AuthMethod string
	Scopes            []string

	// The rest is encrypted at rest.
	ClientSecret, RefreshToken string
	GivenRefreshToken          string            // by the user, before the token server has replaced it
	Params, Headers            map[string]string // of token requests
	JWTKey                     string            // RSA as PKCS #1, or ECDSA as SEC 1
	JWTKeyID                   string
	JWTSeconds                 int
	JWT                        JWTOptions
}

// OAuthInput is what a user gives for an OAuth.
type OAuthInput struct {
	TokenURL     string
	ClientID     string
	ClientSecret string
	GrantType    string
	AuthMethod   string
	Scopes       []string
	RefreshToken string
	ExtraParams  map[string]string
	ExtraHeaders map[string]string
	JWTParams    *JWTInput
}

// The limits of an OAuth.
const (
	MaxTokenBytes = 12 << 10 // of a secret, a refresh token or an access token
	maxNameBytes  = 1024     // of a client id, a key id, an audience, or all scopes
	maxExtras     = 16       // parameters, or headers
	maxExtraBytes = 4096     // of all parameters, or all headers
)

// NewOAuth validates a client. parseURL applies the caller's rules to the token URL, and returns an
// error that continues the field's name.
func NewOAuth(in *OAuthInput, origins Origins, byCustomer bool, parseURL func(string) (targeturl.Target, error)) (o *OAuth, err error) {
	o = &OAuth{
		Scope: newScope(origins, byCustomer), ClientID: pasted.Trim(in.ClientID), Scopes: strings.Fields(strings.Join(in.Scopes, " ")),
		ClientSecret: pasted.Trim(in.ClientSecret), RefreshToken: pasted.Trim(in.RefreshToken), Params: in.ExtraParams, Headers: in.ExtraHeaders,
	}
	o.GivenRefreshToken = o.RefreshToken
	if in.TokenURL == "" {
		return nil, invalid("token_url", "is required")
	}
	if o.TokenURL, err = parseURL(in.TokenURL); err != nil {
		return nil, invalid("token_url", "%v", err)
	}
	if o.Grant, err = choose("grant_type", in.GrantType, ClientCredentials, RefreshToken); err != nil {
		return nil, err
	}
	if in.AuthMethod == "private_key_jwt" || in.AuthMethod == "privateKeyJwt" {
		return nil, invalid("auth_method", "has the name %s for private_key_jwt, as in Svix", SignedJWT)
	}
	if o.AuthMethod, err = choose("auth_method", in.AuthMethod, SecretBasic, SecretPost, SignedJWT, CertificateOnly); err != nil {
		return nil, err
	}
	if o.AuthMethod == SignedJWT {
		err = o.setJWT(in.JWTParams)
	}
	if err = cmp.Or(err, o.checkValues(), checkExtras("extra_params", o.Params, checkParam), checkExtras("extra_headers", o.Headers, checkHeader)); err != nil {
		return nil, err
	}
	return o, nil
}

// Inherit takes over the current refresh token of old, if o repeats old's GivenRefreshToken for the
// same client. The user does not know its successors. Either may be nil, and o must not be stored yet.
func (o *OAuth) Inherit(old *OAuth) {
	if o != nil && old != nil && o.TokenURL == old.TokenURL && o.ClientID == old.ClientID &&
		subtle.ConstantTimeCompare([]byte(o.GivenRefreshToken), []byte(old.GivenRefreshToken)) == 1 {
		o.RefreshToken = old.RefreshToken
	}
}

// NeedsSecret reports whether a client with a grant and a method must have a client secret.
func NeedsSecret(grant, method string) bool {
	return grant != RefreshToken && method != SignedJWT && method != CertificateOnly
}

// PublicParams are the parameters that name what a token is for. Any other may be a secret.
var PublicParams = []string{"audience", "resource", "scope"}

// Secrets returns the values of token requests that no caller may read. Some may be empty.
func (o *OAuth) Secrets() []string {
	secrets := []string{o.ClientSecret, o.RefreshToken, o.GivenRefreshToken}
	for name, value := range o.Headers {
		if !strings.EqualFold(name, "Accept") {
			secrets = append(secrets, value)
		}
	}
	for name, value := range o.Params {
		if !slices.Contains(PublicParams, name) {
			secrets = append(secrets, value)
		}
	}
	return secrets
}

// choose returns the choice that text names in snake or camel case, or the first if text is empty.
func choose(field, text string, choices ...string) (string, error) {
	for _, c := range choices {
		if text == "" || text == c || text == CamelCase(c) {
			return c, nil
		}
	}
	return "", invalid(field, "must be one of %s, not %.40q", strings.Join(choices, ", "), text)
}

// CamelCase converts a name from snake case, for Svix's API.
func CamelCase(name string) string {
	words := strings.Split(name, "_")
	for i, w := range words {
		if i > 0 && w != "" {
			words[i] = strings.ToUpper(w[:1]) + w[1:]
		}
	}
	return strings.Join(words, "")
}

func (o *OAuth) checkValues() error {
	const notKept = "is required; new settings never use a stored one"
	switch {
	case o.ClientID == "":
		return invalid("client_id", "is required")
	case o.Grant == RefreshToken && o.RefreshToken == "":
		return invalid("refresh_token", notKept)
	case o.Grant != RefreshToken && o.RefreshToken != "":
		return invalid("refresh_token", "needs the grant type %s", RefreshToken)
	case o.AuthMethod == CertificateOnly && o.ClientSecret != "":
		return invalid("client_secret", "is not sent with %s: remove it, or choose another method", CertificateOnly)
	case o.AuthMethod == CertificateOnly && o.TokenURL.Scheme != "https":
		return invalid("token_url", "must use https for %s", CertificateOnly)
	case NeedsSecret(o.Grant, o.AuthMethod) && o.ClientSecret == "":
		return invalid("client_secret", "%s. A client with only a certificate has the method %s", notKept, CertificateOnly)
	}
	return cmp.Or(checkSize("client_id", len(o.ClientID), maxNameBytes), checkSize("scopes", len(strings.Join(o.Scopes, " ")), maxNameBytes),
		checkSize("client_secret", len(o.ClientSecret), MaxTokenBytes), checkSize("refresh_token", len(o.RefreshToken), MaxTokenBytes))
}

func checkSize(field string, size, limit int) error {
	if size > limit {
		return invalid(field, "has %d bytes; the limit is %d", size, limit)
	}
	return nil
}

func checkExtras(field string, extras map[string]string, check func(name, value string) string) error {
	if len(extras) > maxExtras {
		return invalid(field, "has %d entries; the limit is %d", len(extras), maxExtras)
	}
	size := 0
	for _, name := range slices.Sorted(maps.Keys(extras)) {
		if reason := check(name, extras[name]); reason != "" {
			return invalid(field, "cannot have %.60q: %s", name, reason)
		}
		size += len(name) + len(extras[name])
	}
	return checkSize(field, size, maxExtraBytes)
}

func checkParam(name, _ string) string {
	if slices.Contains([]string{"grant_type", "client_id", "client_secret", "refresh_token", "client_assertion", "client_assertion_type"}, name) {
		return "it comes from the other fields"
	}
	return ""
}

func checkHeader(name, value string) string {
	if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
		return "it is not a legal header"
	}
	if slices.Contains([]string{"authorization", "content-type", "content-length", "host", "accept-encoding"}, strings.ToLower(name)) {
		return "the server decides on that header"
	}
	return ""
}

package oauth

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/transport"
)

const (
	requestTimeout   = 10 * time.Second
	maxResponseBytes = 64 << 10
)

// An Error explains why there is no token. It contains no secret.
type Error struct {
	Detail string
	Result transport.Result // of the request, without the response

	at time.Time
}

// A client makes the token requests of one credential.
type client struct {
	refreshToken string
	unsaved      bool // refreshToken is newer than the stored one
	unescaped    bool // the server wants the secret as it is; see request
}

// request asks the token server once, or twice if it refuses the secret in the form of RFC 6749. That
// escapes the secret before Basic authentication, which many servers do not undo.
func (c *client) request(do func(*transport.Request, *transport.Result), s *Source) (*Token, *Error) {
	began := time.Now()
	r, secrets := c.send(do, s), append(s.Secrets(), c.refreshToken)
	if id := s.ClientID + s.ClientSecret; r.mayRefuseClient() && s.AuthMethod == credential.SecretBasic && s.ClientSecret != "" && url.QueryEscape(id) != id {
		other := client{refreshToken: c.refreshToken, unescaped: !c.unescaped}
		if second := other.send(do, s); second.knowsClient() {
			r, c.unescaped = second, other.unescaped
		}
	}
	if s.Grant != credential.RefreshToken {
		r.refreshToken = ""
	}
	if r.refreshToken != "" && r.refreshToken != c.refreshToken && len(r.refreshToken) <= credential.MaxTokenBytes {
		c.refreshToken, c.unsaved = r.refreshToken, true
	}
	if c.unsaved {
		c.unsaved = s.Save(c.refreshToken) != nil
	}
	if problem := r.problem(s.TokenURL.URL, append(secrets, r.refreshToken)); problem != "" {
		r.Body, r.Headers, r.Response = nil, nil, nil
		return nil, &Error{Detail: "the token server " + credential.OriginOf(s.TokenURL) + " " + problem, Result: r.Result}
	}
	lifetime := defaultLifetime
	if r.seconds > 0 {
		lifetime = time.Duration(min(r.seconds, maxLifetime.Seconds()) * float64(time.Second))
	}
	// Counting from the request can only be early. But a slow server's token must still be of some use.
	expiresAt := began.Add(max(lifetime, time.Since(began)+time.Second))
	return &Token{Authorization: "Bearer " + r.accessToken, expiresAt: expiresAt, renewAt: expiresAt.Add(-min(lifetime/10, maxRenewal))}, nil
}

func (c *client) send(do func(*transport.Request, *transport.Result), s *Source) (r response) {
	form := url.Values{"grant_type": {s.Grant}}
	if len(s.Scopes) > 0 {
		form.Set("scope", strings.Join(s.Scopes, " "))
	}
	for name, value := range s.Params {
		form.Set(name, value)
	}
	if s.Grant == credential.RefreshToken {
		form.Set("refresh_token", c.refreshToken)
	}
	req, t := s.Request, &s.TokenURL
	req.Scheme, req.Host, req.Port, req.URI = t.Scheme, t.Host, t.Port, t.URI
	req.Method, req.Timeout, req.Attempt, req.Credentials = http.MethodPost, requestTimeout, 1, true
	req.Capture = &transport.Capture{MaxBytes: maxResponseBytes}
	headers := map[string]string{"Content-Type": "application/x-www-form-urlencoded", "Accept": "application/json"}
	for name, value := range s.Headers {
		headers[http.CanonicalHeaderKey(name)] = value
	}
	c.authenticate(s, form, headers)
	for name, value := range headers {
		req.Headers = append(req.Headers, transport.Header{Name: name, Value: value})
	}
	req.Body = []byte(form.Encode())
	do(&req, &r.Result)
	r.read()
	return r
}

// authenticate adds the client's identity to a request.
func (c *client) authenticate(s *Source, form url.Values, headers map[string]string) {
	switch {
	case s.AuthMethod == credential.SignedJWT:
		form.Set("client_id", s.ClientID)
		form.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
		form.Set("client_assertion", assertion(s.OAuth))
	case s.ClientSecret == "": // it has only a certificate, or only a refresh token
		form.Set("client_id", s.ClientID)
	case s.AuthMethod == credential.SecretPost:
		form.Set("client_id", s.ClientID)
		form.Set("client_secret", s.ClientSecret)
	default:
		pair := url.QueryEscape(s.ClientID) + ":" + url.QueryEscape(s.ClientSecret)
		if c.unescaped {
			pair = s.ClientID + ":" + s.ClientSecret
		}
		headers["Authorization"] = "Basic " + base64.StdEncoding.EncodeToString([]byte(pair))
	}
}

// assertion returns the signed JWT of RFC 7523.
func assertion(o *credential.OAuth) string {
	now := time.Now().Unix()
	token := jwt.NewWithClaims(jwt.GetSigningMethod(cmp.Or(o.JWT.Algorithm, credential.RS256)), jwt.MapClaims{
		"iss": o.ClientID, "sub": o.ClientID, "aud": cmp.Or(o.JWT.Audience, o.TokenURL.URL), "jti": rand.Text(),
		"iat": now, "exp": now + int64(o.JWTSeconds),
	})
	encode := base64.RawURLEncoding.EncodeToString
	for name, value := range map[string]string{"kid": o.JWTKeyID, "x5t": encode([]byte(o.JWT.X5T)), "x5t#S256": encode([]byte(o.JWT.X5TS256))} {
		if value != "" {
			token.Header[name] = value
		}
	}
	signed, _ := token.SignedString(o.Signer()) // the key was checked when it was stored
	return signed
}

package tokens

import (
	"cmp"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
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
	r, res := c.send(do, s)
	isRefused := res.Status == http.StatusUnauthorized || r.Error == "invalid_client"
	if id := s.ClientID + s.ClientSecret; isRefused && s.AuthMethod == credential.SecretBasic && url.QueryEscape(id) != id {
		other := client{refreshToken: c.refreshToken, unescaped: !c.unescaped}
		if second, again := other.send(do, s); again.Outcome == transport.Delivered {
			r, res, c.unescaped = second, again, other.unescaped
		}
	}
	if r.RefreshToken != "" && r.RefreshToken != c.refreshToken && s.Grant == credential.RefreshToken && len(r.RefreshToken) <= credential.MaxTokenBytes {
		c.refreshToken, c.unsaved = r.RefreshToken, true
	}
	if c.unsaved {
		c.unsaved = s.Save(c.refreshToken) != nil
	}
	if problem := r.problem(&res, s.ClientSecret, s.RefreshToken, c.refreshToken); problem != "" {
		res.Body, res.Headers, res.Response = nil, nil, nil
		return nil, &Error{Detail: "the token server " + credential.OriginOf(s.TokenURL) + " " + problem, Result: res}
	}
	lifetime := defaultLifetime
	if seconds, _ := strconv.ParseFloat(strings.Trim(string(r.ExpiresIn), `"`), 64); seconds > 0 {
		lifetime = time.Duration(min(seconds, maxLifetime.Seconds()) * float64(time.Second))
	}
	// Counting from the request can only be early. But a slow server's token must still be of some use.
	expiresAt := began.Add(max(lifetime, time.Since(began)+time.Second))
	return &Token{Authorization: "Bearer " + r.AccessToken, expiresAt: expiresAt, renewAt: expiresAt.Add(-min(lifetime/10, maxRenewal))}, nil
}

func (c *client) send(do func(*transport.Request, *transport.Result), s *Source) (r response, res transport.Result) {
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
	if do(&req, &res); res.Response != nil {
		r = decodeResponse(res.Response.Body)
	}
	return r, res
}

// authenticate adds the client's identity to a request.
func (c *client) authenticate(s *Source, form url.Values, headers map[string]string) {
	switch {
	case s.AuthMethod == credential.SignedJWT:
		form.Set("client_id", s.ClientID)
		form.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
		form.Set("client_assertion", assertion(s.OAuth))
	case s.ClientSecret == "": // a public client with a refresh token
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
	token := jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims{
		"iss": o.ClientID, "sub": o.ClientID, "aud": o.TokenURL.URL, "jti": rand.Text(), "iat": now, "exp": now + int64(o.JWTSeconds),
	})
	if o.JWTKeyID != "" {
		token.Header["kid"] = o.JWTKeyID
	}
	key, err := x509.ParsePKCS1PrivateKey([]byte(o.JWTKey))
	if err != nil {
		return "" // the key was checked when it was stored; the token server refuses this
	}
	signed, _ := token.SignedString(key)
	return signed
}

// A response is the body of a token server's response.
type response struct {
	AccessToken  string         `json:"access_token"`
	RefreshToken string         `json:"refresh_token"`
	ExpiresIn    jsontext.Value `json:"expires_in"` // some servers send a string
	Error        string         `json:"error"`
	Description  string         `json:"error_description"`
}

// decodeResponse reads JSON, or the form that some older servers send.
func decodeResponse(body []byte) (r response) {
	if json.Unmarshal(body, &r, jsontext.AllowDuplicateNames(true)) == nil || r.AccessToken != "" {
		return r
	}
	form, _ := url.ParseQuery(string(body))
	return response{form.Get("access_token"), form.Get("refresh_token"), jsontext.Value(form.Get("expires_in")), form.Get("error"), form.Get("error_description")}
}

var (
	unprintable = regexp.MustCompile(`[^ -~]+`)
	tokenLike   = regexp.MustCompile(`[\w.~+/=%-]{40,}`)
)

// problem returns why a response has no usable token, or "". It masks secrets that the server repeats.
func (r *response) problem(res *transport.Result, secrets ...string) string {
	switch {
	case res.Status == 0:
		return "did not respond: " + res.Error()
	case res.Outcome == transport.Delivered && r.AccessToken != "":
		if len(r.AccessToken) > credential.MaxTokenBytes || unprintable.MatchString(r.AccessToken) {
			return fmt.Sprintf("sent a token that is not printable ASCII of at most %d bytes", credential.MaxTokenBytes)
		}
		return ""
	case r.Error == "" && res.Outcome == transport.Delivered:
		return "responded without an access_token: check the token URL"
	}
	text := strings.TrimSuffix(r.Error+": "+r.Description, ": ")
	for _, secret := range slices.DeleteFunc(secrets, func(s string) bool { return s == "" }) {
		text = strings.NewReplacer(secret, "***", url.QueryEscape(secret), "***").Replace(text)
	}
	text = tokenLike.ReplaceAllString(unprintable.ReplaceAllString(text, " "), "***")
	return strings.TrimSuffix(fmt.Sprintf("responded with %s: %.200s", cmp.Or(res.Detail, strconv.Itoa(res.Status)), text), ": ")
}

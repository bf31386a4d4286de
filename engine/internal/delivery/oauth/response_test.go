package oauth

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

func compressed[W io.WriteCloser](newWriter func(io.Writer) W, text string) string {
	var b bytes.Buffer
	w := newWriter(&b)
	io.WriteString(w, text)
	w.Close()
	return b.String()
}

func TestEveryFormOfAResponseKeepsTheRotatedToken(t *testing.T) {
	const members = `"access_token":"t","refresh_token":"r\/2","expires_in":100`
	const plain = "{" + members + "}"
	for form, r := range map[string]struct{ body, encoding string }{
		"byte order mark": {body: "\ufeff" + plain}, "UTF-16": {body: "\xff\xfe" + strings.Join(strings.Split(plain, ""), "\x00") + "\x00"},
		"gzip": {compressed(gzip.NewWriter, "\ufeff"+plain), "gzip"}, "gzip in name only": {plain, "gzip"},
		"zlib":        {compressed(zlib.NewWriter, plain), "deflate"},
		"error false": {body: `{"error":false,` + members + `}`}, "other types": {body: `{"error":0,"error_description":[],"scope":["a"],` + members + `}`},
		"Latin-1":       {body: "{\"access_token\":\"t\",\"name\":\"M\xfcller\"," + `"refresh_token":"r/2","expires_in":"100"}`},
		"half an emoji": {body: `{"name":"\ud83d",` + members + `}`}, "a raw line break": {body: "{\"name\":\"a\nb\"," + members + "}"},
		"a bad escape": {body: `{"user":"CORP\svc",` + members + `}`}, "a notice of PHP": {body: "<b>Notice</b>: x\n" + plain}, "a trailing comma": {body: "{" + members + ",}"},
		"cut short": {body: "{" + members + `,"id_token":"ey`}, "camel case": {body: `{"accessToken":"t","refreshToken":"r/2","expiresIn":100}`},
		"a nested token": {body: `{"user":{"access_token":"u","refresh_token":"u"},` + members + `}`}, "form": {body: "\ufeffaccess_token=t&scope=a;b&refresh_token=r%2F2&expires_in=100\r\n"},
	} {
		run(t, "", func(s *server) {
			saved := ""
			s.source.Grant, s.source.Save = credential.RefreshToken, func(token string) error { saved = token; return nil }
			s.rawBody, s.header = []byte(r.body), http.Header{"Content-Encoding": {r.encoding}}
			if token, failure := s.Get(&s.source, nil); failure != nil || token.Authorization != "Bearer t" || saved != "r/2" || time.Until(token.expiresAt) != 99*time.Second {
				s.t.Errorf("%s: got %+v and %+v, and saved %q", form, token, failure, saved)
			}
		})
	}
}

func TestUndeclaredCompressionIsNamed(t *testing.T) {
	run(t, "", func(s *server) {
		s.rawBody = []byte(compressed(gzip.NewWriter, strings.Repeat(" ", 1000)+`{"access_token":"t"}`))
		s.want(nil, "its Content-Encoding is missing or wrong")
	})
}

func TestErrorDoesNotReplaceTheRefreshToken(t *testing.T) {
	run(t, `{"error":"invalid_request","refresh_token":"is invalid"}`, func(s *server) {
		s.status, s.source.Grant = 400, credential.RefreshToken
		s.source.Save = func(token string) error { s.t.Errorf("saved %q", token); return nil }
		s.want(nil, "400: invalid_request")
	})
}

func TestFailureHasTheServersReason(t *testing.T) {
	f := func(status int, body, want string, header ...string) {
		t.Helper()
		run(t, body, func(s *server) {
			if s.status = status; header != nil {
				s.header = http.Header{header[0]: header[1:]}
			}
			s.want(nil, want)
		})
	}
	f(400, `{"errorCode":"invalid_client","errorSummary":"Invalid value for 'client_id' parameter.","errorLink":"invalid_client","errorId":"oae","errorCauses":[{"errorSummary":"Why"}]}`,
		"400: invalid_client: Invalid value for 'client_id' parameter.: Why")
	f(401, `{"error":{"code":401,"message":"No such client","errors":[{"message":"No such client","reason":"authError"}]}}`, "401: No such client: authError")
	f(401, `{"fault":{"faultstring":"Invalid client identifier","detail":{"errorcode":"oauth.v2.InvalidClientIdentifier"}}}`, "401: Invalid client identifier: oauth.v2.InvalidClientIdentifier")
	f(400, `{"title":"Bad scope","detail":"It is unknown"}`, "400: Bad scope: It is unknown")
	f(200, `{"error":true,"message":"Locked"}`, "200: Locked")
	f(400, "\ufeff{\"error\":\"invalid_scope\",\"error_description\":[\"ung\xfcltig\"]}", "400: invalid_scope: ung ltig")
	f(403, "Address not allowed\n", "403: Address not allowed")
	f(401, "", `401: Basic error="invalid_client"`, "Www-Authenticate", `Basic error="invalid_client"`)
	f(502, "<html>Bad gateway</html>", "responded with 502")
	f(200, "opaque", "without an access_token: check the token URL")
	f(200, "\x1b\x02", "which was not requested: have it send gzip or plain text", "Content-Encoding", "br")
	const advice = ", and redirects are not followed: correct the token URL"
	f(308, "", "308 to https://login.example/oauth2/token/"+advice, "Location", "/oauth2/token/")
	f(302, "", "302 to https://sso.example/***/login"+advice, "Location", "https://u:p@sso.example/s%2Bt/login;jsessionid=1?client_secret=x#y")
}

func TestFailureRepeatsNoSecretInAnyEncoding(t *testing.T) {
	jsonEscaped := func(s string) string {
		text, _ := json.Marshal(s)
		return strings.NewReplacer("/", `\/`, "ü", `\u00fc`).Replace(string(text[1 : len(text)-1]))
	}
	inBase64 := func(before string) func(string) string {
		return func(s string) string { return base64.StdEncoding.EncodeToString([]byte(before + s)) }
	}
	for _, secret := range []string{"k9Qz", "pin 42", `a&b "ü"/+%41\x<`, "Zx81-kQ0_pLm3nB7vC2", "x+7"} {
		for place, set := range map[string]func(*credential.OAuth){
			"parameter": func(o *credential.OAuth) { o.Params = map[string]string{"api_key": secret, "audience": "wrong"} },
			"header":    func(o *credential.OAuth) { o.Headers = map[string]string{"X-Key": secret, "Accept": "invalid_grant"} },
			"secret":    func(o *credential.OAuth) { o.ClientSecret = secret },
			"refresh":   func(o *credential.OAuth) { o.RefreshToken = secret },
		} {
			for i, encode := range []func(string) string{
				func(s string) string { return s }, strings.ToUpper, url.QueryEscape, url.PathEscape, jsonEscaped, html.EscapeString,
				func(s string) string { return url.QueryEscape(url.QueryEscape(s)) }, func(s string) string { return s[:min(len(s), 12)] },
				inBase64(""), inBase64("a:"), inBase64("abc:"), func(s string) string { return inBase64("a:")(url.QueryEscape(s)) },
				func(s string) string { return base64.RawURLEncoding.EncodeToString([]byte(s)) }, func(s string) string { return hex.EncodeToString([]byte(s)) },
			} {
				body, _ := json.Marshal(map[string]string{"error": "invalid_grant", "error_description": "(" + encode(secret) + ") is wrong"})
				run(t, "", func(s *server) {
					s.status, s.rawBody = 400, body
					set(s.source.OAuth)
					if _, failure := s.Get(&s.source, nil); !strings.HasSuffix(failure.Detail, "400: invalid_grant: (***) is wrong") || failure.Result.Response != nil {
						s.t.Errorf("%s %q in form %d: %s", place, secret, i, failure.Detail)
					}
				})
			}
		}
	}
	run(t, `{"error":"invalid_client","error_description":"tenant 7 has error 1770"}`, func(s *server) {
		s.status, s.source.Headers = 401, map[string]string{"X-Tenant": "7"}
		s.want(nil, "invalid_client: tenant *** has error 1770")
	})
}

func TestSecretIsSentUnescapedAfterAnyRefusalOfTheClient(t *testing.T) {
	for code, requests := range map[string]int{"unauthorized_client": 2, "invalid_client": 2, "invalid_request": 2, "invalid_scope": 1, "invalid_grant": 1} {
		run(t, `{"access_token":"t#"}`, func(s *server) {
			s.accepts, s.refusal = "Basic YTpzK3Q=", fmt.Sprintf(`{"error":%q}`, code)
			s.want(nil, []string{code, "t2"}[requests-1])
			must.Equal(s.t, "requests after "+code, len(s.requests), requests)
		})
	}
	run(t, `{"error":"invalid_scope"}`, func(s *server) {
		s.status, s.accepts, s.refusal = 400, "Basic YTpzK3Q=", `{"error":"unauthorized_client"}`
		s.want(nil, "400: invalid_scope")
	})
}

func TestOnlyA403ThatBlamesTheTokenRefusesIt(t *testing.T) {
	for res, want := range map[*transport.Result]bool{
		{Status: 401}: true, {Status: 403, InvalidToken: true}: true, {Status: 403, Body: []byte(`{"error":"invalid_token"}`)}: true,
		{Status: 403, Body: []byte(`{"message":"The incoming token has expired"}`)}: true,
		{Status: 403}: false, {Status: 403, Body: []byte(`{"error":"insufficient_scope"}`)}: false, {Status: 500, InvalidToken: true}: false,
	} {
		must.Equal(t, fmt.Sprintf("%d %s", res.Status, res.Body), IsRefused(res), want)
	}
}

func TestAssertionHasItsSettingsAndIsMasked(t *testing.T) {
	text, err := os.ReadFile("../../../../internal/credential/testdata/client-pkcs8.key")
	must.NoError(t, err)
	block, _ := pem.Decode(text)
	o := &credential.OAuth{JWTKey: string(block.Bytes), JWTSeconds: 60, JWT: credential.JWTOptions{Algorithm: "ES256", Audience: "issuer", X5T: "\xfb\xff", X5TS256: "b"}}
	signed := assertion(o)
	token, err := jwt.Parse(signed, func(*jwt.Token) (any, error) { return o.Signer().Public(), nil }, jwt.WithAudience("issuer"))
	must.NoError(t, err)
	must.Equal(t, "header", token.Header, map[string]any{"alg": "ES256", "typ": "JWT", "x5t": "-_8", "x5t#S256": "Yg"})
	must.Equal(t, "reason", newMask(nil).reason("bad "+signed), "bad ***")
}

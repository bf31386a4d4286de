package provider

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/sigformat"
	"github.com/harepost/harepost/internal/v2a"
)

// These bound the work for a stranger at a provider that signs the URL.
const (
	maxURLs        = 4
	maxHashedBytes = 8 << 20 // for each secret, unless one body is larger
)

func wrongSignature(format string, args ...any) *Refusal {
	return refuse(http.StatusUnauthorized, "wrong_signature", format, args...)
}

// verify returns the secret that proves the request's origin.
func (r *request) verify(in *Incoming, secrets []string) (string, *Refusal) {
	value := r.header(r.Header)
	if value == "" {
		return "", r.missing(r.Header)
	}
	if r.Check == checkToken || r.Check == checkBasic {
		return r.verifyToken(value, secrets)
	}
	f := r.format()
	timestamp, signatures := sigformat.Parse(&f, value)
	if r.IsStandard() {
		signatures = append(signatures, v2a.Signatures(value)...)
	}
	isTimeSigned := sigformat.TimeVariable(r.SignedText) != ""
	if isTimeSigned && r.TimestampHeader != "" {
		if timestamp = r.header(r.TimestampHeader); timestamp == "" {
			return "", r.missing(r.TimestampHeader)
		}
	}
	r.timestamp = timestamp
	if len(signatures) == 0 || isTimeSigned && timestamp == "" {
		return "", wrongSignature("the header %s does not have the form %s, with the signature in %s: check the inbox's provider", r.Header, r.Layout, r.Encoding)
	}
	secret, refusal := r.findSigner(in, signatures, secrets)
	if refusal != nil {
		return "", refusal
	}
	return secret, r.checkTime(in.Now)
}

// missing refuses a request without a header, and names the provider that it resembles.
func (r *request) missing(name string) *Refusal {
	advice := fmt.Sprintf("check that the sender has a %s, and that no proxy removes the header", r.SecretName)
	for _, h := range r.headers {
		if other := knownHeaders[strings.ToLower(h.Name)].signer; other != nil && name == r.Header && !r.signsAgain(h.Name) {
			advice = fmt.Sprintf("it has %s, so it looks like a request of %s, which needs an inbox with the provider %s", h.Name, other.Title, other.Name)
			break
		}
	}
	return refuse(http.StatusUnauthorized, "no_signature", "the request has no header %s: %s", name, advice)
}

func (r *request) verifyToken(value string, secrets []string) (string, *Refusal) {
	if r.Check == checkBasic {
		encoded, isBasic := cutPrefixFold(value, "Basic ")
		decoded, err := base64.StdEncoding.DecodeString(strings.TrimSpace(encoded))
		value = string(decoded)
		if !isBasic || err != nil {
			return "", wrongSignature("the header Authorization is not Basic and base64: choose basic authentication at the sender")
		}
	}
	for _, secret := range secrets {
		if equalTokens(r.bare(value), r.bare(secret)) {
			return secret, nil
		}
	}
	return "", wrongSignature("the header %s does not have the inbox's secret: set the same %s at the sender and in the inbox", r.Header, r.SecretName)
}

func (p *Provider) isBearer() bool {
	return p.Check == checkToken && strings.EqualFold(p.Header, authorization)
}

// bare returns a token without "Bearer ", if its header may have that.
func (p *Provider) bare(token string) string {
	if rest, ok := cutPrefixFold(token, "Bearer "); ok && p.isBearer() {
		return strings.TrimLeft(rest, " ")
	}
	return token
}

// equalTokens compares hashes, so that its duration does not tell whether the lengths are equal.
func equalTokens(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}

// findSigner returns the secret that has made one of the signatures.
func (r *request) findSigner(in *Incoming, signatures [][]byte, secrets []string) (string, *Refusal) {
	body, refusal := r.signed()
	if refusal != nil {
		return "", refusal
	}
	urls, origins := []string{""}, []string(nil)
	signsURL := strings.Contains(r.SignedText, "{url}")
	if signsURL {
		urls, origins = r.spellings(in.URLs())
		urls = urls[:min(len(urls), max(1, maxHashedBytes/(1+len(body)+len(r.query))))]
	}
	for _, r.url = range urls {
		for _, secret := range secrets {
			if r.holds(signatures, body, secret) {
				return secret, nil
			}
		}
	}
	if signsURL {
		return "", refuse(http.StatusUnauthorized, "wrong_url", "the signature includes the URL, and does not hold for %s: if the sender has another "+
			"scheme, host or path, start the server with --inbox-url; otherwise the inbox's secret is not the sender's %s", strings.Join(origins, " or "), r.SecretName)
	}
	return "", wrongSignature("the signature in %s does not match: the inbox's secret is not the sender's %s, or a proxy has changed the body", r.Header, r.SecretName)
}

// signed returns the bytes that stand for {body}.
func (r *request) signed() ([]byte, *Refusal) {
	if r.signedBody != nil {
		return r.signedBody(r)
	}
	return r.body, nil
}

// holds reports whether one of the signatures was made with secret, or with its private key.
func (r *request) holds(signatures [][]byte, body []byte, secret string) bool {
	switch r.Check {
	case checkECDSA:
		key := decodeECDSAKey(secret)
		return key != nil && ecdsa.VerifyASN1(key, digest(r.timestamp, body), signatures[0])
	case checkEd25519:
		key, err := hex.DecodeString(secret)
		return err == nil && len(key) == ed25519.PublicKeySize && ed25519.Verify(key, append([]byte(r.timestamp), body...), signatures[0])
	}
	if r.IsStandard() {
		if public, err := v2a.ParseKey(secret); err == nil {
			return public.Verify(r.header("Webhook-Id")+"."+r.timestamp+".", body, signatures)
		}
		key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, standardPrefix))
		if secret = string(key); err != nil || secret == "" {
			return false
		}
	}
	f := r.format()
	return sigformat.Verify(&f, r.value, body, secret, signatures)
}

// spellings returns the URLs that a sender may have signed, and their schemes and hosts. Twilio is
// inconsistent about the port, and a proxy may add or remove a final slash.
func (r *request) spellings(given []string) (urls, origins []string) {
	query := ""
	if r.query != "" {
		query = "?" + r.query
	}
	for _, text := range given[:min(len(given), maxURLs)] {
		u, err := url.Parse(text)
		if err != nil {
			continue
		}
		if origin := fmt.Sprintf("%.10s://%.100s", u.Scheme, u.Host); !slices.Contains(origins, origin) {
			origins = append(origins, origin)
		}
		otherHost := u.Host + ":443"
		if u.Port() != "" {
			otherHost = strings.TrimSuffix(u.Host, ":"+u.Port())
		} else if u.Scheme == "http" {
			otherHost = u.Host + ":80"
		}
		otherPath, hadSlash := strings.CutSuffix(u.EscapedPath(), "/")
		if !hadSlash {
			otherPath += "/"
		}
		for _, path := range []string{u.EscapedPath(), otherPath} {
			urls = append(urls, u.Scheme+"://"+u.Host+path+query, u.Scheme+"://"+otherHost+path+query)
		}
	}
	return urls, origins
}

// checkTime refuses a request whose signature holds, if its signed time is beyond the tolerance.
func (r *request) checkTime(now time.Time) *Refusal {
	text := r.timestamp
	if r.timeField != "" {
		text = r.field(r.timeField)
	}
	if r.ToleranceSeconds == 0 || text == "" {
		return nil
	}
	const code = "old_timestamp"
	sent, ok := sigformat.ParseTime(r.timeVariable(), text)
	age, tolerance := now.Sub(sent), time.Duration(r.ToleranceSeconds)*time.Second
	switch {
	case !ok:
		return refuse(http.StatusUnauthorized, code, "the signature is genuine, but its timestamp %.40q does not have the form of %s", text, r.timeVariable())
	case age > tolerance:
		return refuse(http.StatusUnauthorized, code, "the signature is genuine, but its timestamp is %s old, and the limit is %s: "+
			"check this server's clock; if that is right, the request is a replay or was delayed", phrase.Duration(age), phrase.Duration(tolerance))
	case age < -tolerance:
		return refuse(http.StatusUnauthorized, code, "the signature is genuine, but its timestamp is %s in the future, and the limit is %s: "+
			"check this server's clock, and the sender's", phrase.Duration(age.Abs()), phrase.Duration(tolerance))
	}
	return nil
}

// timeVariable returns the form of the provider's timestamp, or "" if it has none.
func (p *Provider) timeVariable() string {
	if p.timeField != "" {
		return "{timestamp_ms}"
	} else if variable := sigformat.TimeVariable(p.SignedText); variable != "" {
		return variable
	}
	return sigformat.TimeVariable(p.Layout)
}

package provider

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/sigformat"
)

// An Outgoing is a request that is about to be sent to a handler.
type Outgoing struct {
	Method      string
	URL         string // with the query, and without a user name or a default port
	ContentType string
	Headers     []Header // Request.Headers, which decide on some signatures, and which a signed text may name
	Body        []byte
	Now         time.Time
}

// Sign calls set with the headers that prove a request's origin. secrets has the newest first, and is
// not empty. It sets none for a provider whose key is private.
func (p *Provider) Sign(out *Outgoing, secrets []string, set func(name, value string)) {
	r := &request{Provider: p, method: out.Method, url: out.URL, contentType: out.ContentType, headers: out.Headers, body: out.Body}
	switch {
	case p.Check == checkBasic:
		set(p.Header, "Basic "+base64.StdEncoding.EncodeToString([]byte(secrets[0])))
	case p.isBearer() && r.header(bareTokenHeader) == "":
		set(p.Header, "Bearer "+p.bare(secrets[0]))
	case p.Check == checkToken:
		set(p.Header, p.bare(secrets[0]))
	case p.Check == checkHMAC && !p.IsStandard():
		r.signHMAC(out.Now, secrets, set)
	}
}

func (r *request) signHMAC(now time.Time, secrets []string, set func(name, value string)) {
	base, query, _ := strings.Cut(r.url, "?")
	r.query = query
	if strings.Count(base, "/") == len("//") { // the handler sees the path "/"
		r.url = base + "/" + r.url[len(base):]
	}
	body, refusal := r.signed()
	if refusal != nil { // this body cannot have been verified
		return
	}
	if variable := r.timeVariable(); variable != "" {
		r.timestamp = sigformat.FormatTime(variable, now)
	}
	newest := secrets[0]
	if r.newestLast {
		secrets = slices.Clone(secrets)
		slices.Reverse(secrets)
	}
	f := r.format()
	set(r.Header, sigformat.HeaderValue(&f, r.value, body, secrets))
	if r.TimestampHeader != "" {
		set(r.TimestampHeader, r.timestamp)
	}
	if r.signAlso != nil {
		r.signAlso(r, newest, set)
	}
}

// A Local signs as a provider, with a secret that is not the provider's.
type Local struct {
	Secret string // what the handler must verify with; a public key if the provider's key is private

	provider    *Provider
	signPrivate func(timestamp string, body []byte) string // nil unless the provider's key is private
}

// Local derives a signer from a seed, such as an endpoint's "whsec_" secret. Secret is the seed itself
// where the provider's library accepts that.
func (p *Provider) Local(seed string) *Local {
	l := &Local{Secret: seed, provider: p}
	derived := digest("harepost local "+p.Check+" "+seed, nil)
	switch p.Check {
	case checkBasic:
		l.Secret = "harepost:" + seed
	case checkEd25519:
		key := ed25519.NewKeyFromSeed(derived)
		l.Secret = hex.EncodeToString(key[ed25519.SeedSize:])
		l.signPrivate = func(timestamp string, body []byte) string {
			return hex.EncodeToString(ed25519.Sign(key, append([]byte(timestamp), body...)))
		}
	case checkECDSA:
		// These bits keep the scalar between zero and the curve's order, so the calls below cannot fail.
		derived[0] = derived[0]&0x7f | 0x40
		key, _ := ecdsa.ParseRawPrivateKey(elliptic.P256(), derived)
		der, _ := x509.MarshalPKIXPublicKey(&key.PublicKey)
		l.Secret = base64.StdEncoding.EncodeToString(der)
		l.signPrivate = func(timestamp string, body []byte) string {
			signature, _ := ecdsa.SignASN1(rand.Reader, key, digest(timestamp, body))
			return base64.StdEncoding.EncodeToString(signature)
		}
	}
	return l
}

// Sign is like Provider.Sign, also for a provider whose key is private.
func (l *Local) Sign(out *Outgoing, set func(name, value string)) {
	p := l.provider
	if l.signPrivate == nil {
		p.Sign(out, []string{l.Secret}, set)
		return
	}
	timestamp := sigformat.FormatTime(p.timeVariable(), out.Now)
	set(p.Header, l.signPrivate(timestamp, out.Body))
	set(p.TimestampHeader, timestamp)
}

// WithQuery returns a handler's URL or path, followed by the query that an inbox has received.
func WithQuery(url, query string) string {
	switch {
	case query == "":
		return url
	case strings.Contains(url, "?"):
		return url + "&" + query
	}
	return url + "?" + query
}

// Package credential defines how an outgoing request authenticates to its receiver: with an OAuth2
// token, a client certificate, or both. The OAuth2 settings and the TLS settings each list the origins
// for which they may be used.
//
// [NewOAuth] and [NewTLS] validate a user's input. Their results are not modified afterwards, and their
// errors never contain a secret. The package has no I/O.
package credential

import (
	"crypto/rand"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/publicsuffix"

	"github.com/harepost/harepost/internal/targeturl"
)

// A Credential has either part, both or none.
type Credential struct {
	OAuth *OAuth
	TLS   *TLS
}

// Allows reports whether all parts may reach a target.
func (c *Credential) Allows(t targeturl.Target) bool {
	return (c.OAuth == nil || c.OAuth.Origins.Allow(t)) && (c.TLS == nil || c.TLS.Origins.Allow(t))
}

// CheckCertificateOnly returns an error if the OAuth2 client has only a certificate, and its token
// requests would lack that.
func (c *Credential) CheckCertificateOnly() error {
	switch o, t := c.OAuth, c.TLS; {
	case o == nil || o.AuthMethod != CertificateOnly:
	case t == nil || len(t.Chain) == 0:
		return invalid("auth_method", "is %s, which needs a client certificate: set one in the mTLS settings", CertificateOnly)
	case !o.Owner().MayUse(t.Owner()):
		return invalid("auth_method", "is %s, but a customer's token URL does not get the sender's certificate: set your own, or ask the sender to set the client", CertificateOnly)
	case !t.Origins.Allow(o.TokenURL):
		return invalid("auth_method", "is %s, but the client certificate may not reach %s: add that to its origins", CertificateOnly, OriginOf(o.TokenURL))
	}
	return nil
}

// A Stored is a credential of an account, which sends name. Its parts have the same origins.
type Stored struct {
	Name string
	Credential
	CreatedAt, UpdatedAt time.Time
}

// A Scope is what both parts of a credential have.
type Scope struct {
	// Revision is random, and new whenever a user sets the part. Tokens, connections and TLS sessions
	// are kept under it, so none outlives its part or serves another.
	Revision [16]byte

	Origins    Origins
	ByCustomer bool // an application's token has set the part
}

func newScope(origins Origins, byCustomer bool) Scope {
	s := Scope{Origins: origins, ByCustomer: byCustomer}
	rand.Read(s.Revision[:])
	return s
}

// A FieldError reports an invalid input.
type FieldError struct {
	Field  string // in snake case, such as "jwt_params.secret_base64"
	Reason string // continues the field's name
}

func (e *FieldError) Error() string { return e.Field + " " + e.Reason }

func invalid(field, format string, args ...any) error {
	return &FieldError{field, fmt.Sprintf(format, args...)}
}

// Origins lists schemes, hosts and ports in the form of OriginOf. A host can begin with "*.", which
// stands for any of its subdomains.
type Origins []string

// MaxOrigins bounds the origins of a credential.
const MaxOrigins = 32

// OriginOf returns the origin of a target, without a default port.
func OriginOf(t targeturl.Target) string {
	authority := net.JoinHostPort(t.Host, strconv.Itoa(int(t.Port)))
	if t.Scheme == "https" && t.Port == 443 || t.Scheme == "http" && t.Port == 80 {
		authority = authority[:strings.LastIndexByte(authority, ':')]
	}
	return t.Scheme + "://" + authority
}

// Allow reports whether a target has one of the origins.
func (o Origins) Allow(t targeturl.Target) bool {
	origin := OriginOf(t)
	return slices.ContainsFunc(o, func(allowed string) bool {
		scheme, parent, isWildcard := strings.Cut(allowed, "://*")
		return allowed == origin || isWildcard && scheme == t.Scheme && strings.HasSuffix(origin, parent) && net.ParseIP(t.Host) == nil
	})
}

var anyHost = &targeturl.Rules{Trusted: true, MaxChars: 300}

// ParseOrigins validates and normalizes origins.
func ParseOrigins(texts []string) (origins Origins, err error) {
	if len(texts) == 0 || len(texts) > MaxOrigins {
		return nil, invalid("origins", `must list 1 to %d origins that may get the credential, such as "https://api.example.com"`, MaxOrigins)
	}
	for _, text := range texts {
		plain := strings.Replace(text, "://*.", "://", 1)
		t, err := anyHost.Parse(plain)
		if err != nil {
			return nil, invalid("origins", "has an invalid origin: %v", err)
		}
		origin := OriginOf(t)
		if t.URI != "/" {
			return nil, invalid("origins", "must have no path or query: write %s", origin)
		}
		if plain != text {
			if suffix, _ := publicsuffix.PublicSuffix(t.Host); suffix == t.Host || net.ParseIP(t.Host) != nil {
				return nil, invalid("origins", "cannot have all hosts below %s: name a domain that the receiver owns", t.Host)
			}
			origin = strings.Replace(origin, "://", "://*.", 1)
		}
		if !slices.Contains(origins, origin) {
			origins = append(origins, origin)
		}
	}
	return origins, nil
}

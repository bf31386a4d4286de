// Package svixtoken signs and verifies JSON Web Tokens in the format of Svix's server.
//
// An organization's token has the organization's id as its subject. An application's token has
// the application's id as its subject, and the organization's in the claim "org". The claims
// "capabilities", "generation" and "key" are Harepost's own. The package has no I/O and no goroutines.
package svixtoken

import (
	"crypto/rand"
	"errors"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"cmp"

	"github.com/harepost/harepost/internal/ksuid"
	"github.com/harepost/harepost/internal/orgid"
)

const (
	appPrefix = "app_"

	orgLifetime = 10 * 365 * 24 * time.Hour

	// idChars is the length of the random claim "jti", which tells tokens of the same second apart.
	idChars = 12

	// clockSkew is how far the issuer's clock may be ahead. It does not extend a token's life.
	clockSkew = 15 * time.Minute
)

// Errors of Key.Verify. The last three imply a valid signature.
var (
	ErrInvalid   = errors.New("the token is malformed, has expired or has a wrong signature")
	ErrNoSubject = errors.New("the token has no `sub` claim")
	ErrOrgClaim  = errors.New("the `sub` claim must be " + orgid.Rule)
	ErrAppClaims = errors.New("the `sub` claim must be an application's id (app_...), and the `org` claim an organization's (org_...)")
)

// Claims are the content of a token.
type Claims struct {
	Org       string    // see package orgid
	ExpiresAt time.Time // zero: never

	// The remaining fields are zero in an organization's token.
	App          [20]byte
	FeatureFlags []string
	Capabilities []string // nil: all
	Generation   uint64   // see fanout.App.TokenGeneration
	Key          uint64   // the id of the restricted API key that made the token, or 0
	NoPayloads   bool     // whether that key is barred from payloads; it only informs the portal
}

// OrgClaims returns the claims of an organization's token that is valid for ten years.
func OrgClaims(org string, now time.Time) Claims {
	return Claims{Org: org, ExpiresAt: now.Add(orgLifetime)}
}

// IsApp reports whether the token is an application's.
func (c *Claims) IsApp() bool { return c.App != [20]byte{} }

// Expired reports whether the token's life has ended.
func (c *Claims) Expired(now time.Time) bool {
	return !c.ExpiresAt.IsZero() && !now.Before(c.ExpiresAt)
}

// payload is the JSON form of Claims.
type payload struct {
	jwt.RegisteredClaims
	Org          *string   `json:"org,omitempty"`
	FeatureFlags []string  `json:"feature_flags,omitempty"`
	Capabilities []string  `json:"capabilities,omitzero"`
	Generation   uint64    `json:"generation,omitempty"`
	Key          *keyClaim `json:"key,omitempty"`
}

// A keyClaim replaces the claim "org" in a token that depends on an API key. A server that would
// ignore the key's restrictions therefore refuses the token.
type keyClaim struct {
	Org        string `json:"org"`
	ID         uint64 `json:"id,string"`
	NoPayloads bool   `json:"no_payloads,omitzero"`
}

func (c *Claims) encode(now time.Time) *payload {
	p := &payload{FeatureFlags: c.FeatureFlags, Capabilities: c.Capabilities, Generation: c.Generation}
	p.Issuer, p.Subject = "svix-server", c.Org
	p.ID = rand.Text()[:idChars]
	p.IssuedAt, p.NotBefore = jwt.NewNumericDate(now), jwt.NewNumericDate(now)
	if !c.ExpiresAt.IsZero() {
		p.ExpiresAt = jwt.NewNumericDate(c.ExpiresAt)
	}
	if c.IsApp() {
		p.Org, p.Subject = new(p.Subject), string(ksuid.Append(nil, appPrefix, c.App))
		if c.Key != 0 {
			p.Org, p.Key = nil, &keyClaim{*p.Org, c.Key, c.NoPayloads}
		}
	}
	return p
}

func (p *payload) decode(now time.Time) (Claims, error) {
	switch {
	case p.ExpiresAt != nil && !now.Before(p.ExpiresAt.Time), p.NotBefore != nil && p.NotBefore.After(now.Add(clockSkew)):
		return Claims{}, ErrInvalid
	case p.Subject == "":
		return Claims{}, ErrNoSubject
	}
	var c Claims
	if p.ExpiresAt != nil {
		c.ExpiresAt = p.ExpiresAt.Time
	}
	if p.Key != nil {
		p.Org, c.Key, c.NoPayloads = &p.Key.Org, p.Key.ID, p.Key.NoPayloads
	}
	c.Org = *cmp.Or(p.Org, &p.Subject)
	_, ok := orgid.Parse(c.Org)
	if p.Org == nil {
		if !ok {
			return Claims{}, ErrOrgClaim
		}
		return c, nil
	}
	// The zero id is well-formed, but would turn this into an organization's token.
	c.App, _ = ksuid.Parse(appPrefix, p.Subject)
	if !ok || !c.IsApp() {
		return Claims{}, ErrAppClaims
	}
	c.FeatureFlags, c.Capabilities, c.Generation = p.FeatureFlags, p.Capabilities, p.Generation
	return c, nil
}

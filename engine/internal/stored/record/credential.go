package record

import (
	"fmt"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/internal/credential"
)

// Credentials are the stored credentials, by name.
var Credentials = Declare(Kind[credential.Stored]{
	Prefix: 'K', Name: "credential", Plural: "credentials", Protocol: protocol.Release0_3,
	MaxCount: 1000, MaxBytes: 128 << 10,
	ID: func(s *credential.Stored) string { return s.Name },
	Fields: func(c *codec.Coder, s *credential.Stored) {
		c.String(&s.Name)
		c.Time(&s.CreatedAt)
		c.Time(&s.UpdatedAt)
		partFields(c, 1, &s.Credential)
	},
	Describe: func(a account.ID, old, s *credential.Stored) *audit.Entry {
		action := audit.CredentialUpdated
		switch {
		case old == nil:
			action, old = audit.CredentialCreated, new(credential.Stored)
		case s == nil:
			return audit.New(a, audit.CredentialDeleted, old.Name, "")
		}
		e := audit.New(a, action, s.Name, "")
		describeParts(&e.Changes, &old.Credential, &s.Credential)
		return e.IfChanged()
	},
})

// partFields names the parts of a credential as the optional fields tag and tag+1.
func partFields(c *codec.Coder, tag uint64, parts *credential.Credential) {
	if c.Optional(tag, protocol.Release0_3, "OAuth2", parts.OAuth != nil) {
		oauthFields(c, allocated(&parts.OAuth))
	}
	if c.Optional(tag+1, protocol.Release0_3, "client certificates", parts.TLS != nil) {
		t := allocated(&parts.TLS)
		scopeFields(c, &t.Scope)
		c.Time(&t.ExpiresAt)
		c.Strings(&t.Chain)
		c.Strings(&t.CAs)
		c.Secret(func(c *codec.Coder) { c.String(&t.Key) })
	}
}

func scopeFields(c *codec.Coder, s *credential.Scope) {
	c.Fixed(s.Revision[:])
	c.Strings((*[]string)(&s.Origins))
	c.Bool(&s.ByCustomer)
}

func oauthFields(c *codec.Coder, o *credential.OAuth) {
	scopeFields(c, &o.Scope)
	targetFields(c, (*delivery.Target)(&o.TokenURL))
	c.String(&o.ClientID)
	c.String(&o.Grant)
	c.String(&o.AuthMethod)
	c.Strings(&o.Scopes)
	c.Secret(func(c *codec.Coder) {
		c.String(&o.ClientSecret)
		c.String(&o.RefreshToken)
		c.String(&o.GivenRefreshToken)
		c.Map(&o.Params)
		c.Map(&o.Headers)
		c.String(&o.JWTKey)
		c.String(&o.JWTKeyID)
		c.Int(&o.JWTSeconds)
		if j := &o.JWT; c.Optional(1, protocol.Release0_4, "an assertion's algorithm, audience or thumbprint", *j != credential.JWTOptions{}) {
			c.String(&j.Algorithm)
			c.String(&j.Audience)
			c.String(&j.X5T)
			c.String(&j.X5TS256)
		}
		c.Optional(2, protocol.Release0_4, "an OAuth2 client with only a certificate", o.AuthMethod == credential.CertificateOnly)
	})
}

// describeParts adds the parts that a user has set or removed. A new refresh token keeps the revision.
func describeParts(c *audit.Changes, old, parts *credential.Credential) {
	if was, is := old.OAuth, parts.OAuth; (was == nil) != (is == nil) || is != nil && was.Revision != is.Revision {
		c.Add("oauth", describeOAuth(was), describeOAuth(is))
	}
	if was, is := old.TLS, parts.TLS; (was == nil) != (is == nil) || is != nil && was.Revision != is.Revision {
		c.Add("mtls", describeTLS(was), describeTLS(is))
	}
}

func describeOAuth(o *credential.OAuth) string {
	if o == nil {
		return ""
	}
	return fmt.Sprintf("from %s for %s", credential.OriginOf(o.TokenURL), strings.Join(o.Origins, ", "))
}

func describeTLS(t *credential.TLS) string {
	if t == nil {
		return ""
	}
	return fmt.Sprintf("until %s for %s", t.ExpiresAt.Format(time.DateOnly), strings.Join(t.Origins, ", "))
}

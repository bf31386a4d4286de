package account

import (
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// Versions of the encodings. Version 1 can still be read: it has one non-expiring secret per
// account and no last use per key. Only trusted accounts and keys with options are written as
// version 3, because earlier releases cannot read it. They refuse such a key instead of taking it for
// a full one.
const (
	accountVersion        = 2
	trustedAccountVersion = 3 // otherwise as version 2
	policyAccountVersion  = 4 // version 2, Trusted and the default policy; needs protocol.Release0_3
	namedAccountVersion   = 5 // version 4 with only the named fields of the policy; needs protocol.Release0_12
	keyVersion            = 2
	optionsKeyVersion     = 3 // version 2 and the options
	domainVersion         = 1
)

const maxKeptSecrets = 64 // the decoder's limit

// Append appends the encoding of a.
func (a *Account) Append(dst []byte) []byte { return codec.Append(dst, a, accountFields) }

// Read decodes an account from r. Strings alias r's input.
func (a *Account) Read(r *wire.Reader) { *a = codec.Read(r, accountFields) }

func accountFields(c *codec.Coder, a *Account) {
	version := byte(accountVersion)
	switch {
	case a.NeedsNamedForm():
		version = namedAccountVersion
	case a.DefaultPolicy != nil:
		version = policyAccountVersion
	case a.Trusted:
		version = trustedAccountVersion
	}
	version = c.Versions(version, namedAccountVersion)
	codec.ID(c, &a.ID)
	c.Millis(&a.CreatedAt)
	c.String(&a.Name)
	if version == 1 { // which only a decoder meets
		a.Secrets = []Secret{{CreatedAt: a.CreatedAt}}
		c.String(&a.Secrets[0].Text)
		return
	}
	c.Int(&a.RatePerMinute)
	c.Bool(&a.Suspended)
	for i := range codec.ListUpTo(c, &a.Secrets, maxKeptSecrets) {
		c.String(&a.Secrets[i].Text)
		c.Millis(&a.Secrets[i].CreatedAt)
		optionalTime(c, &a.Secrets[i].ExpiresAt)
	}
	c.Check(len(a.Secrets) > 0 && a.RatePerMinute >= NoRateLimit)
	if c.Decoding() {
		a.Trusted = version == trustedAccountVersion
	}
	if version < policyAccountVersion {
		return
	}
	if c.Decoding() {
		a.DefaultPolicy = new(delivery.ServerPolicy())
	}
	c.Bool(&a.Trusted)
	if version == namedAccountVersion {
		namedPolicyFields(c, a.DefaultPolicy)
	} else {
		wholePolicyFields(c, a.DefaultPolicy)
	}
}

// Append appends the encoding of k.
func (k *Key) Append(dst []byte) []byte { return codec.Append(dst, k, keyFields) }

// Read decodes a key from r. Strings alias r's input.
func (k *Key) Read(r *wire.Reader) { *k = codec.Read(r, keyFields) }

func keyFields(c *codec.Coder, k *Key) {
	version := byte(keyVersion)
	if !k.IsPlain() {
		version = optionsKeyVersion
	}
	version = c.Versions(version, optionsKeyVersion)
	codec.ID(c, &k.Account)
	codec.ID(c, &k.ID)
	c.Fixed(k.Hash[:])
	c.String(&k.Prefix)
	c.Millis(&k.CreatedAt)
	if version >= keyVersion {
		optionalTime(c, &k.LastUsed)
	}
	if version == optionsKeyVersion {
		c.String(&k.Name)
		codec.Byte(c, &k.Scope)
		c.Bool(&k.NoPayloads)
		optionalTime(c, &k.ExpiresAt)
		c.Check(k.Scope <= ScopeBackup && !k.IsPlain())
	}
}

// Append appends the encoding of d.
func (d *Domain) Append(dst []byte) []byte { return codec.Append(dst, d, domainFields) }

// Read decodes a domain from r. Strings alias r's input.
func (d *Domain) Read(r *wire.Reader) { *d = codec.Read(r, domainFields) }

func domainFields(c *codec.Coder, d *Domain) {
	c.Version(domainVersion)
	codec.ID(c, &d.Account)
	c.String(&d.Name)
	c.String(&d.Token)
	c.Millis(&d.CreatedAt)
	optionalTime(c, &d.VerifiedAt)
}

// optionalTime stores a time that may be zero.
func optionalTime(c *codec.Coder, t *time.Time) {
	if c.Has(!t.IsZero()) {
		c.Millis(t)
	}
}

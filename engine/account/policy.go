package account

import (
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
)

// The decoder's limits. A delivery's record has the same for its policy.
const (
	maxPolicyAttempts = 1 << 20
	maxPolicyMillis   = 1 << 40
)

// copiedTimeout is the default of the releases up to 0.11.0; see delivery.CopiedTimeout.
const copiedTimeout = 10 * time.Second

// policyFields names the stored fields of a policy, which are all but those of omitted.
func policyFields(c *codec.Coder, p *delivery.Policy, omitted delivery.PolicyFields) {
	if omitted&delivery.FieldAttempts == 0 {
		c.Count(&p.MaxAttempts, maxPolicyAttempts)
	}
	if omitted&delivery.FieldBackoff == 0 {
		codec.Byte(c, &p.Backoff)
	}
	if omitted&delivery.FieldJitter == 0 {
		codec.Byte(c, &p.Jitter)
	}
	c.Check(p.Backoff <= delivery.Fixed && p.Jitter <= delivery.NoJitter)
	if omitted&delivery.FieldRetryAfter == 0 {
		c.Bool(&p.RespectRetryAfter)
	}
	if omitted&delivery.FieldBaseDelay == 0 {
		c.Duration(&p.BaseDelay, time.Millisecond, maxPolicyMillis)
	}
	if omitted&delivery.FieldMaxDelay == 0 {
		c.Duration(&p.MaxDelay, time.Millisecond, maxPolicyMillis)
	}
	if omitted&delivery.FieldTimeout == 0 {
		c.Duration(&p.Timeout, time.Millisecond, maxPolicyMillis)
	}
	for i := range p.RetryOn {
		c.Uvarint(&p.RetryOn[i])
	}
}

// namedPolicyFields is the form that stores only what the account has named. A decoder starts from the server's policy.
func namedPolicyFields(c *codec.Coder, p *delivery.Policy) {
	codec.Byte(c, &p.Unnamed)
	policyFields(c, p, p.Unnamed)
}

// wholePolicyFields is the form of the releases up to 0.11.0. It stores every value, with 0 for unnamed attempts.
func wholePolicyFields(c *codec.Coder, p *delivery.Policy) {
	stored := *p
	if !p.Names(delivery.FieldAttempts) {
		stored.MaxAttempts = 0
	}
	policyFields(c, &stored, 0)
	if !c.Decoding() {
		return
	}
	*p = stored
	p.Unnamed = copiedFields(p)
	if p.MaxAttempts == 0 {
		p.MaxAttempts, p.Unnamed = delivery.DefaultAttempts, p.Unnamed|delivery.FieldAttempts
	}
}

// copiedFields returns the fields that count as unnamed in a whole policy, because they have the server's values.
func copiedFields(p *delivery.Policy) (fields delivery.PolicyFields) {
	server := delivery.ServerPolicy()
	for field, isCopy := range map[delivery.PolicyFields]bool{
		delivery.FieldBackoff:    p.Backoff == server.Backoff,
		delivery.FieldBaseDelay:  p.BaseDelay == server.BaseDelay,
		delivery.FieldMaxDelay:   p.MaxDelay == server.MaxDelay,
		delivery.FieldJitter:     p.Jitter == server.Jitter,
		delivery.FieldRetryAfter: p.RespectRetryAfter == server.RespectRetryAfter,
		delivery.CopiedTimeout:   p.Timeout == copiedTimeout,
	} {
		if isCopy {
			fields |= field
		}
	}
	return fields
}

// NeedsNamedForm reports whether the account's policy would change its meaning in the form of release 0.11.0.
// The account then needs protocol.Release0_12.
func (a *Account) NeedsNamedForm() bool {
	p := a.DefaultPolicy
	return p != nil && p.Unnamed&^delivery.FieldAttempts != copiedFields(p)
}

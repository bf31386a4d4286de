package amend

import (
	"slices"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// Seal returns the form of c that a job stores. It has the values of the headers apart, encrypted
// if encryption is on.
func Seal(c *Change, cipher codec.Cipher) (*Change, error) {
	sealed := *c
	sealed.SetHeaders = slices.Clone(c.SetHeaders)
	coder := codec.Encoder(nil, cipher)
	valueFields(&coder, sealed.SetHeaders)
	for i := range sealed.SetHeaders {
		sealed.SetHeaders[i].Value = ""
	}
	var err error
	sealed.sealedValues, err = coder.Finish()
	return &sealed, err
}

// Open reverses Seal.
func Open(sealed *Change, cipher codec.Cipher) (*Change, error) {
	c := *sealed
	c.SetHeaders, c.sealedValues = slices.Clone(sealed.SetHeaders), nil
	coder := codec.Decoder(sealed.sealedValues, cipher)
	valueFields(&coder, c.SetHeaders)
	_, err := coder.Finish()
	return &c, err
}

func valueFields(c *codec.Coder, headers []delivery.Header) {
	c.Secret(func(c *codec.Coder) {
		for i := range headers {
			c.String(&headers[i].Value)
		}
	})
}

// Encode returns the bytes of a result of Seal. Without withValues, it can no longer be opened.
func Encode(sealed Change, withValues bool) []byte {
	if !withValues {
		sealed.sealedValues = nil
	}
	var c codec.Coder
	fields(&c, &sealed)
	return c.Encoded()
}

// Decode reverses Encode. Strings alias data.
func Decode(data []byte) (*Change, error) {
	c, sealed := codec.Decoder(data, nil), new(Change)
	fields(&c, sealed)
	_, err := c.Finish()
	return sealed, err
}

func fields(c *codec.Coder, v *Change) {
	c.Time(&v.NextAttemptAt)
	for _, t := range []*delivery.Target{&v.Target, &v.From} {
		c.String(&t.URL)
		c.String(&t.Scheme)
		c.String(&t.Host)
		c.Uint16(&t.Port)
		c.String(&t.URI)
	}
	for i := range codec.List(c, &v.SetHeaders) {
		c.String(&v.SetHeaders[i].Name)
	}
	c.Bytes(&v.sealedValues)
	c.Strings(&v.RemoveHeaders)
	c.Strings(&v.PolicyFields)
	policyFields(c, &v.Policy)
	c.Bool(&v.SetsExpiry)
	c.Time(&v.ExpiresAt)
	c.Bool(&v.Replay)
	c.Int(&v.MaxURLChars)
	c.Int(&v.MaxHeaders)
	c.Int(&v.MaxHeaderBytes)
	if c.Optional(1, protocol.Release0_7, "keeping the retries", v.KeepRetries) {
		c.Bool(&v.KeepRetries)
	}
}

func policyFields(c *codec.Coder, p *delivery.Policy) {
	c.Int(&p.MaxAttempts)
	number(c, &p.Backoff)
	number(c, &p.Jitter)
	number(c, &p.BaseDelay)
	number(c, &p.MaxDelay)
	number(c, &p.Timeout)
	c.Bool(&p.RespectRetryAfter)
	for i := range p.RetryOn {
		c.Uint64(&p.RetryOn[i])
	}
}

// number stores 8 bytes. It writes to v even when it encodes, so Encode works on a copy.
func number[T ~uint8 | time.Duration](c *codec.Coder, v *T) {
	n := uint64(*v)
	c.Uint64(&n)
	*v = T(n)
}

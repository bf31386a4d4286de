package record

import (
	"maps"
	"slices"

	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/filter"
)

// handlingFields names the optional fields 3 to 9 of an endpoint.
func handlingFields(c *codec.Coder, h *fanout.Handling) {
	if c.Optional(3, protocol.Release0_3, "payload filters", h.Filter != nil) {
		text := filterText(h)
		c.String(&text)
		if h.Filter == nil {
			h.Filter = filter.Stored(text) // an error here would hide the endpoint from those who can mend it
		}
	}
	if c.Optional(4, protocol.Release0_3, "transformations", h.Script != nil) {
		s := allocated(&h.Script)
		c.Bool(&s.Enabled)
		c.Time(&s.UpdatedAt)
		c.Secret(func(c *codec.Coder) {
			c.String(&s.Code)
			c.Map(&s.Variables)
		})
	}
	partFields(c, 5, &h.Credential)
	if c.Optional(7, protocol.Release0_3, "signature formats", len(h.FormatSecrets) > 0) {
		c.Secret(func(c *codec.Coder) { secretFields(c, &h.FormatSecrets) })
	}
	if c.Optional(8, protocol.Release0_3, "ordered endpoints", h.Ordered) {
		c.Bool(&h.Ordered)
		c.Bool(&h.SkipFailed)
	}
	if s := h.Script; c.Optional(9, protocol.Release0_4, "the authors of scripts", s != nil && (s.CodeBy != 0 || s.VariablesBy != 0)) {
		partyField(c, &allocated(&h.Script).CodeBy)
		partyField(c, &h.Script.VariablesBy)
	}
}

func partyField(c *codec.Coder, p *credential.Party) {
	stored := [1]byte{byte(*p)}
	c.Fixed(stored[:])
	if stored[0] != byte(*p) { // an encoder's script is shared
		*p = credential.Party(stored[0])
	}
}

// allocated returns *p, which it first allocates for a decoder.
func allocated[T any](p **T) *T {
	if *p == nil {
		*p = new(T)
	}
	return *p
}

func filterText(h *fanout.Handling) string {
	if h.Filter == nil {
		return ""
	}
	return h.Filter.String()
}

// ExpiryOf returns the value of an endpoint's entry under Expiry, or nil if it needs none.
func ExpiryOf(ep *fanout.Endpoint) []byte {
	if ep.Credential.TLS == nil {
		return nil
	}
	return EncodeNumber(uint64(ep.Credential.TLS.ExpiresAt.Unix()))
}

func describeHandling(c *audit.Changes, old, h *fanout.Handling) {
	c.Hidden("filter", filterText(old) != filterText(h))
	was, is := *allocated(new(old.Script)), *allocated(new(h.Script))
	c.Value("transformation", was.Enabled, is.Enabled)
	c.Hidden("transformation_code", was.Code != is.Code)
	c.Hidden("transformation_variables", !maps.Equal(was.Variables, is.Variables))
	if old.Script != nil && h.Script != nil {
		c.Value("transformation_by_customer", was.Author() != credential.Company, is.Author() != credential.Company)
	}
	describeParts(c, &old.Credential, &h.Credential)
	c.Hidden("signature_secret", !slices.Equal(old.FormatSecrets, h.FormatSecrets))
	c.Value("ordered", old.Ordered, h.Ordered)
	c.Value("skip_failed", old.SkipFailed, h.SkipFailed)
}

// SentRequests encodes what transformations have made of requests. Those are stored with attempts, so
// the kind is not declared.
var SentRequests = &Kind[fanout.SentRequest]{
	Name: "transformed request",
	Fields: func(c *codec.Coder, r *fanout.SentRequest) {
		c.Secret(func(c *codec.Coder) {
			c.String(&r.Method)
			c.String(&r.URL)
			c.Strings(&r.Headers)
			c.Bool(&r.BodyChanged)
			c.Bool(&r.BodyTruncated)
			c.Rest(&r.Body)
		})
	},
}

package record

import (
	"maps"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/internal/sigformat"
)

// A SignatureFormat is an account's own format for signatures.
type SignatureFormat struct {
	sigformat.Format
	Secrets   []account.Secret // for sends, newest first; without any, the account's signing secrets
	UpdatedAt time.Time
}

// SignatureFormats is the SignatureFormat of an account that has one.
var SignatureFormats = Declare(Kind[SignatureFormat]{
	Prefix: 'F', Name: "signature format", Plural: "signature formats", Protocol: protocol.Release0_3,
	MaxCount: 1, MaxBytes: 32 << 10,
	Fields: func(c *codec.Coder, f *SignatureFormat) {
		for _, text := range [...]*string{&f.Header, &f.SignedText, &f.Hash, &f.Encoding, &f.Layout, &f.Separator} {
			c.String(text)
		}
		c.Map(&f.Headers)
		c.Time(&f.UpdatedAt)
		c.Secret(func(c *codec.Coder) { secretFields(c, &f.Secrets) })
	},
	Describe: func(a account.ID, old, f *SignatureFormat) *audit.Entry {
		if f == nil {
			return audit.New(a, audit.SignatureFormatDeleted, a.String(), "")
		}
		old = allocated(&old)
		e := audit.New(a, audit.SignatureFormatUpdated, a.String(), "")
		e.Changes.Value("header", old.Header, f.Header)
		e.Changes.Value("signed_text", old.SignedText, f.SignedText)
		e.Changes.Value("hash", old.Hash, f.Hash)
		e.Changes.Value("encoding", old.Encoding, f.Encoding)
		e.Changes.Value("layout", old.Layout, f.Layout)
		e.Changes.Value("separator", old.Separator, f.Separator)
		e.Changes.Hidden("headers", !maps.Equal(old.Headers, f.Headers))
		e.Changes.Hidden("secret", !slices.Equal(old.Secrets, f.Secrets))
		return e.IfChanged()
	},
})

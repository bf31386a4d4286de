package tracing

import (
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"strings"
)

// Header is the name of the HTTP header that carries a Context, and of the fields that do.
const Header = "traceparent"

// A Context identifies a span, as in W3C Trace Context. The zero Context identifies none.
type Context struct {
	Trace   [16]byte
	Span    [8]byte
	Sampled bool
}

// textBytes is the length of version 00: version, trace id, span id and flags.
const textBytes = 2 + 1 + 32 + 1 + 16 + 1 + 2

// maxTextBytes bounds a later version.
const maxTextBytes = 512

// Parse returns the Context in a traceparent, or the zero Context if that is invalid. A later version
// may have further fields.
func Parse(text string) (c Context) {
	if len(text) < textBytes || len(text) > maxTextBytes || text[2] != '-' || text[35] != '-' || text[52] != '-' {
		return Context{}
	}
	var version, flags [1]byte
	ok := decode(version[:], text[:2]) && decode(c.Trace[:], text[3:35]) && decode(c.Span[:], text[36:52]) && decode(flags[:], text[53:textBytes])
	rest := text[textBytes:]
	hasValidEnd := rest == "" || version[0] != 0 && rest[0] == '-' // only a later version may have more fields
	if !ok || version[0] == 0xff || !hasValidEnd || c.Trace == [16]byte{} || c.Span == [8]byte{} {
		return Context{}
	}
	c.Sampled = flags[0]&1 != 0
	return c
}

// decode reads hexadecimal digits, which the standard allows only in lower case.
func decode(dst []byte, text string) bool {
	var seen byte
	for i := range dst {
		high, low := digitValues[text[2*i]], digitValues[text[2*i+1]]
		dst[i], seen = high<<4|low, seen|high|low
	}
	return seen < 16
}

// digitValues has 0xff for the bytes that are no digit.
var digitValues = func() (values [256]byte) {
	for c := range values {
		values[c] = byte(strings.IndexByte("0123456789abcdef", byte(c)))
	}
	return values
}()

// IsValid reports whether c identifies a span.
func (c Context) IsValid() bool { return c.Span != [8]byte{} }

// String returns the traceparent, or "" for the zero Context.
func (c Context) String() string {
	if !c.IsValid() {
		return ""
	}
	b := append(make([]byte, 0, textBytes), "00-"...)
	b = append(hex.AppendEncode(b, c.Trace[:]), '-')
	b = append(hex.AppendEncode(b, c.Span[:]), "-00"...)
	if c.Sampled {
		b[textBytes-1] = '1'
	}
	return string(b)
}

// Child returns a new span of the same trace.
func (c Context) Child() Context {
	binary.BigEndian.PutUint64(c.Span[:], max(rand.Uint64(), 1))
	return c
}

// newTraceID returns a random id.
func newTraceID() (id [16]byte) {
	binary.BigEndian.PutUint64(id[:], max(rand.Uint64(), 1))
	binary.BigEndian.PutUint64(id[8:], rand.Uint64())
	return id
}

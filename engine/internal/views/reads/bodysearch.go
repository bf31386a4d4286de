package reads

import (
	"bytes"
	"mime"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/internal/bodytext"
)

// A search reads a body as its headers describe it: decompressed, in UTF-8, and a form without its escapes.

// isPlain reports whether no header could change the result for a body, which spares reading them.
func (f *TextFinder) isPlain(body []byte) bool {
	isUTF16 := len(body) > 1 && body[1] == 0
	return looksLikeJSON(body) && !isUTF16 && (f.isASCII || utf8.Valid(body))
}

// IsInMessage reports whether a message's payload has the text, and how many bytes were searched.
func (f *TextFinder) IsInMessage(c *vault.Content, contentType string) (_ bool, searchedBytes int, err error) {
	if f.isPlain(c.Payload) {
		return f.IsIn(c.Payload), len(c.Payload), nil
	}
	var m fanout.Message
	if err := c.Fill(&m); err != nil {
		return false, 0, err
	}
	var text []byte
	if m.Received != nil {
		text = m.Received.Text(c.Payload)
	} else {
		text = bodytext.ToUTF8(c.Payload, contentType)
	}
	return f.isInEither(text, c.Payload, contentType), len(text), nil
}

// isInSend is IsInMessage for the body of a send.
func (f *TextFinder) isInSend(body []byte, headers []delivery.Header) (_ bool, searchedBytes int) {
	header := func(name string) string {
		if i := slices.IndexFunc(headers, func(h delivery.Header) bool { return strings.EqualFold(h.Name, name) }); i >= 0 {
			return headers[i].Value
		}
		return ""
	}
	text := bodytext.ToUTF8(bodytext.Decompress(body, header("Content-Encoding")), header("Content-Type"))
	return f.isInEither(text, body, header("Content-Type")), len(text)
}

// isInEither searches a body's text, and its stored bytes, because a header may name a charset that they do not have.
func (f *TextFinder) isInEither(text, stored []byte, contentType string) bool {
	return f.isInText(text, contentType) || !bytes.Equal(text, stored) && utf8.Valid(stored) && f.isInText(stored, contentType)
}

// isInText searches a body that is decompressed and in UTF-8. A form's value may itself be JSON.
func (f *TextFinder) isInText(text []byte, contentType string) bool {
	if f.IsIn(text) {
		return true
	}
	if mediaType, _, _ := mime.ParseMediaType(contentType); mediaType != "application/x-www-form-urlencoded" {
		return false
	}
	for field := range strings.SplitSeq(string(text), "&") {
		plain, _ := url.QueryUnescape(field) // a malformed field was searched as it is written
		if _, value, _ := strings.Cut(plain, "="); f.IsIn([]byte(plain)) || looksLikeJSON([]byte(value)) && f.IsIn([]byte(value)) {
			return true
		}
	}
	return false
}

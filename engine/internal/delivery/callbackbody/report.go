// Package callbackbody encodes the bodies of callbacks, in Harepost's form and in QStash's.
package callbackbody

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/harepost/harepost/engine/delivery"
)

// A Report holds what a callback says about one attempt.
type Report struct {
	Source  *delivery.Record // with its headers decrypted
	Attempt *delivery.Attempt
	Status  delivery.Status // of the source after the attempt
	Retried int             // earlier attempts since the source was accepted or replayed

	Request  Content // the source's; only QStash's form has it
	Response Content // empty without a response, and with Source.WithholdResponse
}

// Content is the headers and the body of a request or a response.
type Content struct {
	Header                         http.Header
	Body                           []byte
	HeaderTruncated, BodyTruncated bool
}

// ShortBytes is the size of a body in a short report, which has no header but Content-Type.
const ShortBytes = 1 << 10

// Shorten limits each body to maxBytes. It does not modify the bodies or headers that r has had.
func (r *Report) Shorten(maxBytes int) {
	for _, c := range [...]*Content{&r.Request, &r.Response} {
		if len(c.Body) > maxBytes {
			c.Body, c.BodyTruncated = c.Body[:maxBytes], true
		}
		if maxBytes > ShortBytes {
			continue
		}
		kept := http.Header{}
		if value := c.Header.Get("Content-Type"); value != "" && len(value) <= maxBytes {
			kept.Set("Content-Type", value)
		}
		c.Header, c.HeaderTruncated = kept, c.HeaderTruncated || len(kept) < len(c.Header)
	}
}

// Truncated reports whether a body is incomplete.
func (r *Report) Truncated() bool { return r.Request.BodyTruncated || r.Response.BodyTruncated }

// Encode returns the body of the callback, or of the failure callback.
func (r *Report) Encode(failure bool) ([]byte, error) {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	var err error
	if r.Source.QStash.Enabled {
		err = enc.Encode(r.qstashForm(failure))
	} else {
		err = enc.Encode(r.nativeForm(failure))
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
}

// withheld returns why the report lacks the response's headers and body, or "".
//
// A key that is barred from responses would otherwise read, at a URL of its choice, whatever the account's
// credentials, signature or network reach. Refusing its sends would break the programs that need only the
// outcome. So the callback still comes, and counts as truncated for receivers that do not know the reason's field.
func (r *Report) withheld() string {
	if !r.Source.WithholdResponse || r.Attempt.HTTPStatus == 0 {
		return ""
	}
	return "the key that created the send has no access to payloads and responses: send with a key that may read them"
}

// errorText returns the attempt's error. With a credential it can quote the token server, so a key
// that is barred from responses gets only its code.
func (r *Report) errorText() string {
	code, _, failed := strings.Cut(r.Attempt.Error, ":")
	if !failed || !r.Source.WithholdResponse || r.Source.Credential == "" {
		return r.Attempt.Error
	}
	return code + ": the details are withheld from a key without payload access; the delivery has them"
}

// header returns the headers in a form that is never encoded as null.
func (c *Content) header() http.Header {
	if c.Header == nil {
		return http.Header{}
	}
	return c.Header
}

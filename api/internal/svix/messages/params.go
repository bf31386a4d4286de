package messages

import (
	"fmt"
	"strings"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine/fanout"
)

// maxContentTypeBytes is small because each delivery of a message stores a copy.
const maxContentTypeBytes = 256

// readParams reads a message's raw payload and content type from transformationsParams. Its members
// are free-form input for transformations, so even "headers" may have any type.
func readParams(f fields.Field, m *fanout.Message) {
	if !f.Given() {
		return
	}
	params := f.Object()
	params.AcceptIf(func([]byte) bool { return true })
	if m.ScriptParams = f.RawObject(); len(m.ScriptParams) <= len("{}") {
		m.ScriptParams = nil
	}
	if raw := params.Field("rawPayload"); raw.Given() {
		m.Payload, m.Raw = []byte(raw.Text()), true
		m.ScriptParams = []byte(`{"rawPayload":true`) // a script gets the payload in place of true
		for name, value := range params.All() {
			if name != "rawPayload" {
				m.ScriptParams = append(append(jsonenc.AppendString(append(m.ScriptParams, ','), name), ':'), value.Raw...)
			}
		}
		m.ScriptParams = append(m.ScriptParams, '}')
	}
	if headers := params.Field("headers"); headers.Given() && headers.Raw[0] == '{' {
		for name, value := range headers.Object().All() {
			if strings.EqualFold(name, "Content-Type") {
				m.ContentType = readContentType(value)
			}
		}
	}
}

func readContentType(f fields.Field) string {
	text := strings.TrimSpace(f.Text())
	if len(text) > maxContentTypeBytes || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && r != '\t' || r > '~' }) {
		f.Fail(fmt.Sprintf("must be a content type such as text/xml, in at most %d printable ASCII characters, not %s",
			maxContentTypeBytes, problem.Quote([]byte(text))))
	}
	return text
}

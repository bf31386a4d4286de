package view

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/redaction"
	"github.com/harepost/harepost/internal/weburl"
)

// Headers returns a copy of headers with the values that a caller may see. Any header may be a
// credential, so only the full scope sees a value, or its hash.
func Headers(to *web.Caller, headers []engine.Header, redact string) []engine.Header {
	r, _ := redaction.Parse(redact)
	shown := make([]engine.Header, len(headers))
	for i, h := range headers {
		switch {
		case to.Scope != web.Full && !strings.EqualFold(h.Name, "Content-Type"):
			h.Value = weburl.Masked
		case r.AllHeaders || r.Headers[strings.ToLower(h.Name)]:
			h.Value = string(redacted([]byte(h.Value)))
		case weburl.IsCredential(h.Name):
			h.Value = weburl.Masked
		}
		shown[i] = h
	}
	return shown
}

// Body returns the body of a send with these parameters, as a caller may see it.
func Body(to *web.Caller, body []byte, p *engine.Params) []byte {
	switch {
	case len(body) > 0 && p.HidesBody():
		return redacted(body)
	case p.CallbackOf != "": // it names the URL of the delivery that it reports
		return []byte(to.ShowText(string(body), ""))
	}
	return body
}

const redactedPrefix = "REDACTED:"

func redacted(value []byte) []byte {
	return fmt.Appendf(nil, redactedPrefix+"%x", sha256.Sum256(value))
}

// IsMask reports whether a header's value is one that Headers shows in place of the real one.
func IsMask(value string) bool { return value == weburl.Masked || IsRedacted(value) }

// IsRedacted reports whether a value is shown in place of a redacted one.
func IsRedacted(value string) bool {
	return len(value) == len(redactedPrefix)+2*sha256.Size && strings.HasPrefix(value, redactedPrefix)
}

// maxRedactionBytes bounds the list of redacted fields, which is stored with each delivery.
const maxRedactionBytes = 1024

// CheckRedaction returns a 400 unless text is a valid value of the header Upstash-Redact-Fields.
func CheckRedaction(text string) error {
	if _, ok := redaction.Parse(text); ok && len(text) <= maxRedactionBytes {
		return nil
	}
	return problem.Invalid("Upstash-Redact-Fields", problem.Quote([]byte(text)),
		fmt.Sprintf("a list of body, header and header[NAME], with commas and in at most %d bytes", maxRedactionBytes))
}

package pasted

import (
	"testing"

	"golang.org/x/net/http/httpguts"
)

// The transport drops a header that httpguts refuses.
func TestHeaderChecksAgreeWithHTTPGuts(t *testing.T) {
	for c := range 256 {
		text := string([]byte{'a', byte(c)})
		if (CheckHeaderName(text) == nil) != httpguts.ValidHeaderFieldName(text) || (CheckHeaderValue(text) == nil) != httpguts.ValidHeaderFieldValue(text) {
			t.Errorf("%q: %v, %v", text, CheckHeaderName(text), CheckHeaderValue(text))
		}
	}
}

package bodytext

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"io"
	"net/url"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

func compressed[W io.WriteCloser](t *testing.T, newWriter func(io.Writer) W, text string) string {
	var b bytes.Buffer
	w := newWriter(&b)
	_, err := io.WriteString(w, text)
	must.NoError(t, err)
	must.NoError(t, w.Close())
	return b.String()
}

func TestDecompressReturnsTheWholeTextOrTheBody(t *testing.T) {
	largest := strings.Repeat("x", MaxDecompressedBytes)
	small, tooLarge := compressed(t, gzip.NewWriter, "text"), compressed(t, gzip.NewWriter, largest+"x")
	for what, c := range map[string]struct{ encoding, body, want string }{
		"gzip":             {"GZIP", small, "text"},
		"deflate":          {"deflate", compressed(t, zlib.NewWriter, "text"), "text"},
		"at the limit":     {"x-gzip", compressed(t, gzip.NewWriter, largest), largest},
		"above the limit":  {"gzip", tooLarge, tooLarge},
		"cut off":          {"gzip", small[:len(small)-1], small[:len(small)-1]},
		"not compressed":   {"gzip", "text", "text"},
		"not declared":     {"", small, small},
		"another encoding": {"br", small, small},
	} {
		must.Equal(t, what, string(Decompress([]byte(c.body), c.encoding)) == c.want, true)
	}
}

func TestTextFieldsAreTheWholeFirstPartsThatAreNoFiles(t *testing.T) {
	part := func(disposition, text string) string {
		return "--b\r\nContent-Disposition: form-data; " + disposition + "\r\n\r\n" + text + "\r\n"
	}
	const contentType, end = "multipart/form-data; boundary=b", "--b--\r\n"
	file, field := part(`name=a; filename="a.txt"`, "file"), part("name=a", "1")
	for what, c := range map[string]struct {
		contentType, body string
		want              url.Values
	}{
		"at the limit":    {contentType, strings.Repeat(file, MaxParts-1) + field + end, url.Values{"a": {"1"}}},
		"above the limit": {contentType, strings.Repeat(file, MaxParts) + field + end, url.Values{}},
		"cut off":         {contentType, field + part("name=id", "12"), url.Values{"a": {"1"}}},
		"no boundary":     {"multipart/form-data", field + end, url.Values{}},
	} {
		must.Equal(t, what, TextFields([]byte(c.body), c.contentType), c.want)
	}
}

func TestOnlyADeclaredCharsetIsConverted(t *testing.T) {
	const form = "application/x-www-form-urlencoded"
	for _, c := range []struct{ contentType, body, wantType, want string }{
		{`text/xml; Charset="ISO-8859-1"; v=1`, "M\xfcller", "text/xml; charset=utf-8; v=1", "Müller"},
		{"text/plain; charset=utf-16", "\xfe\xff\x00\xfc", "text/plain; charset=utf-8", "ü"},
		{form + "; charset=latin1", "n%E4me=M%FCller+%26&b=%&c", form + "; charset=utf-8", "n%C3%A4me=M%C3%BCller+%26&b=%&c"},
		{form + "; charset=Shift_JIS", "a=%83A", form + "; charset=utf-8", "a=%E3%82%A2"},
		{"text/plain; charset=unknown", "M\xfcller", "text/plain; charset=utf-8", "M\xfcller"},
		{"text/plain;charset=UTF-8", "Müller\xff", "text/plain;charset=UTF-8", "Müller\xff"},
		{"text/plain", "M\xfcller", "text/plain", "M\xfcller"},
		{"", "Müller", "", "Müller"},
	} {
		must.Equal(t, c.contentType, []string{TypeInUTF8(c.contentType), string(ToUTF8([]byte(c.body), c.contentType))}, []string{c.wantType, c.want})
	}
}

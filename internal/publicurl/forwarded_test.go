package publicurl

import (
	"net/url"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"
)

// header returns the header of a request to svix:8071 with further lines.
func header(lines string) *fasthttp.RequestHeader {
	var h fasthttp.RequestHeader
	h.SetHost("svix:8071")
	for line := range strings.SplitSeq(lines, "\n") {
		if name, value, ok := strings.Cut(line, ": "); ok {
			h.Add(name, value)
		}
	}
	return &h
}

var forwarded = map[string]string{
	"":                         "http://svix:8071",
	"Host: ":                   "http://localhost",
	"X-Forwarded-Proto: HTTPS": "https://svix:8071",

	"X-Forwarded-Proto: https, http\nX-Forwarded-Host: A.example, inner:81":        "https://a.example",
	"X-Forwarded-Host: a.example\nX-Forwarded-Host: inner":                         "http://a.example",
	"X-Forwarded-Proto: http, https":                                               "http://svix:8071",
	"X-Forwarded-Proto: https\nX-Forwarded-Host: a.example:443":                    "https://a.example",
	"Host: a.example\nX-Forwarded-Port: 8443, 80":                                  "http://a.example:8443",
	"Host: a.example\nX-Forwarded-Proto: https\nX-Forwarded-Port: 80":              "https://a.example",
	"X-Forwarded-Host: a.example:30443\nX-Forwarded-Port: 8443":                    "http://a.example:30443",
	"X-Forwarded-Host: [2001:db8::1]:81":                                           "http://[2001:db8::1]:81",
	"X-Forwarded-Host: 2001:db8::1\nX-Forwarded-Port: 81":                          "http://[2001:db8::1]:81",
	"X-Forwarded-Prefix: /hooks/":                                                  "http://svix:8071/hooks",
	"X-Forwarded-Prefix: /a, /b\nX-Forwarded-Prefix: /\nX-Forwarded-Prefix: c":     "http://svix:8071/a/b/c",
	`Forwarded: for="[::1]:5";Proto=https;host="[2001:db8::1]:8443", host=inner`:   "https://[2001:db8::1]:8443",
	`Forwarded: for="_a\";host=no,";by=_b` + "\nForwarded: host=a.example":         "http://a.example",
	"Forwarded: host=a.example\nX-Forwarded-Host: inner\nX-Forwarded-Proto: https": "https://a.example",

	// Invalid values.
	"X-Forwarded-Proto: javascript":                          "http://svix:8071",
	"X-Forwarded-Host: a.example/x#":                         "http://svix:8071",
	"X-Forwarded-Host: u@a.example":                          "http://svix:8071",
	"Forwarded: host=a:99999\nX-Forwarded-Host: b.example":   "http://b.example",
	"X-Forwarded-Host: a.example\nX-Forwarded-Port: 1/x":     "http://a.example",
	"X-Forwarded-Prefix: /a/../b":                            "http://svix:8071",
	"X-Forwarded-Prefix: /a?\"<":                             "http://svix:8071",
	"X-Forwarded-Prefix: /" + strings.Repeat("x", 256):       "http://svix:8071",
	Header + ": javascript:x\nX-Forwarded-Host: a.example":   "http://a.example",
	Header + ": https://b.example/x\nX-Forwarded-Prefix: /y": "https://b.example/x",
}

func TestHeadersDecideWithoutSetting(t *testing.T) {
	setting := URL{"https", "example.com", "/hooks"}
	for lines, want := range forwarded {
		if got := Of(header(lines), URL{}).String(); got != want {
			t.Errorf("%q: %s, want %s", lines, got, want)
		}
		if got := Of(header(lines), setting); got != setting {
			t.Errorf("%q overrides the setting: %s", lines, got)
		}
	}
}

func FuzzOf(f *testing.F) {
	for lines := range forwarded {
		f.Add(lines)
	}
	f.Fuzz(func(t *testing.T, lines string) {
		got := Of(header(lines), URL{})
		u, err := url.Parse(got.String())
		if err != nil || u.Host != got.Host || u.Host == "" || u.EscapedPath() != got.Path {
			t.Errorf("%#v is read as %#v, error %v", got, u, err)
		}
	})
}

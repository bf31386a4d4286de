package publicurl

import (
	"strings"
	"testing"
)

func TestParseNormalizes(t *testing.T) {
	for text, want := range map[string]string{
		"https://example.com":             "https://example.com",
		" HTTPS://Example.com:443/A/b/\n": "https://example.com/A/b",
		"http://example.com:443//":        "http://example.com:443",
		"http://my_host:8071":             "http://my_host:8071",
		"http://[2001:DB8:0::1]:80/x":     "http://[2001:db8::1]/x",
		"https://bücher.example/büro":     "https://xn--bcher-kva.example/b%C3%BCro",
		"https://example.com/api/hooks":   "https://example.com/api/hooks",
	} {
		if u, err := Parse(text); err != nil || u.String() != want {
			t.Errorf("%q: %s, error %v; want %s", text, u, err, want)
		}
	}
	if u, err := Parse(""); u != (URL{}) || err != nil {
		t.Errorf("no setting: %s, error %v", u, err)
	}
}

func TestParseNamesTheMistake(t *testing.T) {
	for want, texts := range map[string][]string{
		"is not a URL":      {"https://a b", "https://a:x"},
		"does not start":    {"example.com", "example.com:8080", "/hooks", "ftp://example.com"},
		"more than scheme":  {"https://u:secret@a", "https://a?", "https://a/#"},
		"no valid host":     {"https://", "https:///hooks", "https://a:0", "https://a:65536", "https://*.example.com"},
		"has a path with":   {"https://a/x//y", "https://a/x/..", "https://a/%2E/x", "https://a/x;y", "https://a/" + strings.Repeat("x", maxPathBytes)},
		"path that overlap": {"https://a/api", "https://a/v1/x", "https://a/x/api/v1/", "https://a/console", "https://a/x/console/portal"},
	} {
		for _, text := range texts {
			if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%q: error %v, want %q", text, err, want)
			}
		}
	}
}

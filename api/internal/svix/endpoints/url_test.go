package endpoints

import (
	"testing"

	"github.com/harepost/harepost/internal/targeturl"
)

var trustedRules = &targeturl.Rules{Trusted: true, MaxChars: 128}

var normalForms = map[string]string{
	"http://x.example":                    "http://x.example/",
	"HTTPS://X.Example.:443?A=%2f":        "https://x.example/?A=%2f",
	"http://x.example:443/a@b":            "http://x.example:443/a@b",
	"http://x.example:8080/ä":             "http://x.example:8080/%C3%A4",
	"http://u:p%40@[0::1]:80":             "http://u:p%40@[::1]/",
	"https://@bücher.example":             "https://xn--bcher-kva.example/",
	" http://a@b:5%@x.example/50%off#c\n": "http://a%40b:5%25@x.example/50%off",
}

func TestParseURLNormalizes(t *testing.T) {
	for raw, want := range normalForms {
		target, userInfo, err := parseURL(raw, trustedRules)
		if got := joinURL(target.URL, userInfo); err != nil || got != want {
			t.Errorf("%s: %s, %v; want %s", raw, got, err, want)
		}
	}
}

// A URL that is read and written back must not count as different, or it would restrict the endpoint.
func FuzzParseURL(f *testing.F) {
	for raw := range normalForms {
		f.Add(raw)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		target, userInfo, err := parseURL(raw, trustedRules)
		if err != nil {
			return
		}
		again, userInfoAgain, err := parseURL(joinURL(target.URL, userInfo), trustedRules)
		if err != nil || again != target || userInfoAgain != userInfo {
			t.Errorf("%+v with %q becomes %+v with %q, %v", target, userInfo, again, userInfoAgain, err)
		}
	})
}

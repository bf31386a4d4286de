package weburl

import "testing"

func TestMaskHidesAllUserInformation(t *testing.T) {
	for url, want := range map[string]string{
		"https://me:pass@a.example/x":          "https://***@a.example/x",
		"https://sk_live_1@a.example":          "https://***@a.example",
		"https://me:a^b|c\"<{%zz \\@a.example": "https://***@a.example",
		"https://me:a@b@a.example:8443/c@d":    "https://***@a.example:8443/c@d",
		"https://me:a/b?c#d@a.example/":        "https://***@a.example/",
		"https://me:/b@a.example/":             "https://***@a.example/",
		"https://me:a]b/c@a.example/":          "https://***@a.example/",
		"https://me:pass@[::1]:80/":            "https://***@[::1]:80/",
		"me:pass@a.example":                    "***@a.example",
		"me:a://b@a.example":                   "***@a.example",
		"--url=http://me:pass@a.example":       "--url=http://***@a.example",
		"https://***@a.example/":               "https://***@a.example/",

		"https://a.example/@me?to=a@b": "https://a.example/@me?to=a@b",
		"http://[::1]/a@b":             "http://[::1]/a@b",
		"http://a.example:8080/a@b":    "http://a.example:8080/a@b",
		"unix:///run/a@b.sock":         "unix:///run/a@b.sock",
		"":                             "",
	} {
		if got := Mask(url); got != want {
			t.Errorf("%s: %s, want %s", url, got, want)
		}
	}
}

package targeturl

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
)

func trustedRules() *Rules { return &Rules{Trusted: true, MaxChars: 2048} }

// A URL that 0.2.0 accepts is sent unchanged, except for invisible characters at its ends. Each line of the file has
// a URL, and what the parser of release 0.2.0 returns for it: scheme, host, port, request target and credentials.
func TestURLsOfEarlierReleaseAreUnchanged(t *testing.T) {
	text, err := os.ReadFile("testdata/accepted-0.2.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	r := trustedRules()
	for line := range strings.Lines(string(text)) {
		quoted, _ := strconv.QuotedPrefix(line)
		raw, _ := strconv.Unquote(quoted)
		for _, given := range []string{raw, "\ufeff " + raw + "\u200b\r\n"} {
			got, authorization, err := r.ParseWithCredentials(given)
			parts := fmt.Sprint(got.Scheme, " ", got.Host, " ", got.Port, " ", got.URI, " ", strings.TrimPrefix(authorization, "Basic "))
			if want := line[len(quoted):]; err != nil || strings.TrimSpace(parts) != strings.TrimSpace(want) || authorization == "" && got.URL != raw {
				t.Errorf("%+q: %s as %q, %v; want%s", given, parts, got.URL, err, want)
			}
			// An endpoint is stored with its request target, which clients write back.
			for _, endpoint := range []string{given, "https://x.example" + got.URI} {
				if again, _, err := r.ParseEndpoint(endpoint); again.URI != got.URI && !strings.Contains(raw, " ") {
					t.Errorf("the endpoint %+q: %+v, %v; want %s", endpoint, again, err, got.URI)
				}
			}
		}
	}
}

// The results are a browser's, except that a "%" in a password and a backslash in a query are escaped.
func TestFlawedURLIsReadAsByBrowser(t *testing.T) {
	for raw, want := range map[string]string{
		" https://x.example/a\n":               "https://x.example/a",
		"\u200ehttps://x.example/a\u00a0":      "https://x.example/a",
		"https://x.example/a?b#c?d\\":          "https://x.example/a?b",
		"HTTPS://x.example#":                   "https://x.example/",
		"https://x.example/50%off/%41%":        "https://x.example/50%off/%41%",
		"https://x.example/my hook?é=a b":      "https://x.example/my%20hook?%C3%A9=a%20b",
		"https://x.example/a/../b/%2E/c/..#":   "https://x.example/b/",
		`https:\\x.example\a\b?c=D\e`:          "https://x.example/a/b?c=D%5Ce",
		"https:x.example":                      "https://x.example/",
		"https:/x.example:/a":                  "https://x.example/a",
		"https://%78.example:08443":            "https://x.example:8443/",
		"https://me@corp.test:pw@x.example/a":  "https://me%40corp.test:pw@x.example/a",
		"https://u:50%off@x.example/":          "https://u:50%25off@x.example/",
		"https://u:two words@[::1]:/#fragment": "https://u:two%20words@[::1]/",
	} {
		got, userInfo, err := trustedRules().ParseEndpoint(raw)
		if userInfo != "" {
			got.URL = strings.Replace(got.URL, "://", "://"+userInfo+"@", 1)
		}
		if err != nil || got.URL != want || !strings.HasSuffix(want, got.URI) {
			t.Errorf("%+q: %+v, %v; want %s", raw, got, err, want)
		}
	}
}

func TestAmbiguousURLIsRefusedWithPosition(t *testing.T) {
	for raw, want := range map[string]string{
		"x.example/a":                           "write that before the host",
		"“https://x.example/a":                  "a curly quote (U+201C) at position 1",
		"ht\u200btps://x.example/a":             "a zero-width space (U+200B) at position 3",
		"https:///hook":                         "'/' at position 9",
		"https://https://x.example":             "second scheme",
		" https://x\u00a0y.example/":            "a no-break space (U+00A0) at position 11",
		"<https://x.example/a|hook>":            "'<' at position 1: give the URL alone",
		"[hook](https://x.example/a)":           "'[' at position 1: give the URL alone",
		`"https://x.example/a"`:                 "a quotation mark at position 1: give the URL alone",
		"https://x.example,":                    "',' at position 18",
		"https://x.example:443 (new)":           "a space at position 22",
		"https://x.example/é\nThanks":           "a line break at position 20",
		"https://x.example/a https://y.example": "a space at position 20",
		"https://x.example/a # production":      "a space at position 20",
		`https://x.example/a\?b\=c`:             "a backslash at position 20",
		`https://x.example/?a\u0026b`:           "a backslash at position 21",
		`https://x.example/a\n`:                 "a backslash at position 20",
		`https://x.example\@y.example/`:         "a backslash at position 18",
		"https://u:123#SECRET@x.example/":       "'#' at position 14",
		"https://u:SECRET/b@x.example/":         "'/' at position 17",
		"https://u:/SECRET@x.example/":          "'/' at position 11",
		"https://u:p@ss@SECRET?b@x.example/":    "'?' at position 22",
		"https://x.example or me@y.example":     "a space at position 18",
		"https://u:SECRET\t@x.example":          "a tab at position 17",
		"https://x.example%2F.y.example/":       "'%' at position 18",
		"https://a%3Ab:SECRET@x.example/":       "colon",
	} {
		got, _, err := trustedRules().ParseEndpoint(raw)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%+q: %+v, %v; want %q", raw, got, err, want)
		}
	}
}

// The rules and the masking apply to the URL as it is read, not as it was written.
func TestRulesApplyToRepairedURL(t *testing.T) {
	for _, raw := range []string{"https://%31%30.0.0.1/", `https:\\a.%6Cocal\b`, " https://x.example:022/", "http:x.example"} {
		if got, err := rules().Parse(raw); err == nil {
			t.Errorf("%s: accepted as %+v", raw, got)
		}
	}
	got, authorization, err := trustedRules().ParseWithCredentials(`https:\\me@corp.test:pw@x.example\a`)
	if err != nil || got.URL != "https://***@x.example/a" || authorization != "Basic bWVAY29ycC50ZXN0OnB3" {
		t.Errorf("%+v, %q, %v", got, authorization, err)
	}
}

func TestOrdinaryURLIsParsedWithoutAllocating(t *testing.T) {
	r := rules()
	if n := testing.AllocsPerRun(100, func() { parseTarget("https://hooks.example.com/v1/a%20b?c=d", r) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

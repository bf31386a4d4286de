package sigformat

import (
	"maps"
	"strings"
	"testing"
	"time"
)

func sign(f Format, r *Request, secrets ...string) map[string]string {
	headers := map[string]string{}
	f.Sign(r, secrets, func(name, value string) { headers[name] = value })
	return headers
}

// The sums are those of test case 2 in RFC 2202 and RFC 4231, whose text the template assembles.
func TestHashesAndEncodings(t *testing.T) {
	for how, want := range map[string]string{
		"sha1 hex":       "effcdf6ae5eb2fa2d27416d5f184df9c259a7c79",
		"sha1 hex_upper": "EFFCDF6AE5EB2FA2D27416D5F184DF9C259A7C79",
		"sha1 base64":    "7/zfauXrL6LSdBbV8YTfnCWafHk=",
		"sha1 base64url": "7_zfauXrL6LSdBbV8YTfnCWafHk",
		"sha256 hex":     "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843",
		"sha384 hex":     "af45d2e376484031617f78d2b58a6b1b9c7ef464f5a01b47e42ec3736322445e8e2240ca5e69e2c78b3239ecfab21649",
	} {
		hash, encoding, _ := strings.Cut(how, " ")
		f := Format{Header: "S", SignedText: "{id} do {body} for {event_type}?", Hash: hash, Encoding: encoding, Layout: "{signature}"}
		if got := sign(f, &Request{ID: "what", Body: []byte("ya want"), EventType: "nothing"}, "Jefe")["S"]; got != want {
			t.Errorf("%s: %s, want %s", how, got, want)
		}
	}
}

func TestLayoutRepeatsOnlyThePartWithTheSignature(t *testing.T) {
	r := &Request{ID: "{url}", Method: "PUT", URL: "https://a.example/", Time: time.UnixMilli(1_700_000_000_123)}
	f := Format{Header: "S", SignedText: "{body}", Hash: "sha1", Encoding: "hex", Layout: "{signature}"}
	a, b := sign(f, r, "a")["S"], sign(f, r, "b")["S"]
	f.Layout, f.Headers = "t={timestamp_ms}; h=({signature}); {method}", map[string]string{"I": `{"id":{id}} {timestamp_iso}`, "E": "{event_type}"}
	for separator, want := range map[string]string{"": "(" + a + ")", "; ": "(" + a + "); h=(" + b + ")"} {
		f.Separator = separator
		if got := sign(f, r, "a", "b"); !maps.Equal(got, map[string]string{"S": "t=1700000000123; h=" + want + "; PUT", "I": `{"id":{url}} 2023-11-14T22:13:20Z`}) {
			t.Errorf("with the separator %q: %q", separator, got)
		}
	}
}

func TestCheckNamesTheField(t *testing.T) {
	for name, f := range Presets {
		if field, reason := f.Check(); field != "" {
			t.Errorf("%s: %s %s", name, field, reason)
		}
	}
	for want, change := range map[string]func(*Format){
		"header is missing":                 func(f *Format) { f.Header = "" },
		"header must not be":                func(f *Format) { f.Header = "Webhook-Signature" },
		"header is not a legal":             func(f *Format) { f.Header = "A: b" },
		"signed_text must have {body} once": func(f *Format) { f.SignedText = "{body}{body}" },
		"signed_text cannot have {time}":    func(f *Format) { f.SignedText = "{time}.{body}" },
		"hash must be one of":               func(f *Format) { f.Hash = "md5" },
		"encoding must be one of":           func(f *Format) { f.Encoding = "" },
		"layout is not a legal":             func(f *Format) { f.Layout = "{signature}\r\nA: b" },
		"layout has 311 bytes":              func(f *Format) { f.Layout = strings.Repeat("a", 300) + signature },
		"separator must be":                 func(f *Format) { f.Separator = "=" },
		"headers.A cannot have {body}":      func(f *Format) { f.Headers = map[string]string{"A": body} },
		"headers.stripe-signature is named": func(f *Format) { f.Headers = map[string]string{"stripe-signature": "a"} },
	} {
		f := Presets["stripe"]
		change(&f)
		if field, reason := f.Check(); !strings.HasPrefix(field+" "+reason, want) {
			t.Errorf("got %s %s, want %s", field, reason, want)
		}
	}
}

package fanout

import (
	"crypto/ed25519"
	"encoding/base64"
	"strings"
	"testing"
)

func zeros(n int) string { return base64.StdEncoding.EncodeToString(make([]byte, n)) }

func TestParseSecretChecksKindAndSize(t *testing.T) {
	hmac, private := NewSecret(false), NewSecret(true)
	for text, want := range map[string]string{
		hmac:                  hmac,
		private:               private,
		zeros(24):             "whsec_" + zeros(24),
		"whsec_" + zeros(75):  "whsec_" + zeros(75),
		"":                    "",
		"whsec_" + zeros(23):  "",
		"whsec_" + zeros(76):  "",
		"whsec_!" + zeros(24): "",
		"whsk_" + zeros(31):   "",
		"whsk_" + zeros(64):   "", // its signatures would never verify
		PublicSecret(private): "",
	} {
		if got, err := ParseSecret(text); got != want || (err != nil) != (want == "") {
			t.Errorf("ParseSecret(%q) = %q, %v, want %q", text, got, err, want)
		}
	}
}

func TestPublicSecretVerifiesSignatures(t *testing.T) {
	if hmac := NewSecret(false); PublicSecret(hmac) != hmac {
		t.Error("an HMAC secret differs from its public form")
	}
	text := NewSecret(true)
	private, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(text, "whsk_"))
	public, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(PublicSecret(text), "whpk_"))
	if !ed25519.Verify(public, nil, ed25519.Sign(private, nil)) {
		t.Error("the public key does not verify a signature")
	}
}

func FuzzParseSecret(f *testing.F) {
	f.Add(NewSecret(true))
	f.Add(zeros(24))
	f.Fuzz(func(t *testing.T, text string) {
		secret, err := ParseSecret(text)
		if again, _ := ParseSecret(secret); err == nil && (again != secret || PublicSecret(secret) == "") {
			t.Errorf("%q is parsed as %q, and that as %q", text, secret, again)
		}
	})
}

func TestParseSecretReadsOtherSpellings(t *testing.T) {
	const key, urlSafe = "Q+/xMjM0NTY3ODkwYWJjZGVmZ2hpamtsbW5vcHFyc3Q=", "Q-_xMjM0NTY3ODkwYWJjZGVmZ2hpamtsbW5vcHFyc3Q"
	for _, text := range []string{
		key, "\ufeffwhsec_" + key + " \r\n", `"whsec_` + key + `"`, "‘" + key + "’", "v1,whsec_" + key,
		"whsec_" + strings.TrimSuffix(key, "="), "whsec_" + urlSafe, "whsec_" + urlSafe + "=", urlSafe,
	} {
		if got, err := ParseSecret(text); err != nil || got != "whsec_"+key {
			t.Errorf("%+q: %s, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{
		"hp_live_" + strings.Repeat("aB", 16):        "another kind of key",
		"WHSEC_" + strings.Repeat("aB", 17):          "another kind of key",
		"123e4567-e89b-12d3-a456-426614174000":       "another kind of key",
		"whsec_whsec_" + strings.Repeat("aB", 17):    "two prefixes",
		"whsec_" + key[:len(key)-2]:                  "cut short",
		"whsec_" + strings.Replace(key, "+", "-", 1): "changed",
		"whsec_" + strings.Replace(key, "+", " ", 1): "a space at position 8",
	} {
		if got, err := ParseSecret(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %s, %v; want %q", text, got, err, want)
		}
	}
}

// The keys are the example of the Standard Webhooks specification.
func TestSeedOfAPrivateKeyIsAccepted(t *testing.T) {
	private, err := ParseSecret("whsk_4uKPjji/dhB8w6GW3YYDnIMYvXcdHrvH6lidTr4Z+EY=")
	if got, want := PublicSecret(private), "whpk_uWKK13PfwqyOgrqT0OrWKcS2uVD7e89+oUKnkoPjx7w="; got != want {
		t.Errorf("the public key is %q, want %q: %v", got, want, err)
	}
}

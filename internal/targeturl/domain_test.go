package targeturl

import (
	"strings"
	"testing"
)

func TestDomainName(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if got, err := ParseDomain(text); err != nil || got != want {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
	wantRefused := func(text, reason string) {
		t.Helper()
		got, err := ParseDomain(text)
		if err == nil {
			t.Errorf("%q: accepted as %q", text, got)
		} else if !strings.Contains(err.Error(), reason) {
			t.Errorf("%q: refused with %q, want %q in it", text, err, reason)
		}
	}
	f("example.com", "example.com")
	f("EXAMPLE.Com", "example.com")
	f("example.com.", "example.com")
	f("hooks.example.com", "hooks.example.com")
	f("a_b.example.com", "a_b.example.com")
	f("bücher.example", "xn--bcher-kva.example")
	f("BÜCHER.example", "xn--bcher-kva.example")
	f("XN--BCHER-KVA.example", "xn--bcher-kva.example")
	f("example.co.uk", "example.co.uk")
	f("me.github.io", "me.github.io")
	f("hooks.test", "hooks.test")

	wantRefused("", "empty")
	wantRefused(".", "empty")
	wantRefused("https://example.com", "scheme")
	wantRefused("https://example.com/", "scheme")
	wantRefused("example.com/", "path")
	wantRefused("example.com?x", "path")
	wantRefused("example.com:443", "port")
	wantRefused("user@example.com", "alone")
	wantRefused("*.example.com", "wildcards")
	wantRefused("*", "wildcards")
	wantRefused("example", "single label")
	wantRefused("localhost", "single label")
	wantRefused("com", "single label")
	wantRefused("com.", "single label")
	wantRefused("co.uk", "public suffix")
	wantRefused("CO.UK.", "public suffix")
	wantRefused("github.io", "public suffix")
	wantRefused("herokuapp.com", "public suffix")
	wantRefused("公司.cn", "public suffix")
	wantRefused("127.0.0.1", "IP address")
	wantRefused("127.0.0.1.", "IP address")
	wantRefused("::1", "IP address")
	wantRefused("[::1]", "IP address")
	wantRefused("１２７.0.0.1", "IP address")
	wantRefused("127.1", "number")
	wantRefused("0x7f.1", "number")
	wantRefused("example..com", "label")
	wantRefused(".example.com", "label")
	wantRefused("-a.example.com", "hyphen")
	wantRefused("exa mple.com", "characters")
	wantRefused("example\n.com", "characters")
	wantRefused("exa\x00mple.com", "characters")
	wantRefused("a\u200db.example", "internationalised")
	wantRefused("\xff.example", "internationalised")
	wantRefused(strings.Repeat("a", 64)+".com", "label")
	wantRefused(strings.Repeat("a.", 126)+"com", "longer")
	wantRefused(strings.Repeat("abcde.", 39)+"com", "challenge record")
	wantRefused(strings.Repeat("x", 1<<20), "longer")
}

// Canonicalization is idempotent.
func FuzzDomainName(f *testing.F) {
	for _, seed := range []string{"example.com", "BÜCHER.example.", "xn--bcher-kva.example", "127.0.0.1", "a_b.c", "co.uk"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		name, err := ParseDomain(text)
		if err != nil {
			return
		}
		again, err := ParseDomain(name)
		if err != nil || again != name {
			t.Fatalf("%q became %q, which became %q, %v", text, name, again, err)
		}
		if strings.ToLower(name) != name || strings.HasSuffix(name, ".") || !strings.Contains(name, ".") {
			t.Fatalf("%q became %q", text, name)
		}
	})
}

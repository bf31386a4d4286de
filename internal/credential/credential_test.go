package credential

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
	"testing"
	"time"
)

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
		t.Errorf("got %v, want %q and no secret", err, want)
	}
}

func TestOriginsAllowOnlyTheirSchemeHostAndPort(t *testing.T) {
	origins, err := ParseOrigins([]string{"HTTPS://API.example.com:443/", "https://*.hooks.example.com", "http://[::1]:8080"})
	if err != nil {
		t.Fatal(err)
	}
	for url, want := range map[string]bool{
		"https://api.example.com/a?b": true, "https://a.b.hooks.example.com/": true, "http://[::1]:8080/": true,
		"http://api.example.com/": false, "https://api.example.com:8443/": false, "https://a.api.example.com/": false,
		"https://hooks.example.com/": false, "https://evilhooks.example.com/": false, "https://a.hooks.example.com:444/": false,
		"https://a.hooks.example.com.evil.example/": false, "http://a.hooks.example.com/": false,
	} {
		if target, err := anyHost.Parse(url); err != nil || origins.Allow(target) != want {
			t.Errorf("%s: %v, want %t", url, err, want)
		}
	}
	for text, want := range map[string]string{
		"api.example.com": "invalid origin", "https://a.example/hooks": "write https://a.example", "https://*.co.uk": "all hosts below co.uk",
		"https://u:hush@a.example": "invalid origin",
	} {
		_, err := ParseOrigins([]string{text})
		wantError(t, err, want)
	}
	_, err = ParseOrigins(slices.Repeat([]string{"https://a.example"}, MaxOrigins+1))
	wantError(t, err, "1 to 32")
}

func TestNewOAuthNamesTheField(t *testing.T) {
	for want, change := range map[string]func(*OAuthInput){
		"token_url is required":         func(in *OAuthInput) { in.TokenURL = "" },
		"client_id is required":         func(in *OAuthInput) { in.ClientID = " " },
		"client_id has 1025 bytes":      func(in *OAuthInput) { in.ClientID = strings.Repeat("a", 1025) },
		"client_secret is required":     func(in *OAuthInput) { in.ClientSecret = "" },
		"client_secret has 16000 bytes": func(in *OAuthInput) { in.ClientSecret = strings.Repeat("hush", 4000) },
		"grant_type must be one of":     func(in *OAuthInput) { in.GrantType = "password" },
		"refresh_token is required":     func(in *OAuthInput) { in.GrantType = "refreshToken" },
		"refresh_token needs the grant": func(in *OAuthInput) { in.RefreshToken = "hush" },
		"extra_params cannot have":      func(in *OAuthInput) { in.ExtraParams = map[string]string{"client_secret": "hush"} },
		"extra_headers cannot have":     func(in *OAuthInput) { in.ExtraHeaders = map[string]string{"A": "hush\r\nB: c"} },
		"extra_headers has 5001 bytes":  func(in *OAuthInput) { in.ExtraHeaders = map[string]string{"A": strings.Repeat("a", 5000)} },
		"client_secret is not sent":     func(in *OAuthInput) { in.AuthMethod = "tlsClientAuth" },
		"token_url must use https": func(in *OAuthInput) {
			in.AuthMethod, in.ClientSecret, in.TokenURL = CertificateOnly, "", "http://a.example"
		},
		"secret_base64 is required": func(in *OAuthInput) { in.AuthMethod = SignedJWT },
		"secret_base64 has no PEM":  func(in *OAuthInput) { in.AuthMethod, in.JWTParams = SignedJWT, &JWTInput{SecretBase64: "hush"} },
	} {
		in := OAuthInput{TokenURL: "https://a.example/token", ClientID: "a", ClientSecret: "hush"}
		change(&in)
		_, err := NewOAuth(&in, nil, false, anyHost.Parse)
		wantError(t, err, want)
	}
}

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func newPair(t *testing.T, days int, usages ...x509.ExtKeyUsage) (cert, key string) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{NotAfter: now.AddDate(0, 0, days), ExtKeyUsage: usages}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	secret, _ := x509.MarshalPKCS8PrivateKey(private)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}))
}

func TestIdentityWorksAsItIsSaved(t *testing.T) {
	cert, key := newPair(t, 90)
	intermediate, _ := newPair(t, 60)
	whole := intermediate + key + cert
	for how, text := range map[string]string{
		"in any order": whole, "from Windows": "\ufeff" + strings.ReplaceAll(whole, "\n", "\r\n"), "from pkcs12": "Bag Attributes\n  localKeyID: 01\n" + whole,
	} {
		got, err := NewTLS(&TLSInput{Identity: text}, Origins{"https://a.example"}, false, now)
		if err != nil || len(got.Chain) != 2 || !got.Certificate().Leaf.NotAfter.Equal(now.AddDate(0, 0, 90)) || !got.ExpiresAt.Equal(now.AddDate(0, 0, 60)) {
			t.Errorf("%s: %v", how, err)
		}
	}
}

func TestNewTLSSaysWhatToDo(t *testing.T) {
	cert, key := newPair(t, 90)
	expired, expiredKey := newPair(t, -1)
	for want, in := range map[string]TLSInput{
		"is required unless ca": {}, "one private key": {Identity: cert}, "but no certificate": {Identity: key}, "belongs to none": {Identity: cert + expiredKey},
		"expired on 2029-12-31: renew": {Identity: expired + expiredKey}, "ca expired": {CA: expired}, "no private key": {CA: cert + key},
		"openssl pkcs12": {Identity: "hush"}, "cut short": {Identity: key + cert[:100]}, "the limit is 32768": {CA: strings.Repeat(cert, 200)},
		"with a password": {Identity: cert + strings.ReplaceAll(key, "PRIVATE", "ENCRYPTED PRIVATE")},
	} {
		_, err := NewTLS(&in, Origins{"https://a.example"}, false, now)
		wantError(t, err, want)
	}
	_, err := NewTLS(&TLSInput{CA: cert}, Origins{"http://a.example"}, false, now)
	wantError(t, err, "must use https")
}

func TestWarningsOfUsageAndExpiry(t *testing.T) {
	cert, key := newPair(t, 40, x509.ExtKeyUsageServerAuth)
	got, err := NewTLS(&TLSInput{Identity: cert + key}, nil, false, now)
	if err != nil {
		t.Fatal(err)
	}
	for days, want := range map[int]string{0: "the certificate lacks the usage", 11: "a certificate expires on 2030-02-10", 41: "a certificate expired"} {
		if warnings := got.Warnings(now.AddDate(0, 0, days)); !strings.HasPrefix(warnings[0], want) {
			t.Errorf("after %d days: %q", days, warnings)
		}
	}
}

func TestRotatedRefreshTokenIsInheritedOnlyByTheSameClient(t *testing.T) {
	client := func(url, id, token string) *OAuth {
		o, err := NewOAuth(&OAuthInput{TokenURL: url, ClientID: id, GrantType: RefreshToken, RefreshToken: token}, nil, false, anyHost.Parse)
		if err != nil {
			t.Fatal(err)
		}
		return o
	}
	const url = "https://a.example/token"
	old := client(url, "a", "first")
	old.RefreshToken = "current"
	for o, want := range map[*OAuth]string{
		client(url, "a", "first"): "current", client(url, "a", "new"): "new", client(url, "b", "first"): "first", client(url+"2", "a", "first"): "first",
	} {
		if o.Inherit(old); o.RefreshToken != want {
			t.Errorf("%s at %s has %q, want %q", o.ClientID, o.TokenURL.URL, o.RefreshToken, want)
		}
	}
}

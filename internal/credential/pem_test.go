package credential

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"
)

// made returns the joined files that testdata/make.sh has made with openssl.
func made(t *testing.T, names ...string) (text string) {
	for _, name := range names {
		content, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		text += string(content)
	}
	return text
}

func inBase64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// savedForms returns a PEM text as editors save it.
func savedForms(text string) map[string]string {
	return map[string]string{
		"as written": text, "from Windows": "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"), "CR": strings.ReplaceAll(text, "\n", "\r"),
		"no last line end": strings.TrimSpace(text), "blanks at line ends": strings.ReplaceAll(text, "\n", " \n"),
	}
}

func subjects(ders []string) (text string) {
	for _, s := range Summarize(ders) {
		text += strings.TrimPrefix(s.Subject, "CN=") + " "
	}
	return text
}

func TestEveryFormOfPEMGivesTheWholeChain(t *testing.T) {
	const chain = "client middle root "
	for what, text := range map[string]string{
		"plain": made(t, "client.key", "chain.crt"), "the key twice": made(t, "client.key", "chain.crt", "client.key"),
		"the key in two formats": made(t, "client.key", "client-pkcs8.key", "chain.crt"), "a certificate twice": made(t, "client.key", "client.crt", "chain.crt"),
		"a p7b beside the certificate": made(t, "client.key", "client.crt", "chain.p7b"), "a p7b": made(t, "chain.p7b", "client.key", "client.csr"),
		"a p7b as Windows labels it": strings.ReplaceAll(made(t, "client.key", "chain.p7b"), "PKCS7", "CERTIFICATE"),
		"a trusted certificate":      made(t, "client.key", "trusted.crt", "chain.p7b"),
	} {
		for form, text := range savedForms(text) {
			got, err := NewTLS(&TLSInput{Identity: text}, nil, false, now)
			if err != nil || subjects(got.Chain) != chain {
				t.Errorf("%s, %s: %v", what, form, err)
			}
		}
	}
	cas := savedForms(made(t, "chain.p7b"))
	cas["DER"] = made(t, "chain-der.p7b")
	for form, text := range cas {
		if got, err := NewTLS(&TLSInput{CA: text}, nil, false, now); err != nil || subjects(got.CAs) != chain {
			t.Errorf("%s: %v", form, err)
		}
	}
}

func TestPEMThatCannotBeUsedIsNamed(t *testing.T) {
	identity := made(t, "client.key", "client.crt")
	block := func(kind string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte("hush")}))
	}
	for want, text := range map[string]string{
		"with a password": made(t, "locked.key", "client.crt"), "has 2 different ones": identity + made(t, "rsa.key"),
		"only a block of the type CERTIFICATE REQUEST": made(t, "client.csr"), "openssl pkcs7 -print_certs": identity + block("PKCS7"),
		"ssh-keygen": made(t, "client.crt") + block("OPENSSH PRIVATE KEY"), `the type "X509 CRL"`: identity + block("X509 CRL"),
		"cut short": identity + made(t, "chain.crt")[:200], "restore the PEM text's line ends": identity + strings.ReplaceAll(made(t, "chain.crt"), "\n", " "),
		"decode a text that is in base64": inBase64(identity),
	} {
		for _, text := range savedForms(text) {
			_, err := NewTLS(&TLSInput{Identity: text}, nil, false, now)
			wantError(t, err, want)
		}
	}
}

func newSigning(in JWTInput) (*OAuth, error) {
	return NewOAuth(&OAuthInput{TokenURL: "https://a.example/token", ClientID: "a", AuthMethod: SignedJWT, JWTParams: &in}, nil, false, anyHost.Parse)
}

func TestAssertionsTakeThumbprintsInEveryForm(t *testing.T) {
	key, printed := made(t, "client.key"), made(t, "client.sha1")
	digits := func(name string) string {
		_, text, _ := strings.Cut(strings.TrimSpace(made(t, name)), "=")
		return strings.ReplaceAll(text, ":", "")
	}
	short, long := digits("client.sha1"), digits("client.sha256")
	f := func(in JWTInput, want string) *OAuth {
		t.Helper()
		o, err := newSigning(in)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%s %X %X", o.JWT.Algorithm, o.JWT.X5T, o.JWT.X5TS256); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		return o
	}
	for _, text := range savedForms(key + made(t, "chain.p7b") + key) {
		f(JWTInput{SecretBase64: text}, "ES256 "+short+" "+long)
		f(JWTInput{SecretBase64: inBase64(text)}, "ES256 "+short+" "+long)
	}
	o := f(JWTInput{SecretBase64: key, Certificate: made(t, "chain.crt")}, "ES256 "+short+" "+long)
	f(JWTInput{SecretBase64: key, Certificate: made(t, "chain.crt"), X5TS256: long}, "ES256  "+long)
	f(JWTInput{SecretBase64: inBase64(o.JWTKey) + "\n"}, "ES256  ")
	for _, text := range []string{short, printed, "\u200e" + strings.ToLower(short[:2]+" "+short[2:]), inBase64(o.JWT.X5T), base64.RawURLEncoding.EncodeToString([]byte(o.JWT.X5T))} {
		f(JWTInput{SecretBase64: key, X5T: text}, "ES256 "+short+" ")
	}
	f(JWTInput{SecretBase64: made(t, "rsa.key"), SigningAlgorithm: "PS256"}, "PS256  ")
	f(JWTInput{SecretBase64: made(t, "rsa.key", "rsa.key"), SigningAlgorithm: "RS256"}, "  ") // as release 0.3.0 stores it

	_, edKey := newPair(t, 1)
	for want, in := range map[string]JWTInput{
		"must be ES256 for a P-256 key": {SecretBase64: key, SigningAlgorithm: "RS256"}, "must be RS256 or PS256": {SecretBase64: made(t, "rsa.key"), SigningAlgorithm: "HS256"},
		"on the curve P-256": {SecretBase64: edKey}, "JSON Web Key": {SecretBase64: `{"kty":"RSA","d":"hush"}`}, "only certificates": {SecretBase64: made(t, "client.crt")},
		"belongs to none": {SecretBase64: made(t, "rsa.key", "client.crt")}, "certificate must have the certificate": {SecretBase64: key, Certificate: key},
		"x5t_s256 takes SHA-256": {SecretBase64: key, X5T: long}, "which is " + short: {SecretBase64: key + made(t, "client.crt"), X5T: long[:40]},
		"audience has 1025 bytes": {SecretBase64: key, Audience: strings.Repeat("a", 1025)},
	} {
		_, err := newSigning(in)
		wantError(t, err, want)
	}
}

package main

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/internal/sigformat"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// savedForms returns a text as editors and shells save it.
func savedForms(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{"plain": text, "no last line break": strings.TrimSpace(text), "CRLF": crlf, "BOM": "\ufeff" + crlf, "UTF-16": cmdtest.UTF16(crlf)}
}

// startGuardedReceiver returns the URL of a receiver that wants a token, which it grants at /token
// for the secret hunter2.
func startGuardedReceiver(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, secret, _ := r.BasicAuth(); {
		case r.URL.Path == "/token" && secret == "hunter2" && r.FormValue("audience") == "erp" && r.FormValue("scope") == "a b" && r.Header.Get("X-Tenant") == "7":
			w.Header().Set("Content-Type", "application/json")
			io.WriteString(w, `{"access_token":"granted","token_type":"Bearer"}`)
		case r.Header.Get("Authorization") != "Bearer granted":
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func oauthFlags(url string) string {
	return " --token-url " + url + `/token --client-id shop --scope a --scope b --params {"audience":"erp"} -H X-Tenant:7`
}

func TestSendGetsATokenWithASecretAsItWasSaved(t *testing.T) {
	s, url := openShop(t), startGuardedReceiver(t)
	set, send := "credentials set erp --origin "+url+oauthFlags(url), "send "+url+"/hook --credential erp --wait --max-attempts 1"
	for _, text := range savedForms("hunter2\n") {
		s.run(set+" --client-secret @"+cmdtest.TempFile(t, text), exit.OK, "client_secret_basic", "audience=erp", "X-Tenant: ***")
		s.run(send, exit.OK, "credential erp")
	}
	s.run("schedules create @yearly "+url+" --id report --paused --credential erp", exit.OK, "credential  erp")
	s.run("schedules run report --wait", exit.OK)
	s.run("credentials list", exit.OK, "erp", "oauth", url)

	t.Setenv("HAREPOST_CREDENTIALS_SET_CLIENT_SECRET", "wrong")
	s.run(set, exit.OK)
	s.run(send, exit.Undelivered, "oauth_failure", "got no token", "harepost credentials get erp")
	s.run("send "+s.targetURL+" --credential erp", exit.Refused, "may not reach")
	s.run("credentials delete erp", exit.Usage, "--yes")
	s.run("credentials delete erp --yes", exit.OK, "erp is deleted")
	s.run(send, exit.Refused, "no stored credential")
}

func TestCertificatesAreReadAsTheyWereSaved(t *testing.T) {
	s, authority := openShop(t), cmdtest.NewAuthority(t)
	cert, key, _ := authority.Pair()
	leaf, _ := pem.Decode(cert)
	fingerprints := []string{fmt.Sprintf("%x", sha256.Sum256(leaf.Bytes)), fmt.Sprintf("%x", sha256.Sum256(authority.Cert.Raw))}
	file := func(text string) string { return cmdtest.TempFile(t, text) }
	origin := "https://" + cmdtest.RefusingAddr().String()
	set := "credentials set bank --origin " + origin
	for form, text := range savedForms(string(cert)) {
		s.run(set+" --cert "+file(text)+" --key "+file(savedForms(string(key))[form])+" --ca "+file(savedForms(string(authority.PEM))[form]), exit.OK, fingerprints...)
	}
	for _, text := range cmdtest.PEMForms(string(key) + string(cert)) {
		s.run(set+" --cert "+file(text), exit.OK, fingerprints[0])
	}
	t.Setenv("HAREPOST_CREDENTIALS_SET_KEY", strings.ReplaceAll(string(key), "\n", `\n`))
	s.run(set+" --cert "+file(string(cert)), exit.Usage, "--key has a BEGIN or END marker in line 1", "line ends")
	t.Setenv("HAREPOST_CREDENTIALS_SET_KEY", base64.StdEncoding.EncodeToString(key))
	s.run(set+" --cert "+file(string(cert)), exit.Usage, "not encoded in base64")
	t.Setenv("HAREPOST_CREDENTIALS_SET_KEY", string(key))
	s.run(set+" --cert "+file(string(leaf.Bytes))+" --ca "+file(string(authority.Cert.Raw)), exit.OK, fingerprints...)

	both := file(string(cert) + string(key))
	s.run("endpoints mtls set acme erp --cert "+both, exit.Refused, "https://")
	s.run("endpoints create acme "+origin+" --uid tls", exit.OK)
	s.run("endpoints mtls set acme tls --cert "+both+" --key "+both, exit.OK, fingerprints[0], "warning: a certificate expires", "origins       "+origin)
	s.run("endpoints mtls set acme tls --ca "+file(string(authority.PEM)), exit.OK, fingerprints...) // each keeps the other
	s.run("endpoints mtls set acme tls --cert "+both, exit.OK, fingerprints...)
	s.run("endpoints mtls set acme tls --ca "+both, exit.Refused, "no private key", "--ca")
	s.run("endpoints get acme tls", exit.OK, "features      mtls")
	s.run("credentials expiring", exit.OK, "bank", "acme", "tls")
	s.run("credentials expiring --all-accounts", exit.OK, "bank", s.account)
	s.run("credentials expiring --days 0 --json", exit.OK, `"total": 0`)
	s.run("status --kind certificate_expiring", exit.OK, "credential bank has a certificate that expires", "harepost endpoints mtls show acme ep_")
	s.run("endpoints mtls remove acme tls --yes", exit.OK, "mtls  none")
}

func TestEndpointGetsATokenOrAdvice(t *testing.T) {
	s, url := openShop(t), startGuardedReceiver(t)
	endpoint := s.id("endpoints create acme " + url + "/hook --uid crm")
	set := "endpoints oauth set " + endpoint + oauthFlags(url)
	s.run(set+" --client-secret @"+cmdtest.TempFile(t, "hunter2"), exit.OK, "oauth  enabled", "origins       "+url, "client_credentials")
	attempts := func() string { return s.run("endpoints attempts acme crm --details", exit.OK) }
	s.run("endpoints test acme crm", exit.OK)
	cmdtest.Eventually(t, "success", attempts)

	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must.NoError(t, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	s.run(set+" --jwt-key "+cmdtest.TempFile(t, cmdtest.UTF16(string(text)))+" --refresh-token @"+cmdtest.TempFile(t, "r"), exit.OK, "client_secret_jwt", "refresh_token")
	message, advice := s.id("endpoints test acme crm"), "harepost endpoints oauth show "+endpoint
	cmdtest.Eventually(t, advice, attempts)
	s.run("messages get acme "+message, exit.OK, "oauth_failure", advice)
	s.run("deliveries get "+message, exit.OK, advice)
	s.run("endpoints oauth remove acme crm --yes", exit.OK, "oauth  none")
}

func TestCredentialMistakesAreExplainedWithoutTheSecret(t *testing.T) {
	openShop(t)
	authority := cmdtest.NewAuthority(t)
	cert, _, _ := authority.Pair()
	_, otherKey, _ := cmdtest.NewAuthority(t).Pair()
	file := func(text string) string { return cmdtest.TempFile(t, text) }
	secret, keyLine := "@"+file("hunter2"), strings.Split(string(otherKey), "\n")[1]
	f := func(want int, text, flags string, more ...string) {
		t.Helper()
		status, stdout, stderr := runHere(t, append(strings.Fields("credentials set erp --origin https://127.0.0.1:9 "+flags), more...)...)
		if status != want || !strings.Contains(stderr, text) || strings.Contains(stdout+stderr, "hunter2") || strings.Contains(stderr, keyLine) {
			t.Errorf("%s: status %d, want %d and %q in\n%s%s", flags, status, want, text, stdout, stderr)
		}
	}
	client := "--token-url " + cmdtest.RefusingURL() + " --client-id shop "
	f(exit.Usage, "nothing to store", "")
	f(exit.Usage, "needs --token-url and --client-id", "--client-secret "+secret)
	f(exit.Usage, "needs --client-secret, --refresh-token or --jwt-key", client)
	f(exit.Usage, "set HAREPOST_CREDENTIALS_SET_CLIENT_SECRET", client+"--client-secret hunter2")
	f(exit.Usage, "--client-secret: cannot read the file", client+"--client-secret @hunter2")
	f(exit.Usage, "several lines", client+"--client-secret @"+file("shop\nhunter2\n"))
	f(exit.Usage, "--client-secret is empty", client+"--client-secret @"+file(" \n"))
	f(exit.Usage, "the standard input is empty", client+"--client-secret -")
	f(exit.Usage, "require --jwt-key", client+"--jwt-key-id 1 --client-secret "+secret)
	f(exit.Usage, "cannot be combined", client+"--jwt-key k --client-secret "+secret)
	f(exit.Usage, "is not NAME:VALUE", client+"-H hunter2 --client-secret "+secret)
	f(exit.Usage, `the value of "b" must be a string`, client+`--params {"a":"hunter2","b":1} --client-secret `+secret)
	f(exit.Refused, "(see --params)", client+`--params {"client_secret":"hunter2"} --client-secret `+secret)
	f(exit.Refused, "(see --origin)", client+"--origin https://127.0.0.1:9/hook --client-secret "+secret)
	f(exit.Usage, "--key requires --cert", "--key k")
	f(exit.Usage, "needs its private key", "--cert "+file(string(cert)))
	f(exit.Usage, "openssl pkcs12", "--cert "+file("\x30\x82\x09hunter2"))
	f(exit.Usage, "--key: cannot read the file", "--cert "+file(string(cert))+" --key "+keyLine)
	f(exit.Usage, "must not stand on the command line", "--cert "+file(string(cert))+" --key", string(otherKey))
	f(exit.Refused, "belongs to none of its certificates (see --cert and --key)", "--cert "+file(string(cert))+" --key "+file(string(otherKey)))
}

func TestSignatureFormatSignsWithTheGivenSecrets(t *testing.T) {
	s, signatures := openShop(t), make(chan string, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { signatures <- r.Header.Get("X-Sig") }))
	t.Cleanup(receiver.Close)
	wantSigned := func(secret, body string) {
		t.Helper()
		mac := hmac.New(sha256.New, []byte(secret))
		io.WriteString(mac, body)
		select {
		case got := <-signatures:
			if want := fmt.Sprintf("sha256=%x", mac.Sum(nil)); got != want {
				t.Errorf("with the secret %q: got %s, want %s", secret, got, want)
			}
		case <-cmdtest.Context(t).Done():
			t.Fatal("no request arrived")
		}
	}
	s.run("signature-format get", exit.NotFound, "no signature format")
	s.run("signature-format set", exit.Usage, "nothing to change")
	s.run("signature-format set --hash sha1", exit.Usage, "give --preset or --signature-header")
	s.run("endpoints create acme "+receiver.URL+" --uid crm", exit.OK)
	s.run("endpoints signature-secret set acme crm --secret @"+cmdtest.TempFile(t, cmdtest.UTF16("größe 1\r\n")), exit.OK, "signs nothing until")
	for name, preset := range sigformat.Presets {
		s.run("signature-format set --preset "+name, exit.OK, preset.Header)
	}
	s.run("signature-format set --preset github --signature-header X-Sig", exit.OK, "X-Sig:  sha256={signature}", "X-GitHub-Event", "the account's signing secret")
	s.run("signature-format set --layout {nope}", exit.Refused, "layout", "{nope}")
	out := s.run("signature-format set --no-headers --secret @"+cmdtest.TempFile(t, " old \n"), exit.OK, "sha256={signature}", "the format's own", "white space")
	if strings.Contains(out, "X-GitHub-Event") {
		t.Errorf("--no-headers kept a header:\n%s", out)
	}
	s.run("send "+receiver.URL+" --sign --data text", exit.OK)
	wantSigned(" old ", "text")
	s.run("endpoints test acme crm", exit.OK)
	wantSigned("größe 1", `{"success":true}`)

	s.run("endpoints signature-secret remove acme crm --yes", exit.OK, "signature-secret  none", "X-Sig")
	s.run("signature-format set --remove-secret", exit.OK, "the account's signing secret")
	s.run("signature-format delete --yes", exit.OK)
	s.run("signature-format get", exit.NotFound)
}

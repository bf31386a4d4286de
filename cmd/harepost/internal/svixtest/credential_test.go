package svixtest

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// A tokenServer issues numbered tokens without a lifetime.
type tokenServer struct {
	url, secret string
	issued      atomic.Int64
}

func newTokenServer(t *testing.T) *tokenServer {
	s := &tokenServer{secret: rand.Text()}
	s.url = svixuser.Listen(t, func(w http.ResponseWriter, r *http.Request) {
		if given := r.PostFormValue("client_secret"); given != s.secret {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"error":"invalid_client","error_description":"%s is wrong, as is %s"}`, given, r.PostFormValue("api_key"))
			return
		}
		fmt.Fprintf(w, `{"access_token":"the-access-token-%d"}`, s.issued.Add(1))
	})
	return s
}

func (s *tokenServer) members() string {
	return fmt.Sprintf(`"tokenUrl":%q,"clientId":"shop","authMethod":"clientSecretPost","clientSecret":%q`, s.url, s.secret)
}

func TestRefusedTokenIsReplacedOnceForEachAttempt(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"))
	app, ep, r := svixuser.Subscribe(org, 200, 401, 200, 401)
	tokens := newTokenServer(t)
	ep.Put("/oauth", `{%s}`, tokens.members()).Is(204)
	app.Deliver("a")
	large := sendPayload(app, fmt.Sprintf(`{"text":%q}`, strings.Repeat("a", 1_000_000)))
	large.AwaitAttempts(1).Only().Has(`{"status":0}`)
	must.Equal(t, "bytes of the second request", len(r.Await(3).SignedBy(ep.Secret()).Body), len(r.Await(2).Body))
	app.Send("a").AwaitAttempts(1).Only().Has(`{"responseStatusCode":401}`)
	var got []string
	for _, a := range r.Arrivals() {
		got = append(got, strings.TrimPrefix(a.Header.Get("Authorization"), "Bearer the-access-token-"))
	}
	must.Equal(t, "tokens", got, []string{"1", "1", "2", "2", "3"})
}

func TestForbiddenRenewsTheTokenOnlyIfItIsBlamed(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"))
	app, tokens := org.NewApp(), newTokenServer(t)
	var requests atomic.Int64
	ep := app.NewEndpoint(svixuser.Listen(t, func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1:
			w.Header().Set("WWW-Authenticate", `Bearer realm="api", error="invalid_token"`)
			w.WriteHeader(http.StatusForbidden)
		case 3:
			w.Header().Set("WWW-Authenticate", `Bearer error="insufficient_scope"`)
			w.WriteHeader(http.StatusForbidden)
			io.WriteString(w, "not for "+r.Header.Get("Authorization"))
		}
	}))
	ep.Put("/oauth", `{%s}`, tokens.members()).Is(204)
	app.Send("a").AwaitAttempts(1).Only().Has(`{"status":0}`)
	app.Send("a").AwaitAttempts(1).Only().Has(`{"responseStatusCode":403,"response":"not for Bearer ******************"}`)
	must.Equal(t, "tokens and requests", []int64{tokens.issued.Load(), requests.Load()}, []int64{2, 3})
}

func TestClientWithOnlyACertificateNeedsThatCertificate(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	org := s.newAccount()
	ca, app := cmdtest.NewAuthority(t), org.NewApp()
	url, tokenURL := listenTLS(t, ca.Demanding(tls.RequireAndVerifyClientCert)), listenTLS(t, ca.Demanding(tls.RequireAndVerifyClientCert))
	ep, identity := app.NewEndpoint(url), ca.Identity("a", time.Now().Add(time.Hour))
	client := fmt.Sprintf(`{"tokenUrl":%q,"clientId":"shop","authMethod":"tlsClientAuth"}`, tokenURL)
	ep.Put("/oauth", "%s", client).Invalid("body", "authMethod").Mentions("needs a client certificate")
	ep.Put("/mtls", `{"identity":%q,"ca":%q}`, identity, ca.PEM).Is(204)
	ep.Put("/oauth", "%s", client).Invalid("body", "authMethod").Mentions("may not reach " + tokenURL)
	org.Root().Put("/v1/credentials/erp", `{"origins":[%q],"oauth":%s}`, url, client).Is(400).Mentions("oauth.auth_method")
	ep.Put("/mtls", `{"identity":%q,"origins":[%q,%q]}`, identity, url, tokenURL).Is(204)
	ep.Put("/oauth", "%s", client).Is(204)
	ep.Read("/oauth").Has(`{"enabled":true}`).Field("config").Has(`{"authMethod":"tlsClientAuth"}`)
	app.Send("a").AwaitAttempts(1).Only().Mentions("responded without an access_token") // after the handshake
	ep.Delete("/mtls").Is(204)
	app.Send("a").AwaitAttempts(1).Only().Has(`{"cause":"credential_error"}`).Mentions("needs a client certificate")
}

func TestCustomersTokenURLIsGuarded(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"))
	app, ep, r := svixuser.Subscribe(org, 200)
	tokens := newTokenServer(t)
	ep.As(app.CustomerToken()).Put("/oauth", `{%s}`, tokens.members()).Is(204)
	app.Send("a").AwaitAttempts(1).Only().Has(`{"status":2}`).Mentions("address_blocked")
	must.Equal(t, "tokens", tokens.issued.Load(), 0)
	r.Got()
}

func TestEndpointCannotTakeItsCredentialElsewhere(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	ep, tokens := app.NewEndpoint("https://a.example.test/hooks"), newTokenServer(t)
	ep.Put("/oauth", `{%s,"origins":["https://b.example.test"]}`, tokens.members()).Invalid("body", "origins")
	ep.Put("/oauth", `{%s,"origins":["https://*.example.test"]}`, tokens.members()).Is(204)
	ep.Patch("", `{"url":"https://elsewhere.test/"}`).Invalid("body", "url").Mentions("may not reach")
	ep.Patch("", `{"url":"http://a.example.test/"}`).Invalid("body", "url")
	ep.As(app.CustomerToken()).Patch("", `{"url":"https://a.example.test/echo"}`).Invalid("body", "url")
	ep.Patch("", `{"url":"https://b.example.test/"}`).Is(200)
}

// listenTLS starts a receiver that responds with its client's name, and whether the session was resumed.
// It closes each connection.
func listenTLS(t *testing.T, config *tls.Config) (url string) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := "anonymous"
		if certs := r.TLS.PeerCertificates; len(certs) > 0 {
			name = certs[0].Subject.CommonName
		}
		w.Header().Set("Connection", "close")
		fmt.Fprint(w, name, " ", r.TLS.DidResume)
	}))
	server.TLS, server.Config.ErrorLog = config, log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL
}

// No connection, TLS session or verified chain serves two credentials.
func TestSessionsAndChainsAreKeptApartByIdentity(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"), "--portal-egress-allow=127.0.0.0/8")
	ca, app := cmdtest.NewAuthority(t), org.NewApp()
	url := listenTLS(t, ca.Demanding(tls.VerifyClientCertIfGiven))
	endpoints := map[string]svixuser.Resource{}
	for _, name := range []string{"a", "b", "anonymous", "distrustful", "plain"} {
		endpoints[name] = app.NewEndpoint(url, `"channels":["`+name+`"]`)
	}
	deliver := func(name string) svixuser.Response {
		return app.Send("a", `"channels":["`+name+`"]`).AwaitAttempts(1).Only()
	}
	identify := func(name, as string) {
		endpoints[name].Put("/mtls", `{"identity":%q,"ca":%q}`, ca.Identity(as, time.Now().Add(time.Hour)), ca.PEM).Is(204)
	}
	identify("a", "a")
	identify("b", "b")
	endpoints["anonymous"].Put("/mtls", `{"ca":%q}`, ca.PEM).Is(204)
	endpoints["distrustful"].Put("/mtls", `{"ca":%q}`, cmdtest.NewAuthority(t).PEM).Is(204)
	for _, resumed := range []string{"false", "true"} {
		for _, name := range []string{"a", "b", "anonymous"} {
			deliver(name).Has(`{"response":"%s %s"}`, name, resumed)
		}
		deliver("distrustful").Has(`{"cause":"tls_failure"}`)
		deliver("plain").Has(`{"cause":"tls_failure"}`)
	}
	identify("a", "renewed")
	deliver("a").Has(`{"response":"renewed false"}`)
	setScript(endpoints["a"].As(app.CustomerToken()), `w.url += "other"`)
	deliver("a").Has(`{"response":"anonymous false"}`)
}

func TestCertificateAndAuthorityAreSetApartAsInSvix(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"))
	ca, app := cmdtest.NewAuthority(t), org.NewApp()
	ep := app.NewEndpoint(listenTLS(t, ca.Demanding(tls.RequireAndVerifyClientCert)))
	deliver := func() svixuser.Response { return app.Send("a").AwaitAttempts(1).Only() }
	for _, path := range []string{"/oauth", "/oauth-config", "/mtls", "/mtls-config"} {
		ep.Read(path).Has(`{"enabled":false,"config":null}`)
	}
	ep.Put("/ca", `{"cert":%q}`, ca.PEM).Is(204)
	deliver().Mentions("requires a client certificate")
	ep.Put("/mtls", `{"identity":%q}`, ca.Identity("a", time.Now().Add(time.Hour))).Is(204)
	ep.Put("/ca", `{"cert":"wrong"}`).Invalid("body", "cert")
	ep.Read("/ca").Has(`{"cert":%q}`, ca.PEM)
	deliver().Has(`{"response":"a false"}`)
	ep.Put("/ca", `{"cert":null}`).Is(204)
	deliver().Mentions("not a trusted authority")
	ep.Put("/ca", `{"cert":%q}`, ca.PEM).Is(204)
	deliver().Has(`{"response":"a false"}`)
}

func TestExpiringCertificateIsListedUntilItIsRemoved(t *testing.T) {
	s, _ := serve(t)
	org, ca := s.newAccount(), cmdtest.NewAuthority(t)
	var endpoints []svixuser.Resource
	for _, left := range []time.Duration{day, 2 * day, 3 * day, 40 * day} {
		endpoints = append(endpoints, org.NewApp().NewEndpoint(svixuser.UnusedURL))
		endpoints[len(endpoints)-1].Put("/mtls", `{"identity":%q}`, ca.Identity("a", time.Now().Add(left))).Is(204)
	}
	endpoints[0].Read("/mtls").Mentions("replace it before then")
	endpoints[3].Read("/mtls-config").Field("config").Has(`{"warnings":[]}`)
	org.Root().Read("/v1/certificates?limit=1").Has(`{"total":3}`).Mentions(endpoints[0].ID)
	s.newAccount().Root().Read("/v1/certificates").Has(`{"total":0}`)

	endpoints[0].Delete("/mtls").Is(204)
	endpoints[1].Delete("").Is(204)
	org.Root().Delete(strings.Split(endpoints[2].Path, "/endpoint")[0]).Is(204)
	svixuser.WaitFor(t, "an empty list", func() bool { return org.Admin().Read("/v1/certificates").Object["total"] == 0.0 })
	s.advance(11 * day)
	org.Admin().Read("/v1/certificates").Has(`{"total":1}`).Mentions(endpoints[3].ID)
	s.stopAndCheck()
}

// Without a key, the same search must find each stored secret.
func TestSecretsOfReceiversAreEncryptedAndInNoLogOrResponse(t *testing.T) {
	t.Parallel()
	t.Run("encrypted", func(t *testing.T) { checkSecretsOfReceivers(t, true, svixuser.EncryptionFlag(t)) })
	t.Run("clear", func(t *testing.T) { checkSecretsOfReceivers(t, false) })
}

func checkSecretsOfReceivers(t *testing.T, encrypted bool, flags ...string) {
	s, _ := serve(t, append(flags, svixuser.Retries("none"), "--log-level=debug")...)
	org, ca, tokens := s.newAccount(), cmdtest.NewAuthority(t), newTokenServer(t)
	app, url, identity := org.NewApp(), listenTLS(t, ca.Demanding(tls.RequireAndVerifyClientCert)), ca.Identity("a", time.Now().Add(time.Hour))
	key, _ := pem.Decode([]byte(identity))
	stored := map[string]string{"private key": string(key.Bytes[36:68]), "client secret": tokens.secret} // the scalar in PKCS #8
	secret := func(what string) string { stored[what] = rand.Text(); return stored[what] }

	ep, wrong := app.NewEndpoint(url), app.NewEndpoint(url)
	ep.Put("/mtls", `{"identity":%q,"ca":%q}`, identity, ca.PEM).Is(204)
	ep.Put("/oauth", `{%s}`, tokens.members()).Is(204)
	ep.Put("/signature-secret", `{"secret":%q}`, secret("endpoint's secret")).Is(204)
	ep.Patch("/transformation", `{"variables":{"key":%q}}`, secret("variable")).Is(204)
	setScript(ep, `w.payload = %q.toUpperCase() // %s`, strings.ToLower(secret("transformed body")), secret("code"))
	wrong.Put("/oauth", `{"tokenUrl":%q,"clientId":"a","authMethod":"clientSecretPost","clientSecret":%q,"extraParams":{"api_key":%q}}`,
		tokens.url, secret("wrong secret"), secret("parameter")).Is(204)
	org.Root().Put("/v1/signature-format", `{"preset":"github","secret":%q}`, secret("account's secret")).Is(200)
	org.Root().Put("/v1/credentials/erp", `{"origins":[%q],"oauth":{%s},"mtls":{"identity":%q}}`, url, tokens.members(), identity).Is(201)
	app.Deliver("a")
	ep.AwaitAttempts(1).Only().Has(`{"status":0}`)
	shown := wrong.AwaitAttempts(1).Mentions("invalid_client: *** is wrong, as is ***").Body
	for _, path := range []string{ep.Path, ep.Path + "/oauth", ep.Path + "/mtls", ep.Path + "/signature-secret", "/v1/credentials", "/v1/signature-format", "/v1/audit"} {
		shown += org.Root().Read(path).Body
	}
	for what, text := range stored {
		middle := text[3 : len(text)-3] // compression can take a random first or last byte into a neighbouring match
		must.Equal(t, "the "+what+" is in the write-ahead log", svixuser.OnDisk(t, filepath.Join(s.dir, "wal"), middle), !encrypted)
	}
	s.stopAndCheck()
	stored["token"], stored["key as PEM"] = "access-token-1", strings.Split(identity, "\n")[1]
	for what, text := range stored {
		must.Equal(t, "the "+what+" is in a log or a response", strings.Contains(s.logs.String()+shown, text), false)
	}
}

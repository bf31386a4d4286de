package svixtest

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

const allowCustomers = "--portal-egress-allow=127.0.0.0/8"

// listenEcho starts a receiver that responds with the path and the credentials of each request. At
// /token it issues the name of its client's certificate as a token.
func listenEcho(t *testing.T, ca *cmdtest.Authority) (url string) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := "anonymous"
		if certs := r.TLS.PeerCertificates; len(certs) > 0 {
			name = certs[0].Subject.CommonName
		}
		if r.URL.Path == "/token" {
			fmt.Fprintf(w, `{"access_token":%q}`, name)
			return
		}
		fmt.Fprint(w, strings.Join(strings.Fields(fmt.Sprintln(r.URL.Path, name, r.Header.Get("X-Room"), r.Header.Get("X-Key"), r.Header.Get("Authorization"))), " "))
	}))
	server.TLS, server.Config.ErrorLog = ca.Demanding(tls.VerifyClientCertIfGiven), log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL
}

func setCertificate(ep svixuser.Resource, ca *cmdtest.Authority, origins ...string) {
	ep.T.Helper()
	members := ""
	if len(origins) > 0 {
		members = `,"origins":["` + strings.Join(origins, `","`) + `"]`
	}
	ep.Put("/mtls", `{"identity":%q,"ca":%q%s}`, ca.Identity("cert", time.Now().Add(90*day)), ca.PEM, members).Is(204)
}

func setClient(ep svixuser.Resource, url string) {
	ep.T.Helper()
	ep.Put("/oauth", `{"tokenUrl":%q,"clientId":"a","clientSecret":"b"}`, url+"/token").Is(204)
}

// wantWarning checks that an attempt or a preview has a warning with the text, or for "" none.
func wantWarning(got svixuser.Response, text string) {
	warnings, _ := got.Object["warnings"].([]any)
	got.Require(strings.Contains(fmt.Sprint(warnings), text) && (text == "") == (len(warnings) == 0), "want the warning %q", text)
}

func TestTokenURLGetsOnlyACertificateThatItsAuthorMayUse(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"), allowCustomers)
	ca := cmdtest.NewAuthority(t)
	url := listenEcho(t, ca)
	for _, c := range []struct{ certificateBy, clientBy, token, warning string }{
		{"company", "customer", "anonymous", "token requests lack the sender's client certificate"},
		{"company", "company", "cert", ""},
		{"customer", "customer", "cert", ""},
		{"customer", "company", "cert", ""},
	} {
		for _, certificateFirst := range []bool{true, false} {
			app := org.NewApp()
			ep := app.NewEndpoint(url + "/hooks")
			as := map[string]svixuser.Resource{"company": ep, "customer": ep.As(app.CustomerToken())}
			if certificateFirst {
				setCertificate(as[c.certificateBy], ca)
			}
			if setClient(as[c.clientBy], url); !certificateFirst {
				setCertificate(as[c.certificateBy], ca)
			}
			as["customer"].Put("/ca", `{"cert":%q}`, ca.PEM).Is(204) // which makes the certificate no customer's
			wantWarning(app.Send("a").AwaitAttempts(1).Only().Has(`{"response":"/hooks cert Bearer %s"}`, c.token), c.warning)
			if onlyCertificate := as[c.clientBy].Put("/oauth", `{"tokenUrl":%q,"clientId":"a","authMethod":"tlsClientAuth"}`, url+"/token"); c.warning != "" {
				onlyCertificate.Invalid("body", "authMethod").Mentions("sender's certificate")
			} else {
				onlyCertificate.Is(204)
			}
			must.Equal(t, "the settings warn", strings.Contains(ep.Read("/mtls").Body, "token requests"), c.warning != "")
			wantWarning(ep.Post("/transformation/simulate", `{"eventType":"a","payload":{},"code":"function handler(w) { return w }"}`).Is(200), c.warning)
		}
	}
}

func TestCustomersAuthorityDoesNotVerifyTheCompanysTokenServer(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"), allowCustomers)
	ca, app := cmdtest.NewAuthority(t), org.NewApp()
	url, tokens := listenEcho(t, ca), listenEcho(t, ca)
	ep := app.NewEndpoint(url)
	customer := ep.As(app.CustomerToken())
	setClient(ep, tokens)
	setCertificate(customer, ca, url, tokens)
	wantWarning(app.Send("a").AwaitAttempts(1).Only().Has(`{"cause":"oauth_failure"}`), "do not trust a customer's CA")

	setCertificate(ep, ca, url, tokens)
	setClient(ep, tokens) // ends the pause after a failure
	customer.Put("/ca", `{"cert":%q}`, cmdtest.NewAuthority(t).PEM).Invalid("body", "cert").Mentions("token server")
	wantWarning(app.Send("a").AwaitAttempts(1).Only().Has(`{"response":"/ cert Bearer cert"}`), "")
}

// A credential goes only to URLs chosen by a party that may use it. Attempts and previews name what is withheld.
func TestScriptsPathGetsWhatItsAuthorCouldHaveMoved(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"), allowCustomers)
	org, ca := s.newAccount(), cmdtest.NewAuthority(t)
	url, other := listenEcho(t, ca), listenEcho(t, ca)
	const path, basic = `w.url += "/x"`, "Basic dTpw"
	for _, c := range []struct{ author, owner, statements, got, lacks string }{
		{"company", "company", path, "/hooks/x cert room key Bearer cert", ""},
		{"company", "customer", path, "/hooks/x cert room key Bearer cert", ""},
		{"company", "", path, "/hooks/x anonymous room key " + basic, ""},
		{"company", "company", fmt.Sprintf("w.url = %q", other), "/ anonymous", "header X-Key, header X-Room, user name and password, OAuth2 token, client certificate, because the script has chosen another origin"},
		{"customer", "company", path, "/hooks/x anonymous room " + basic, "header X-Key, OAuth2 token, client certificate, because"},
		{"customer", "company", `w.url += "?a"`, "/hooks anonymous room " + basic, "ask the sender to save"},
		{"customer", "company", `w.payload = 1`, "/hooks cert room key Bearer cert", ""},
		{"customer", "customer", path, "/hooks/x cert room Bearer cert", "endpoint's header X-Key, because"},
		{"customer", "customer", path + `; w.headers["x-key"] = "own"`, "/hooks/x cert room own Bearer cert", ""},
		{"no secrets", "customer", path, "/hooks/x cert Bearer cert", "header X-Key, header X-Room, user name and password, because"},
		{"only scripts", "customer", path, "/hooks/x anonymous", "OAuth2 token, client certificate, because"},
	} {
		app := org.NewApp()
		ep := app.NewEndpoint(strings.Replace(url, "//", "//u:p@", 1)+"/hooks", `"headers":{"X-Key":"key","X-Room":"room"}`)
		as := map[string]svixuser.Resource{
			"company": ep, "customer": ep.As(app.CustomerToken()),
			"no secrets":   ep.As(app.CustomerToken(`"capabilities":["ViewBase","ManageTransformations","ManageEndpoint"]`)),
			"only scripts": ep.As(app.CustomerToken(`"capabilities":["ViewBase","ManageTransformations","ViewEndpointSecret"]`)),
		}
		setScript(as[c.author], "%s", c.statements) // before the credentials, which must not change its author
		if c.owner == "" {
			ep.Put("/ca", `{"cert":%q}`, ca.PEM).Is(204)
		} else {
			setCertificate(as[c.owner], ca, url, other)
			setClient(as[c.owner], url)
		}
		msg := app.Send("a")
		attempt := msg.AwaitAttempts(1).Only().Has(`{"response":%q}`, c.got)
		wantWarning(attempt, c.lacks)
		id := org.Root().Read("/v1/deliveries?limit=1").Items()[0].Text("queue_id")
		wantWarning(org.Root().Read("/v1/deliveries/" + id).Objects("attempts")[0], c.lacks)
		wantWarning(ep.Post("/transformation/simulate", `{"msgId":%q}`, msg.ID).Is(200), c.lacks)
	}
	s.stopAndCheck()
}

func TestHiddenScriptGoesToNoURLOfACustomer(t *testing.T) {
	_, org := serve(t, allowCustomers)
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.UnusedURL)
	blind := ep.As(app.CustomerToken(`"capabilities":["ViewBase","ManageEndpoint"]`))
	blind.Patch("", `{"url":%q}`, svixuser.UnusedURL+"/a").Is(200)
	setScript(ep, `w.headers.Authorization = "Bearer secret"`)
	blind.Patch("", `{"url":%q}`, svixuser.UnusedURL+"/b").Invalid("body", "url")
	blind.Patch("", `{"description":"a"}`).Is(200)
	ep.As(app.CustomerToken()).Patch("", `{"url":%q}`, svixuser.UnusedURL+"/b").Is(200)
}

func TestScriptIsACustomersUntilTheCompanyHasSetBothHalves(t *testing.T) {
	s, org := serve(t, svixuser.EncryptionFlag(t))
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.UnusedURL)
	customer, limited := ep.As(app.CustomerToken()), ep.As(app.CustomerToken(`"capabilities":["ViewBase","ManageTransformations"]`))
	const (
		a, b      = `"code":"function handler(w) { return w }"`, `"code":"function handler(b) { return b }"`
		company   = `{"byCustomer":false,"capabilities":null}`
		full      = `{"byCustomer":true,"capabilities":["ManageEndpoint","ViewEndpointSecret"]}`
		imported  = `{"byCustomer":true,"capabilities":["ManageEndpoint"]}`
		powerless = `{"byCustomer":true,"capabilities":[]}`
	)
	for _, step := range []struct {
		by            svixuser.Resource
		members, want string
	}{
		{ep, `"variables":{"a":"1"}`, company},
		{ep, a, company},
		{customer, a + `,"variables":{"a":"***"},"enabled":true`, company}, // it has chosen nothing
		{customer, `"variables":{"a":"2"}`, full},
		{ep, b, full},
		{ep, `"enabled":true`, full},
		{ep, `"variables":{"a":"2"}`, company},
		{customer, `"variables":null`, full},
		{customer, b, full},
		{ep, b, company},
		{customer, a, full},
		{ep, a + `,"variables":{"a":"3"},"byCustomer":true`, imported},
		{ep, a + `,"variables":{"a":"3"}`, company},
		{limited, b + `,"variables":{"a":"4"},"byCustomer":true,"capabilities":["ManageEndpoint","ViewEndpointSecret"]`, powerless},
		{limited, b + `,"byCustomer":false`, powerless},
		{ep, `"byCustomer":true,"capabilities":["ManageEndpoint","ViewEndpointSecret"]`, full},
		{ep, `"byCustomer":true,"capabilities":[]`, powerless},
	} {
		step.by.Patch("/transformation", `{%s}`, step.members).Is(204)
		ep.Read("/transformation").Has("%s", step.want)
	}
	ep.Patch("/transformation", `{"byCustomer":false,"capabilities":[]}`).Invalid("body", "capabilities")
	s.restart()
	ep.Read("/transformation").Has(powerless)
}

func TestOnlyTheCompanysScriptReachesAnInternalOrigin(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"))
	app, ep, own := svixuser.Subscribe(org, 200)
	other := svixuser.NewReceiver(t, 200)
	wantBlocked := func() {
		t.Helper()
		msg := app.Send("a")
		wantWarning(msg.AwaitAttempts(1).Only().Has(`{"cause":"address_blocked"}`), "restricted to public addresses")
		wantWarning(ep.Post("/transformation/simulate", `{"msgId":%q}`, msg.ID).Is(200), "restricted to public addresses")
	}
	setScript(ep, `w.url += "/orders"`)
	wantWarning(app.Send("a").AwaitAttempts(1).Only().Has(`{"status":0}`), "")
	must.Equal(t, "the script's path", strings.HasSuffix(own.Await(1).URL.Path, "/orders"), true)

	setScript(ep, `w.url = %q`, other.URL)
	wantBlocked()
	setScript(ep.As(app.CustomerToken()), `w.url += "/admin"`)
	ep.Patch("", `{"url":%q,"trustUrl":true}`, own.URL).Is(200) // approves the URL, not the script's
	wantBlocked()
	setScript(ep, `w.url += "/admin"`)
	ep.Patch("", `{"restricted":true}`).Is(200)
	app.Send("a").AwaitAttempts(1).Only().Has(`{"cause":"address_blocked"}`)
	must.Equal(t, "requests", len(own.Arrivals())+len(other.Arrivals()), 1)
}

// A script's variables reach no log, and no caller that may not read the script.
func TestVariablesReachOnlyThoseWhoMayReadTheScript(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"), "--log-level=debug")
	org := s.newAccount()
	url := svixuser.Listen(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Location", r.URL.Path+"/")
		w.WriteHeader(http.StatusPermanentRedirect)
		fmt.Fprint(w, "not here: ", r.URL.Path, string(body))
	})
	const secret = "hush7" // too short to be masked
	encoded := base64.StdEncoding.EncodeToString([]byte(secret))
	readKey := org.Root().Post("/v1/keys", `{"scope":"read"}`).Is(201).Text("api_key")
	for statements, want := range map[string]string{
		`w.payload = {a: w.env.a}`:                                   secret,
		fmt.Sprintf(`w.rawPayload = w.env.a && %q`, encoded):         encoded,
		`w.headers[w.env.a] = "1"`:                                   secret,
		`w.url += w.env.a`:                                           secret,
		`w.url = w.url.replace("127.0.0.1", w.env.a + ".localhost")`: secret, // the guard refuses it by its name
		`w.url = w.env.a`:                                            "does not begin with https",
		`w.method = w.env.a`:                                         strings.ToUpper(secret),
		`throw new Error(w.env.a)`:                                   secret,
	} {
		app := org.NewApp()
		ep := app.NewEndpoint(url + "/")
		ep.Patch("/transformation", `{"variables":{"a":%q}}`, secret).Is(204)
		setScript(ep, "%s", statements)
		msg := app.Send("a")
		msg.AwaitAttempts(1).Mentions(want)
		id := org.Root().Read("/v1/deliveries?limit=1").Items()[0].Text("queue_id")
		paths := []string{msg.Attempts().Path, ep.Attempts().Path, ep.Path + "/health", ep.Path + "/transformation"}
		for token, paths := range map[string][]string{
			app.CustomerToken(`"readOnly":true`): paths,
			readKey:                              append(paths, "/v1/deliveries", "/v1/deliveries/"+id, "/v1/failures", "/v1/destinations", "/v1/conditions"),
		} {
			for _, path := range paths {
				got := org.As(token).Root().Read(path)
				got.Require(!strings.Contains(got.Body, want), "it has the variable of %s", statements)
			}
		}
	}
	s.stopAndCheck()
	must.Equal(t, "the log has the variable", strings.Contains(s.logs.String(), secret), false)
	must.Equal(t, "the log names the endpoint", strings.Contains(s.logs.String(), "the host from the script of ep_"), true)
}

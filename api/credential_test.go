package api

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
)

// credentialFor returns the JSON of a credential with an OAuth2 client.
func credentialFor(tokenURL string, origins ...string) string {
	return fmt.Sprintf(`{"origins":["%s"],"oauth":{"token_url":%q,"client_id":"a","client_secret":%q}}`, strings.Join(origins, `","`), tokenURL, hidden)
}

var loopbackCredential = credentialFor("http://localhost:19999/", "http://localhost:19999")

func (r *tour) credentials(s *testServer, key string) {
	const one, format = "/v1/credentials/{name}", "/v1/signature-format"
	identity := cmdtest.NewAuthority(r.t).Identity("shop", time.Now().Add(time.Hour))
	r.ask(s, 201, "PUT", one, "erp", key, loopbackCredential)
	r.ask(s, 200, "PUT", one, "erp", key, fmt.Sprintf(`{"origins":["https://your-app.com"],"mtls":{"identity":%q}}`, identity))
	r.ask(s, 200, "GET", one, "erp", key, "").wantParts(200, `"subject":"CN=shop"`, "replace it before then")
	r.ask(s, 200, "GET", "/v1/credentials", "", key, "")
	r.ask(s, 200, "GET", "/v1/certificates", "", adminToken, "").wantParts(200, `"credential":"erp"`, `"total":1`)
	r.ask(s, 200, "GET", "/v1/certificates?within_days=0", "", key, "").wantParts(200, `"total":0`)
	r.ask(s, 204, "DELETE", one, "erp", key, "")
	r.ask(s, 200, "PUT", format, "", key, `{"preset":"shopify"}`)
	r.ask(s, 200, "GET", format, "", key, "")
	r.ask(s, 204, "DELETE", format, "", key, "")
}

func (w *auditWalk) credentials() {
	w.ask("PUT /v1/credentials/erp", loopbackCredential, 201, "credential.created oauth")
	w.ask("PUT /v1/credentials/erp", loopbackCredential, 200, "credential.updated oauth")
	w.ask("DELETE /v1/credentials/erp", "", 204, "credential.deleted")
	w.ask("PUT /v1/signature-format", `{"header":"X-Signature"}`, 200, "signature_format.updated header signed_text hash encoding layout")
	w.ask("PUT /v1/signature-format", `{"header":"X-Signature"}`, 200, "")
	w.ask("PUT /v1/signature-format", `{"header":"X-Signature","secret":"`+hidden+`"}`, 200, "signature_format.updated secret")
	w.ask("DELETE /v1/signature-format", "", 204, "signature_format.deleted")
}

// handling changes what an endpoint asks for.
func (w *auditWalk) handling() {
	const app, one = "/api/v1/app/asks", "/api/v1/app/asks/endpoint/erp"
	w.ask("POST /api/v1/app", `{"name":"Asks","uid":"asks"}`, 201, "application.created")
	w.ask("POST "+app+"/endpoint", `{"uid":"erp","url":"https://hooks.example/"}`, 201, "endpoint.created url")
	for setting, body := range map[string]string{
		"filter":           `{"filter":{"data":{"a":"` + hidden + `"}}}`,
		"oauth":            `{"tokenUrl":"https://hooks.example/` + hidden + `","clientId":"a","clientSecret":"` + hidden + `"}`,
		"mtls":             fmt.Sprintf(`{"ca":%q}`, cmdtest.NewAuthority(w.t).PEM),
		"signature-secret": `{"secret":"` + hidden + `"}`,
	} {
		entry := "endpoint.updated " + strings.Replace(setting, "-", "_", 1)
		w.ask("PUT "+one+"/"+setting, body, 204, entry)
		w.ask("DELETE "+one+"/"+setting, "", 204, entry)
	}
	w.ask("PUT "+one+"/ca", fmt.Sprintf(`{"cert":%q}`, cmdtest.NewAuthority(w.t).PEM), 204, "endpoint.updated mtls")
	w.ask("PATCH "+one+"/transformation", `{"variables":{"a":"`+hidden+`"}}`, 204, "endpoint.updated transformation_variables")
	w.ask("PUT "+one+"/order", `{"ordered":true}`, 204, "endpoint.updated ordered")

	id := w.ask("POST "+app+"/msg", `{"eventType":"paid","payload":{}}`, 202, "")["id"].(string)
	eventually(w.t, "the message blocks the order", func() bool { return strings.Contains(w.do("GET", one+"/order", w.key, "").body, `"state":"failed"`) })
	w.ask("POST "+one+"/order/skip", `{"msgId":"`+id+`"}`, 204, "message.skipped endpoint")
	w.ask("DELETE "+app, "", 204, "application.deleted")
}

func startTokenServer(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"access_token":"t1"}`) }))
	t.Cleanup(server.Close)
	return server.URL
}

func originOf(url string) string { return strings.Join(strings.Split(url, "/")[:3], "/") }

func TestSendsOfEveryKindUseAStoredCredential(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	target, callback := startReceiver(t, 200), startReceiver(t, 200)
	s.do("PUT", "/v1/credentials/erp", key, credentialFor(startTokenServer(t), originOf(target.url), originOf(callback.url))).want(201)
	send := `{"target":"` + target.url + `","credential":"erp"`

	id := s.sendOK(key, send+`,"callback":{"target":"`+callback.url+`"}}`)
	s.do("POST", "/v1/send/batch", key, "["+send+"}]").want(202)
	s.do("PUT", "/v1/schedules/a", key, `{"cron":"`+rarely+`","send":`+send+`}}`).wantParts(201)
	s.do("POST", "/v1/schedules/a/run", key, "").want(202)
	for range 3 {
		if got := target.next(t).header.Get("Authorization"); got != "Bearer t1" {
			t.Errorf("Authorization is %q", got)
		}
	}
	if got := callback.next(t).header.Get("Authorization"); got != "" {
		t.Errorf("the callback got %q", got)
	}
	s.do("GET", "/v1/deliveries/"+id, key, "").wantParts(200, `"credential":"erp"`)
	s.do("GET", "/v1/schedules/a?include=payload", key, "").wantParts(200, `"credential":"erp"`)
	s.do("POST", "/v1/send", s.account(), send+"}").refused(400, "credential", "no stored credential")
}

func TestCredentialReachesOnlyItsOrigins(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	own, other, tokens := startReceiver(t, 200), startReceiver(t, 200), startTokenServer(t)
	s.do("PUT", "/v1/credentials/erp", key, credentialFor(tokens, originOf(own.url))).want(201)
	outside := `{"target":"` + other.url + `","credential":"erp"}`
	s.do("POST", "/v1/send", key, outside).refused(400, "may not reach "+originOf(other.url))
	s.do("PUT", "/v1/schedules/a", key, `{"cron":"@yearly","send":`+outside+`}`).refused(400, "may not reach")

	inside := `{"target":"` + own.url + `","credential":"erp","delivery":{"max_attempts":1}`
	s.do("PUT", "/v1/schedules/a", key, `{"cron":"@yearly","send":`+inside+`}}`).want(201)
	s.do("PATCH", "/v1/schedules/a", key, `{"send_change":{"target":"`+other.url+`"}}`).refused(409, "may not reach")
	first, second := s.sendOK(key, inside+`,"delay_ms":3600000}`), s.sendOK(key, inside+`,"delay_ms":3600000}`)
	s.do("PATCH", "/v1/deliveries/"+first, key, `{"target":"`+other.url+`"}`).refused(409, "may not reach")

	wantFailure := func(id, text string) {
		t.Helper()
		s.do("POST", "/v1/deliveries/"+id+"/run", key, "").want(202)
		s.awaitFinal(key, id)
		s.do("GET", "/v1/deliveries/"+id, key, "").wantParts(200, `"error":"credential_error: `+text)
	}
	s.do("PUT", "/v1/credentials/erp", key, credentialFor(tokens, originOf(other.url))).want(200)
	wantFailure(first, "the credential may not reach")
	s.do("DELETE", "/v1/credentials/erp", key, "").wantParts(204)
	wantFailure(second, `the credential \"erp\" does not exist`)
}

func TestInvalidCredentialOrFormatNamesItsField(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	for body, words := range map[string]string{
		`[1]`: "body", `{"origins":["https://a.example"]}`: "oauth, mtls or both", `{"oauth":{}}`: "origins", `{"origin":[]}`: "not a known field",
		`{"origins":["https://a.example"],"oauth":{"client_secret":7}}`:          "oauth.client_secret",
		`{"origins":["https://a.example"],"mtls":{"identity":"` + hidden + `"}}`: "mtls.identity",
		credentialFor("http://user:"+hidden+"@", "https://a.example"):            "oauth.token_url",
	} {
		got := s.do("PUT", "/v1/credentials/a", key, body)
		if got.refused(400, words); strings.Contains(got.body, hidden) {
			t.Errorf("the error repeats a secret: %s", got.body)
		}
	}
	s.do("PUT", "/v1/credentials/a%20b", key, loopbackCredential).refused(400, "name")
	s.do("PUT", "/v1/credentials/a", key, credentialFor("https://unverified.example/", "https://a.example")).refused(403, "domain")
	s.do("GET", "/v1/credentials", key, "").wantParts(200, `"data":[]`)

	s.do("PUT", "/v1/signature-format", key, `{"preset":"strip"}`).refused(400, "github, shopify, stripe")
	s.do("PUT", "/v1/signature-format", key, `{"preset":"github","signed_text":"{id}"}`).refused(400, "signed_text", "{body}")
	s.do("PUT", "/v1/signature-format", key, `{"preset":"github","updated_at":"today"}`).refused(400, "updated_at", "RFC 3339")
	s.do("GET", "/v1/signature-format", key, "").refused(404)
	s.do("PUT", "/v1/signature-format", key, `{"preset":"stripe","separator":""}`).wantParts(200, `"separator":""`)
	read := s.do("PUT", "/v1/signature-format", key, `{"preset":"github","secret":"`+hidden+`"}`)
	s.do("PUT", "/v1/signature-format", key, read.body).wantParts(200, `"has_secret":true`, "X-GitHub-Event")
}

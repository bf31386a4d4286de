package provider

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func receive(name string, in Incoming, secrets ...string) Result {
	return Find(name).Receive(&in, secrets, "verify me")
}

func code(r Result) string {
	if r.Refusal == nil {
		return ""
	}
	return r.Refusal.Code
}

func TestRowsAcceptOnlyGenuineRequests(t *testing.T) {
	tested := map[*Provider]bool{}
	for name, v := range vectors() {
		p := Find(v.provider)
		tested[p] = true
		other := p.Local("whsec_b3RoZXI=").Secret
		for _, secrets := range [][]string{{v.secret}, {other, v.secret}, {v.secret, other}} {
			r := receive(v.provider, v.in, secrets...)
			if r.Refusal != nil || r.IsHandshake || r.Key != v.key || r.EventType != v.eventType || r.Request.Verified != (p.Name != NameNone) {
				t.Errorf("%s: %+v, %+v", name, r, r.Refusal)
			}
		}
		if p.Name == NameNone {
			continue
		}
		if stored, err := p.ParseSecret(v.secret + "\r\n"); stored != v.secret {
			t.Errorf("%s: the secret became %q: %v", name, stored, err)
		}
		changed, bare, late := v.in, v.in, v.in
		changed.Body, bare.Headers = append(slices.Clone(v.in.Body), 'x'), nil
		late.Now = late.Now.Add(time.Duration(p.ToleranceSeconds+2) * time.Second)
		for what, c := range map[string]struct {
			result  Result
			applies bool
			status  int
			code    string
		}{
			"another secret":   {receive(v.provider, v.in, other), true, 401, "wrong_"},
			"a changed body":   {receive(v.provider, changed, v.secret), p.Check != checkToken, 401, "wrong_"},
			"no headers":       {receive(v.provider, bare, v.secret), true, 401, "no_signature"},
			"no secret":        {receive(v.provider, v.in), true, 503, "no_secret"},
			"the empty secret": {receive(v.provider, v.in, ""), true, 503, "no_secret"},
			"a replay":         {receive(v.provider, late, v.secret), p.ToleranceSeconds > 0, 401, "old_timestamp"},
		} {
			if c.applies && (!strings.HasPrefix(code(c.result), c.code) || c.result.Refusal.Status != c.status) {
				t.Errorf("%s with %s: %+v", name, what, c.result.Refusal)
			}
		}
	}
	for _, p := range All {
		if !tested[p] || p.Title == "" || p.Setup == "" || (p.SecretName == "") != (p.Name == NameNone) {
			t.Errorf("%s lacks a vector or a text", p.Name)
		}
	}
}

func TestResponsesAreWhatProvidersRequire(t *testing.T) {
	for name, want := range map[string]Response{
		"stripe": {Status: 200}, "telegram": {Status: 200}, "discord": {204, "application/json", ""},
		"twilio, empty": {200, "text/xml", `<?xml version="1.0" encoding="UTF-8"?><Response></Response>`},
	} {
		if v := vectors()[name]; receive(v.provider, v.in, v.secret).Response != want {
			t.Errorf("%s does not get %+v", name, want)
		}
	}
}

func get(query string) Incoming { return Incoming{Method: "GET", Query: query} }

func TestRefusalsNameTheCause(t *testing.T) {
	stripe := func(value string) Incoming { return post("{}", "Stripe-Signature: "+value) }
	twilio := func(body string) Incoming { return post(body, "X-Twilio-Signature: AAAA") }
	genuine := hexMAC("s", unix+".{}")
	seen := map[string]bool{"no_secret": true}
	for _, c := range []struct {
		provider   string
		in         Incoming
		code, text string
	}{
		{"stripe", gitHubPost("{}"), "no_signature", "no header Stripe-Signature.*looks like a request of GitHub"},
		{"gitlab", post("{}", "webhook-id: 1", "X-Gitlab-Token: s"), "no_signature", "provider gitlab-token"},
		{"gitlab-token", post("{}", "webhook-signature: v1,AAAA"), "no_signature", "provider standard-webhooks"},
		{"github", post("{}", "X-Hub-Signature: sha1=00"), "no_signature", "sender has a webhook secret"},
		{"slack", post("{}", "X-Slack-Signature: v0=00"), "no_signature", "no header X-Slack-Request-Timestamp"},
		{"slack", post(`{"type":"url_verification","challenge":"c"}`), "no_signature", ""},
		{"zoom", post(`{"event":"endpoint.url_validation","payload":{"plainToken":"v0:1:{}"}}`, "x-zm-signature: v0=00", "x-zm-request-timestamp: "+unix), "wrong_signature", "secret token"},
		{"stripe", stripe("t=" + unix + ",v0=" + genuine), "wrong_signature", "does not have the form"},
		{"stripe", stripe("v1=" + hexMAC("s", ".{}")), "wrong_signature", "does not have the form"},
		{"stripe", stripe("t=" + unix + strings.Repeat(",v1=00", 40) + ",v1=" + genuine), "wrong_signature", "does not match"},
		{"stripe", stripe("t=1,v1=" + genuine), "wrong_signature", "does not match"},
		{"stripe", stripe("t=" + unix + ",v1=" + genuine).at(now.Unix() + 600), "old_timestamp", `10.0 min old.*clock`},
		{"stripe", stripe("t=" + unix + ",v1=" + genuine).at(now.Unix() - 7200), "old_timestamp", `2.0 h in the future.*clock`},
		{"twilio", twilio("a=b"), "wrong_url", "for https://in.example: .*--inbox-url.*auth token"},
		{"twilio", twilio(strings.Repeat("a&", maxFormFields)), "wrong_signature", "2048 fields"},
		{"twilio", twilio("%zz"), "wrong_signature", "no form"},
		{"twilio", twilio("{}").to("bodySHA256=00", inboxURL), "wrong_signature", "bodySHA256"},
		{"meta", get("hub.mode=subscribe&hub.challenge=1&hub.verify_token=TOKEN&hub_verify_token=TOKEN"), "bad_handshake", "not the inbox's verify token"},
		{"meta", get("hub.verify_token=verify+me"), "bad_handshake", "lacks"},
		{"meta", get("a=b"), "wrong_method", "GET"},
		{"none", get("hub.mode=subscribe&hub.verify_token=TOKEN"), "wrong_method", "GET"},
		{"none", Incoming{Method: "DELETE"}, "wrong_method", "DELETE"},
	} {
		r := receive(c.provider, c.in, "s")
		if code(r) != c.code || !regexp.MustCompile(c.text).MatchString(r.Refusal.Reason) || strings.Contains(r.Refusal.Reason+Find(c.provider).Masked(&c.in).Query, "TOKEN") || r.Response != (Response{}) {
			t.Errorf("%s: %+v, %+v, want %s: %s", c.provider, r, r.Refusal, c.code, c.text)
		}
		seen[c.code] = true
	}
	if len(seen) != len(Codes) || slices.ContainsFunc(Codes, func(c string) bool { return !seen[c] }) {
		t.Errorf("Codes has %v, and the cases have %v", Codes, seen)
	}
	in := get("hub.mode=subscribe&hub.challenge=1&hub.verify_token=")
	if r := Find("meta").Receive(&in, nil, ""); code(r) != "bad_handshake" {
		t.Errorf("the empty verify token: %+v", r)
	}
}

func TestHandshakesGetTheirResponse(t *testing.T) {
	for _, c := range []struct {
		provider, secret string
		in               Incoming
		want             Response
	}{
		{"slack", "s", slackPost(`{"token":"t","challenge":"3eZ","type":"url_verification"}`), Response{200, plainText, "3eZ"}},
		{"slack", "s", post("ssl_check=1&token=x&payload=%7B%7D"), Response{Status: 200}},
		{"zoom", "s", zoomPost(`{"payload":{"plainToken":"q\"8"},"event":"endpoint.url_validation"}`),
			Response{200, "application/json", `{"plainToken":"q\"8","encryptedToken":"` + hexMAC("s", `q"8`) + `"}`}},
		{"discord", discord, discordPost(`{"version":1,"type":0}`), Response{204, "application/json", ""}},
		{"meta", "", get("hub.mode=subscribe&hub.challenge=115&hub.verify_token=verify%20me"), Response{200, plainText, "115"}},
		{"stripe", "", Incoming{Method: "HEAD"}, Response{200, plainText, "This is an inbox for webhooks. Send them with POST.\n"}},
	} {
		if r := receive(c.provider, c.in, "00", c.secret); !r.IsHandshake || r.Response != c.want {
			t.Errorf("%s: %+v, %+v", c.provider, r, r.Refusal)
		}
	}
}

func TestHeadersAreKeptDroppedOrHidden(t *testing.T) {
	in := gitHubPost("{}", "User-Agent: GitHub-Hookshot/1", "Host: a", "Content-Type: a/b", "Content-Length: 2", "Accept-Encoding: gzip", "Content-Encoding: gzip",
		"Cookie: a=b", "Authorization: Bearer x", "X-Harepost-Signature: x", "Webhook-Id: 1", "Svix-Signature: x", "X-Forwarded-For: a", "X_Real_IP: a", "CF-Ray: 1",
		"X-HTTP-Method-Override: DELETE", "X-Original-URL: /in/TOKEN", "A: b\r\nC: d", "B C: d", "X-Hub-Signature: sha1=00", "X-Gitlab-Token: x", "X-Many: 1", "x-many: 2")
	r := receive("github", in.with("Connection: close, x-hop", "X-Hop: 1"), "s").Request
	if !slices.Equal(r.Headers, headers("User-Agent: GitHub-Hookshot/1", "Content-Encoding: gzip", "X-Many: 1", "x-many: 2")) || !slices.Equal(r.Confidential, headers("X-Gitlab-Token: x")) {
		t.Errorf("accepted: %q", []any{r.Headers, r.Confidential})
	}
	if r := receive("none", in).Request; len(r.Confidential) != 3 || len(r.Headers) != 4 {
		t.Errorf("without a check: %q", []any{r.Headers, r.Confidential})
	}
	signed := discordPost("{}")
	if r := receive("discord", signed, discord).Request; !slices.Equal(r.Headers, signed.Headers[:1]) || !slices.Equal(r.Confidential, signed.Headers[1:]) {
		t.Errorf("Discord: %q", []any{r.Headers, r.Confidential})
	}
	r = Find("github").Masked(new(in.with("X-Api-Key: x")))
	if r.Confidential != nil || !slices.Equal(r.Headers, headers("User-Agent: GitHub-Hookshot/1", "Content-Type: a/b", "Content-Encoding: gzip", "Authorization: (hidden)",
		"X-Harepost-Signature: (hidden)", "Webhook-Id: 1", "Svix-Signature: (hidden)", "X-Hub-Signature: (hidden)", "X-Gitlab-Token: (hidden)",
		"X-Many: 1", "x-many: 2", "X-Hub-Signature-256: (hidden)", "X-Api-Key: (hidden)")) {
		t.Errorf("refused: %q", []any{r.Headers, r.Confidential})
	}
}

func TestAnyBodyGetsATypeAndAtMostAKey(t *testing.T) {
	p := custom(t, Rules{Check: "none", Key: "{body.id}-{body.a.b}", EventType: "{body.type}.{body.a.b}"})
	for body, want := range map[string][2]string{
		"\ufeff" + ` { "x": "\\\"}", "a" : {"b": -1.5}, "id": "\u0041", "type": true }`: {"A--1.5", "true.-1.5"},
		`{"id":"1","type":"t","a":{"b":null}}`:                                          {"", "t"},
		`{"id":"","a":{"b":"c"},"type":{}}`:                                             {"", "c"},
		`[{"id":1,"a":{"b":2}},{"id":1,"a":{"b":2}}]`:                                   {"", "2"},
		`[{"type":"a"},7]`:                      {"", "batch"},
		`id=1&a.b=2&type=a+b`:                   {"1-2", "a_b.2"},
		`{"type":"t","id":"cut`:                 {"", "t"},
		`[]`:                                    {"", "webhook"},
		``:                                      {"", "webhook"},
		`<type>a</type>`:                        {"", "webhook"},
		"\x1f\x8b\x08\x00\xff%z":                {"", "webhook"},
		`{"type":` + strings.Repeat("[", 1<<20): {"", "webhook"},
	} {
		in := post(body, "Content-Type: "+formType)
		if r := p.Receive(&in, nil, ""); r.Key != want[0] || r.EventType != want[1] {
			t.Errorf("%.60q: key %q, type %q, want %q", body, r.Key, r.EventType, want)
		}
	}
}

func TestArrayTypeHasABoundedCost(t *testing.T) {
	typeOf := func(variable string, items int) string {
		in := post("type=a&payload=["+strings.Repeat("1,", items-1)+"1]", "Content-Type: "+formType, "X-Part: b")
		return custom(t, Rules{Check: "none", EventType: "{body.type}" + variable}).Receive(&in, nil, "").EventType
	}
	for items, want := range map[int]string{maxTypedItems: "ab", maxTypedItems + 1: "batch"} {
		if got := typeOf("{header.X-Part}", items); got != want {
			t.Errorf("%d items have the type %q, want %q", items, got, want)
		}
	}
	const items = 1000
	allocations := func(variable string) float64 { return testing.AllocsPerRun(1, func() { typeOf(variable, items) }) }
	if more := allocations("{body_hash}") - allocations("{header.X-Part}"); more > items/2 {
		t.Errorf("{body_hash} takes %v more allocations, so the body is hashed for each item", more)
	}
}

var apiName = regexp.MustCompile(`^[\w.-]{1,256}$`)

func isAPIName(text string) bool { return apiName.MatchString(text) && strings.Trim(text, ".") != "" }

func TestNamesAreValidAndIDsStayDistinct(t *testing.T) {
	long := strings.Repeat("a", 300)
	seen := map[string]bool{}
	for _, text := range []string{"", ".", "..", "...", "a/b", "a:b", "a.b", "a b", "a_b", "é", "\xff", "msg_1", long, long + "b", EventID("a/b")} {
		id, name := EventID(text), TypeName(text)
		if !isAPIName(id) || !isAPIName(name) || seen[id] || TypeName(name) != name {
			t.Errorf("%q: id %q, type %q", text, id, name)
		}
		seen[id] = true
	}
}

func FuzzReceive(f *testing.F) {
	for _, v := range vectors() {
		var lines []string
		for _, h := range v.in.Headers {
			lines = append(lines, h.Name+": "+h.Value)
		}
		f.Add(v.in.Query, strings.Join(lines, "\n"), v.in.Body)
	}
	const secret = "whsec_Zm9yIG5vIHZlY3Rvcg=="
	open := Custom(Rules{Check: "none", Key: "{body.id|query.id}", EventType: "{body.event.type}/{header.X-GitHub-Event}"})
	secrets := map[*Provider]string{open: ""}
	for _, p := range All {
		secrets[p] = p.Local(secret).Secret
	}
	f.Fuzz(func(t *testing.T, query, lines string, body []byte) {
		in := post(string(body), strings.Split(lines, "\n")...).to(query, inboxURL)
		for p, secret := range secrets {
			r := p.Receive(&in, []string{secret}, "")
			switch {
			case slices.ContainsFunc(r.Request.Headers, func(h Header) bool { return strings.ContainsAny(h.Name+h.Value, "\r\n\x00") }):
				t.Errorf("%s keeps %q", p.Name, r.Request.Headers)
			case r.Refusal != nil || r.IsHandshake:
			case p.Check != checkNone && !strings.Contains(lines, secret):
				t.Errorf("%s accepts a request without its signature", p.Name)
			case !isAPIName(r.EventType) || r.Key != "" && !isAPIName(r.Key):
				t.Errorf("%s: key %q, type %q", p.Name, r.Key, r.EventType)
			}
		}
		var object map[string]any
		if json.Unmarshal(body, &object) == nil && bytes.Count(body, []byte("id")) == 1 && !bytes.Contains(body, []byte(`\u`)) {
			if want, ok := object["id"].(string); ok && isAPIName(want) && lookup(asJSON(body), "id") != want {
				t.Errorf("the id is %q, not %q", want, lookup(asJSON(body), "id"))
			}
		}
	})
}

func BenchmarkGitHub(b *testing.B) {
	body := `{"action":"opened","items":[` + strings.Repeat(`{"id":123456,"login":"octocat"},`, 63) + `{}]}`
	in := gitHubPost(body, "Host: in.example", "User-Agent: GitHub-Hookshot/044aadd", "Content-Length: 2048", "Accept: */*", "Content-Type: application/json",
		"X-GitHub-Delivery: 72d3162e-cc78-11e3-81ab-4c9367dc0958", "X-GitHub-Event: pull_request", "X-GitHub-Hook-ID: 292430182",
		"X-GitHub-Hook-Installation-Target-ID: 79929171", "X-GitHub-Hook-Installation-Target-Type: repository", "X-Hub-Signature: sha1=d57c68ca6f92289e6987922ff26938930f6e66a2")
	p, secrets := Find("github"), []string{"s"}
	b.Run("Receive", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if r := p.Receive(&in, secrets, ""); r.Refusal != nil {
				b.Fatal(r.Refusal)
			}
		}
	})
	b.Run("Sign", func(b *testing.B) {
		b.ReportAllocs()
		out := Outgoing{Method: "POST", URL: "http://app/hook", Body: in.Body, Now: now}
		for b.Loop() {
			p.Sign(&out, secrets, func(string, string) {})
		}
	})
}

func TestZoomRetriesOnlyServerErrors(t *testing.T) {
	zoom, stripe := Find("zoom"), Find("stripe")
	if zoom.RetriesAfter(429) || !zoom.RetriesAfter(503) || !stripe.RetriesAfter(429) || Find("github").RetriesAfter(503) {
		t.Error("a provider's retries are wrong")
	}
}

func TestRequestsThatAwaitTheHandlersResponse(t *testing.T) {
	for name, bodies := range map[string][2]string{ // one that does, and one that does not
		"stripe":  {`{"type":"issuing_authorization.request"}`, `{"type":"issuing_authorization.created"}`},
		"shopify": {`{"rate":{"currency":"EUR"}}`, `{"currency":"EUR"}`},
		"slack":   {`command=%2Fweather`, `payload={"type":"block_actions"}`},
		"meta":    {`{"encrypted_flow_data":"a"}`, `{"object":"page"}`},
		"twilio":  {`SmsStatus=received&Body=hi`, `CallStatus=ringing&CallbackSource=call-progress-events`},
		"hubspot": {`{"callbackId":"a"}`, `[{"subscriptionType":"contact.creation"}]`},
		"discord": {`{"type":2,"token":"a"}`, `{"type":1,"event":{"type":"A"}}`},
	} {
		for i, body := range bodies {
			r := &request{Provider: Find(name), body: []byte(body), contentType: "application/x-www-form-urlencoded"}
			if got := r.awaits(r); (got != "") != (i == 0) {
				t.Errorf("%s takes %s for %q", name, body, got)
			}
		}
	}
}

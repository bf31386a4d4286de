package svixtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// setScript enables a handler with these statements, which may change w.
func setScript(ep svixuser.Resource, statements string, args ...any) {
	ep.T.Helper()
	ep.Patch("/transformation", `{"enabled":true,"code":%q}`, "function handler(w) {\n"+fmt.Sprintf(statements, args...)+";\nreturn w }").Is(204)
}

// The signature covers what is sent, not the original payload.
func TestTransformedRequestIsSignedAndShown(t *testing.T) {
	s, org := serve(t, svixuser.EncryptionFlag(t))
	app, ep, r := svixuser.Subscribe(org, 200)
	ep.Put("/headers", `{"headers":{"X-Kept":"1","X-Room":"old"}}`).Is(204)
	ep.Patch("/transformation", `{"variables":{"room":"billing"}}`).Is(204)
	setScript(ep, `w.method = "PUT"; w.headers = {"x-room": w.env.room}; w.payload = [w.eventType, w.payload.total, w.transformationsParams.unit]`)
	msg := app.Send("paid", `"transformationsParams":{"unit":"€"}`)

	got := r.Await(1).SignedBy(ep.Secret())
	must.Equal(t, "request", []any{got.Method, got.Body, got.Header["X-Room"], got.Header.Get("X-Kept")}, []any{"PUT", `["paid",1200,"€"]`, []string{"billing"}, "1"})
	msg.AwaitAttempts(1)
	s.restart()
	msg.AwaitAttempts(1).Only().Field("request").Has(`{"method":"PUT","url":%q,"headerNames":["x-room"],"body":%q}`, r.URL, got.Body)
	msg.Read("").Has(`{"payload":%s}`, svixuser.Payload)
	ep.Post("/transformation/simulate", `{"msgId":%q}`, msg.ID).Is(200).Has(`{"method":"PUT","payload":%q}`, got.Body)
	msg.Resend(ep)
	must.Equal(t, "body of a resend", r.Await(2).Body, got.Body)

	msg.AwaitAttempts(2)
	msg.Delete("/content").Is(204)
	for _, attempt := range msg.AwaitAttempts(2).Items() {
		attempt.Has(`{"request":null}`)
	}
	s.stopAndCheck()
}

func TestUnchangedPayloadKeepsItsBytes(t *testing.T) {
	_, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	setScript(ep, `w.headers["X-Seen"] = "1"`)
	const payload = `{"id":9007199254740993,"price":1.50,"2":"b","1":"a"}`
	sendPayload(app, payload)
	must.Equal(t, "JSON", r.Await(1).Body, payload)
	sendPayload(app, `{}`, `"transformationsParams":{"rawPayload":"<a/>"}`)
	must.Equal(t, "raw payload", r.Await(2).Body, "<a/>")
}

// The original payload is never sent in place of a script's result.
func TestFailingScriptSendsNothingUntilItIsRepaired(t *testing.T) {
	s, org := serve(t, svixuser.Retries("1h"))
	app, ep, r := svixuser.Subscribe(org, 200)
	for statements, want := range map[string]string{
		`throw new Error("no " + w.payload.invoice)`: "Error: no in_1 (line 2)",
		`return`:                            "return webhook",
		`for (;;) {}`:                       "stopped after 100 ms",
		`w.method = "GET"`:                  "POST, PUT or PATCH",
		`w.url = "file:///etc/passwd"`:      "url is not valid",
		`w.headers["svix-signature"] = "a"`: "reserved",
		`w.headers.A = "a\r\nB: b"`:         "not legal",
	} {
		setScript(ep, "%s", statements)
		msg := app.Send("a")
		msg.AwaitAttempts(1).Only().Has(`{"status":2,"cause":"script_error"}`).Mentions(want)
		ep.Post("/transformation/simulate", `{"msgId":%q}`, msg.ID).Fails(400, "transformation_failed").Mentions(want)
	}
	r.Got()
	setScript(ep, `delete w.payload.invoice`)
	s.advance(day)
	org.Settle()
	for _, a := range r.Arrivals() {
		must.Equal(t, "body", a.Body, `{"total":1200}`)
	}
	must.Equal(t, "arrivals", len(r.Arrivals()), 7)
}

func TestExceptionIsWithheldLikeAPayload(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	org := s.newAccount()
	app, ep, _ := svixuser.Subscribe(org, 200)
	ep.Patch("/transformation", `{"variables":{"token":"a long secret"}}`).Is(204)
	setScript(ep, `throw w.payload.invoice + " with " + w.env.token`)
	msg := app.Send("a")
	msg.AwaitAttempts(1).Mentions("in_1 with ***")
	wantHidden := func(reader svixuser.Resource) {
		t.Helper()
		for _, path := range []string{msg.Attempts().Path, ep.Path + "/health", "/v1/deliveries", "/v1/failures"} {
			got := reader.Root().Read(path).Mentions("script_error")
			got.Require(!strings.Contains(got.Body, "in_1"), "it has a part of the payload")
		}
	}
	blind := org.As(org.Root().Post("/v1/keys", `{"payloads":false}`).Is(201).Text("api_key"))
	wantHidden(blind)
	ep.As(blind.Token).Post("/transformation/simulate", `{"msgId":%q}`, msg.ID).Is(403)
	msg.Delete("/content").Is(204)
	wantHidden(org)
}

func TestCanceledRequestIsNeitherSentNorAFailure(t *testing.T) {
	s, _ := serve(t)
	app, ep, r := svixuser.Subscribe(s.newAccount(), 200)
	setScript(ep, `w.cancel = true`)
	msg := app.Deliver("a")
	msg.AwaitAttempts(1).Only().Has(`{"status":4,"statusText":"canceled"}`)
	ep.Read("/stats").Has(`{"canceled":1,"fail":0,"success":0,"pending":0}`)
	ep.Read("/msg?status=4").Lists(msg.ID)
	ep.Read("/msg?status=2").Lists()
	ep.Read("/health").Has(`{"failingSince":null,"cause":null}`)
	wantStatus(app, msg, "skipped", `{"failed":0,"skipped":1}`)
	app.Root().Read("/v1/dead-letters").Count(0)
	s.runTask(ep, "/recover", "").Has(`{"messagesSent":0}`)
	r.Got()

	ep.Patch("/transformation", `{"enabled":false}`).Is(204)
	msg.Resend(ep)
	r.AwaitMessage(msg)
	msg.AwaitAttempts(2)
	wantStatus(app, msg, "delivered", `{"delivered":1,"skipped":0}`)
	s.stopAndCheck()
}

// A credential reaches no other origin that a script has chosen.
func TestChangedURLIsRestrictedAndTakesNoCredential(t *testing.T) {
	s, org := serve(t, svixuser.Retries("none"))
	app, own, other, tokens := org.NewApp(), svixuser.NewReceiver(t, 200), svixuser.NewReceiver(t, 200), newTokenServer(t)
	ep := app.NewEndpoint(strings.Replace(own.URL, "//", "//user:password@", 1), `"headers":{"X-Key":"hush"}`)
	ep.Put("/oauth", `{%s}`, tokens.members()).Is(204)
	setScript(ep, `w.url = %q + "?to=***" + w.payload.invoice`, other.URL)
	app.Send("a").AwaitAttempts(1).Only().Has(`{"cause":"address_blocked"}`) // although the endpoint may reach loopback
	other.Got()

	s.restart("--portal-egress-allow=127.0.0.0/8")
	msg := app.Send("a")
	got := other.Await(1).SignedBy(ep.Secret())
	must.Equal(t, "request", []string{got.URL.RawQuery, got.Header.Get("Authorization"), got.Header.Get("X-Key")}, []string{"to=***in_1", "", ""})
	msg.AwaitAttempts(1).Only().Has(`{"url":%q}`, other.URL+"?to=***in_1")
	msg.As(app.CustomerToken(`"readOnly":true`)).AwaitAttempts(1).Only().Has(`{"url":"***"}`)
	own.Got()
}

func TestInvalidScriptIsRefused(t *testing.T) {
	s, org := serve(t, svixuser.Retries("none"))
	app, ep, r := svixuser.Subscribe(org, 200)
	ep.Patch("/transformation", `{"code":"function handler(w) {\n return w +; }"}`).Invalid("body", "code").Mentions("SyntaxError").Mentions("line 2")
	ep.Patch("/transformation", `{"code":"function transform(w) {}"}`).Invalid("body", "code").Mentions("named handler")
	ep.Patch("/transformation", `{"enabled":true}`).Invalid("body", "enabled")
	ep.Read("/transformation").Has(`{"code":null,"enabled":false}`)

	setScript(ep, `delete w.payload.invoice`)
	s.restart("--script-processes=0")
	app.Send("a").AwaitAttempts(1).Only().Has(`{"cause":"script_error"}`).Mentions("--script-processes")
	ep.Patch("/transformation", `{"enabled":true}`).Fails(400, "transformations_disabled")
	ep.Patch("/transformation", `{"enabled":false}`).Is(204)
	r.Got()
}

func TestMessageIsAcceptedWhateverItsParamsAndTheCustomersScript(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"))
	app, ep, r := svixuser.Subscribe(org, 200)
	params := func(raw string, bytes int) string {
		return fmt.Sprintf(`"transformationsParams":{%s"a":%q}`, raw, strings.Repeat("a", bytes))
	}
	setScript(ep, `w.payload = w.transformationsParams.a.length`)
	app.Send("a", params("", 17_000))
	must.Equal(t, "body", r.Await(1).Body, "17000")
	const limit = "transformationsParams have 70008 bytes; a script can read at most 65536"
	app.Send("a", params("", 70_000)).AwaitAttempts(1).Only().Has(`{"cause":"script_error"}`).Mentions(limit)
	ep.Post("/transformation/simulate", `{"eventType":"a","payload":{},%s}`, params("", 70_000)).Fails(400, "transformation_failed").Mentions(limit)

	setScript(ep, `w.rawPayload = w.transformationsParams.rawPayload + w.payload`)
	app.Send("a", params(`"rawPayload":"1",`, 70_000))
	must.Equal(t, "body of a script that reads no other parameter", r.Await(2).Body, "11")
}

func TestRedactingScriptNeverSendsTheOriginal(t *testing.T) {
	_, org := serve(t, svixuser.Retries("none"))
	app, ep, r := svixuser.Subscribe(org, 200)
	const form = `"transformationsParams":{"rawPayload":"id=1&ssn=2","headers":{"content-type":"application/x-www-form-urlencoded"}}`
	setScript(ep, `w.payload = {id: w.payload.id}`)
	wantWarning(sendPayload(app, `{}`, form).AwaitAttempts(1).Only(), "cannot read as JSON")
	got := r.Await(1)
	must.Equal(t, "type and body for a form", got.Header.Get("Content-Type")+" "+got.Body, "application/json {}")
	setScript(ep, `delete w.payload.ssn`)
	sendPayload(app, `{}`, form).AwaitAttempts(1).Only().Has(`{"cause":"script_error"}`).Mentions("a payload that is not JSON")
	sendPayload(app, `{}`, `"transformationsParams":{"rawPayload":"\ufeff{\"id\":1234567890123456789,\"ssn\":2}"}`)
	must.Equal(t, "body for JSON with a byte order mark", r.Await(2).Body, `{"id":1234567890123456789}`)
}

func TestLongestScriptIsAcceptedInAnyAlphabet(t *testing.T) {
	_, org := serve(t)
	ep := org.NewApp().NewEndpoint(svixuser.UnusedURL)
	company := func() svixuser.Resource { return ep }
	// On a slow machine, a few of these requests use up the work that one customer may cause.
	newCustomer := func() svixuser.Resource {
		app := org.NewApp()
		return app.NewEndpoint(svixuser.UnusedURL).As(app.CustomerToken())
	}
	const start = "function handler(w) { return w } //"
	variables := fmt.Sprintf(`{"a":"%s"}`, strings.Repeat(`\u0041`, 16_000))
	for _, char := range []string{"漢", `\u6f22`, "😀", `\ud83d\ude00`} {
		code := start + strings.Repeat(char, 51_200-len(start))
		for _, caller := range []func() svixuser.Resource{company, newCustomer} {
			caller().Patch("/transformation", `{"code":"%s","variables":%s}`, code, variables).Is(204)
			caller().Post("/transformation/simulate", `{"code":"%s","variables":%s,"eventType":"a","payload":{}}`, code, variables).Is(200)
			caller().Patch("/transformation", `{"code":"%s"}`, code+char).Invalid("body", "code")
		}
	}
}

func TestLargePayloadIsTransformed(t *testing.T) {
	_, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	setScript(ep, `w.payload = {text: w.payload.text.toUpperCase(), unit: w.transformationsParams.unit}`)
	msg := sendPayload(app, fmt.Sprintf(`{"text":%q}`, strings.Repeat("a", 1_000_000)), `"transformationsParams":{"unit":1}`)
	must.Equal(t, "the body is whole", r.Await(1).SignedBy(ep.Secret()).Body == fmt.Sprintf(`{"text":%q,"unit":1}`, strings.Repeat("A", 1_000_000)), true)
	kept := msg.AwaitAttempts(1).Only().Field("request").Has(`{"bodyTruncated":true}`)
	must.Equal(t, "kept bytes", len(kept.Text("body")), 20_000)
}

// A script is stopped at its limits, and does not reach the server.
func TestHostileScriptsAreStopped(t *testing.T) {
	_, org := serve(t)
	ep := org.NewApp().NewEndpoint(svixuser.UnusedURL)
	try := func(statements string) svixuser.Response {
		return ep.Post("/transformation/simulate", `{"eventType":"a","payload":{},"code":%q}`, "async function handler(w) {"+statements+"; return w }")
	}
	const late, large = "stopped after 100 ms", "more than 32 MiB"
	for statements, want := range map[string]string{
		`for (;;) try { for (;;); } catch {}`:                   late,
		`(function again() { again() })()`:                      "the transformation ", // its stack or its time ends first
		`w.payload = "x".repeat(4e8)`:                           large,
		`for (const all = [];;) all.push(new ArrayBuffer(1e7))`: "the transformation ", // in a virtual machine, page faults can use up its time first
		`/(a+)+$/.test("a".repeat(50) + "!")`:                   late,
		`Array.prototype.indexOf.call({length: 2 ** 40}, 1)`:    late,
		`"a".repeat(2e6).indexOf("a".repeat(1e5) + "b")`:        late,
		`for (;;) await 0`:                                      late,
		`await new Promise(() => {})`:                           "never settled",
		`w.payload = {get a() { for (;;); }}`:                   late,
		`await import("os")`:                                    "could not load module",
	} {
		try(statements).Fails(400, "transformation_failed").Mentions(want)
		try(`w.payload = 1`).Is(200).Has(`{"payload":"1"}`)
	}
	try(`w.payload = ["fetch", "require", "process", "std", "os", "setTimeout", "scriptArgs", "harness"].filter((name) => globalThis[name])`).Has(`{"payload":"[]"}`)
}

func TestEndpointsShareNoState(t *testing.T) {
	_, org := serve(t, "--script-processes=1")
	const leak = `w.payload = [globalThis.seen, ({}).seen].filter((v) => v && v !== w.url); globalThis.seen = Object.prototype.seen = w.url`
	app, first, a := svixuser.Subscribe(org, 200)
	b := svixuser.NewReceiver(t, 200)
	setScript(first, leak)
	setScript(app.NewEndpoint(b.URL), leak)
	for n := 1; n <= 4; n++ {
		app.Send("a")
		must.Equal(t, "what each script finds of the other", a.Await(n).Body+b.Await(n).Body, "[][]")
	}
}

package svixtest

import (
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// privateURL is outside the tests' --egress-allow. No test sends to it.
const privateURL = "http://10.1.2.3/hook"

func warningOf(r svixuser.Response) string { return r.Header.Get("X-Harepost-Warning") }

func wantHeaderWarning(r svixuser.Response, text string) {
	r.T.Helper()
	r.Require(strings.Contains(warningOf(r), text), "the warning is %q, and lacks %q", warningOf(r), text)
}

func TestBlockedURLIsRefusedWithItsRemedy(t *testing.T) {
	s, _ := serve(t)
	org, local := s.newAccount(), svixuser.NewReceiver(t, 200).URL
	app := org.NewApp()
	const remedy = "--egress-allow 127.0.0.0/8,10.0.0.0/8"
	app.Post("/endpoint", `{"url":%q}`, privateURL).Invalid("body", "url").Mentions(remedy)
	org.Post("/operational-webhook/endpoint", `{"url":%q,"disabled":true}`, privateURL).Invalid("body", "url").Mentions(remedy)
	org.Root().Post("/v1/fan-out/inbox", `{"name":"a","provider":"none","forwardTo":%q}`, privateURL).Invalid("body", "forwardTo").Mentions(remedy)

	ep := app.NewEndpoint(local)
	must.Equal(t, "the warning for an allowed URL", warningOf(ep.Patch("", `{"url":%q}`, local+"?2").Is(200)), "")
	wantHeaderWarning(ep.Put("/oauth", `{"tokenUrl":%q,"clientId":"c","clientSecret":"s"}`, privateURL).Is(204), "token URL is blocked")
	ep.Patch("", `{"url":%q}`, privateURL).Invalid("body", "url").Mentions(remedy)
	wantHeaderWarning(app.NewEndpoint(local).Patch("", `{"restricted":true}`).Is(200), "--trust-target")
}

func TestCustomerAndCompanyEachGetTheirOwnRemedy(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	app := s.newAccount().NewApp()
	customer := app.As(app.CustomerToken())
	local := svixuser.NewReceiver(t, 200).URL
	refusal := customer.Post("/endpoint", `{"url":%q}`, local).Invalid("body", "url").Mentions("must have a public address")
	app.NewEndpoint(local).Patch("", `{"restricted":true}`).Is(200)
	msg := app.Send("a")
	attempts := msg.As(customer.Token).AwaitAttempts(1).Mentions("must have a public address")
	app.Settle()
	conditions := customer.Read("/conditions").Mentions("its address must be public")
	for _, text := range []string{refusal.Body, attempts.Body, conditions.Body} {
		if strings.Contains(text, "trust") || strings.Contains(text, "--") || strings.Contains(text, "operator") {
			t.Errorf("the customer reads %s", text)
		}
	}
	app.Root().Read("/v1/conditions?kind=endpoint_failing").Mentions("--trust-target")
}

func TestCustomersEndpointMayBeOnThisMachineInDevelopment(t *testing.T) {
	s, _ := serve(t, "--dev")
	app, r := s.newAccount().NewApp(), svixuser.NewReceiver(t, 200)
	customer := app.As(app.CustomerToken())
	customer.NewEndpoint(r.URL)
	r.AwaitMessage(app.Send("a"))
	customer.Post("/endpoint", `{"url":"http://127.0.0.1:25/"}`).Invalid("body", "url")
}

func TestRotationReturnsTheKeyOnlyToLibrariesThatExpectIt(t *testing.T) {
	_, org := serve(t)
	app := org.NewApp()
	ep := app.NewEndpoint(svixuser.UnusedURL)
	rotate := func(as svixuser.Resource, agent string) svixuser.Response {
		return as.Do("POST", "/secret/rotate", `{"gracePeriodSeconds":0}`, "User-Agent", agent)
	}
	for _, agent := range []string{"svix-libs/2.8.0/javascript node/v22.1.0", "svix-libs/2.10.1/go", "svix-libs/3.0.0/python"} {
		must.Equal(t, "the key for "+agent, rotate(ep, agent).Is(200).Text("key"), ep.Secret())
	}
	for _, agent := range []string{"svix-libs/2.5.0/javascript", "svix-libs/1.99.1/go", "curl/8.5.0"} {
		rotate(ep, agent).Is(204)
	}
	rotate(ep.As(app.CustomerToken(`"capabilities":["ViewBase","ManageEndpointSecret"]`)), "svix-libs/2.8.0/javascript").Is(204)
	rotate(org.Create("/operational-webhook/endpoint", 201, svixuser.Member("url", svixuser.UnusedURL)), "svix-libs/2.8.0/javascript").Is(204)
}

func TestEmptyArrayIsReadAsEmptyMap(t *testing.T) {
	s, _ := serve(t)
	org := s.newAccount()
	app := org.NewApp(`"metadata":{"a":"b"}`)
	app.Put("", `{"name":"Shop","metadata":[]}`).Is(200).Has(`{"metadata":{}}`)
	app.Put("", `{"name":"Shop","metadata":["a"]}`).Invalid("body", "metadata")
	app.Patch("", `[]`).Is(200)
	app.Post("/msg", `{"eventType":"a","payload":[],"transformationsParams":[]}`).Is(202).Mentions(`"payload":{}`)
	ep := app.NewEndpoint(svixuser.UnusedURL, `"headers":{"X-A":"b"}`)
	ep.Put("/headers", `{"headers":[]}`).Is(204)
	ep.Read("/headers").Mentions(`"headers":{}`)
	org.Post("/event-type", `{"name":"a","description":"","schemas":[]}`).Is(201)

	org.Root().Post("/v1/send", `{"target":%q,"headers":[],"metadata":[],"delivery":[]}`, svixuser.NewReceiver(t, 200).URL).Is(202)
	org.Root().Post("/v1/deliveries/cancel", `{"filter":[]}`).Is(400).Mentions("{} matches everything")
}

func TestStripeInboxWarnsOfAPlaceholder(t *testing.T) {
	s, _ := serve(t)
	org := s.newAccount()
	in := org.NewInbox("stripe", `"secret":"placeholder"`)
	in.Settings.Read("").Mentions("lacks the prefix whsec_")
	fixed := in.Settings.Patch("", `{"secret":"whsec_real"}`).Is(200)
	fixed.Require(!strings.Contains(fixed.Body, "lacks the prefix"), "the warning has stayed")

	source := org.Root().Child("", "ingest/api/v1/source").Post("", `{"name":"Pay","type":"stripe","config":{"secret":"later"}}`).Is(201)
	wantHeaderWarning(source, "lacks the prefix whsec_")
}

func TestInboxWarnsThatItsResponseIsNoTemplate(t *testing.T) {
	s, _ := serve(t)
	org := s.newAccount()
	for text, warns := range map[string]bool{"{query.validationToken}": true, `{"challenge":"{body.challenge}"}`: true, `{"body":"ok"}`: false} {
		created := org.Post("/inbox", `{"name":"Graph","rules":{"check":"none","responseBody":%q}}`, text).Is(201)
		must.Equal(t, "the warning for "+text, strings.Contains(created.Body, "sent as it is"), warns)
	}
}

func TestBulkReplayAtAnInboxAcceptsATypeThatSelectsMany(t *testing.T) {
	s, _ := serve(t)
	in, r := s.newAccount().NewInbox("none"), svixuser.NewReceiver(t, 200)
	ep := in.NewEndpoint(r.URL)
	const types = 110
	for i := range types {
		in.Message(in.Public.Post("", `{"type":"customer.subscription.pending_update_%d"}`, 1000+i))
	}
	in.Settle()
	ep.Post("/bulk-replay", `{"since":%q,"eventTypes":["customer"]}`, s.timeIn(-time.Hour)).Is(202)
	ep.AwaitAttempts(2 * types)
}

func TestDeletingAnEventTypeMentionsItsSubscribers(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("paid", "unused")
	for _, members := range []string{`"eventTypes":["paid"]`, `"eventTypes":["paid"]`, `"eventTypes":null`} {
		org.NewApp().NewEndpoint(svixuser.UnusedURL, members)
	}
	org.Read("/event-type/paid?with_subscribers=true").Has(`{"subscribers":2}`)
	customer := org.As(org.NewApp().CustomerToken()).Read("/event-type/paid?with_subscribers=true")
	must.Equal(t, "the subscribers that a customer sees", customer.Object["subscribers"], nil)
	wantHeaderWarning(org.Delete("/event-type/paid?expunge=true").Is(204), "2 endpoints still subscribe")
	must.Equal(t, "the warning without subscribers", warningOf(org.Delete("/event-type/unused").Is(204)), "")
}

func TestSupportSeesTheLineOfAnExceptionAndTheServersOwnMessages(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	org := s.newAccount()
	app, ep, _ := svixuser.Subscribe(org, 200)
	support := org.Root().Post("/v1/keys", `{"scope":"support"}`).Is(201).Text("api_key")
	for statements, want := range map[string]string{
		`throw new Error(w.payload.invoice)`: "the transformation failed: *** (line ",
		`return w.payload.invoice`:           "handler returned a string",
		`w.method = w.payload.invoice`:       "method must be POST, PUT or PATCH: ***",
	} {
		setScript(ep, "%s", statements)
		got := app.Send("a").As(support).AwaitAttempts(1).Mentions(want)
		got.Require(!strings.Contains(strings.ToLower(got.Body), "in_1"), "it has the script's data")
	}
}

package svixtest

import (
	"strings"
	"testing"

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

func TestBlockedURLIsAcceptedWithItsRemedy(t *testing.T) {
	s, _ := serve(t)
	org, local := s.newAccount(), svixuser.NewReceiver(t, 200).URL
	app := org.NewApp()
	const remedy = "--egress-allow 10.0.0.0/8"
	wantHeaderWarning(app.Post("/endpoint", `{"url":%q}`, privateURL).Is(201), remedy)
	wantHeaderWarning(org.Post("/operational-webhook/endpoint", `{"url":%q,"disabled":true}`, privateURL).Is(201), remedy)
	org.NewInbox("none", svixuser.Member("forwardTo", privateURL)).Settings.Read("").Mentions(remedy)

	ep := app.NewEndpoint(local)
	must.Equal(t, "the warning for an allowed URL", warningOf(ep.Patch("", `{"url":%q}`, local+"?2").Is(200)), "")
	wantHeaderWarning(ep.Put("/oauth", `{"tokenUrl":%q,"clientId":"c","clientSecret":"s"}`, privateURL).Is(204), "token URL is blocked")
	wantHeaderWarning(app.NewEndpoint(local).Patch("", `{"url":%q}`, privateURL).Is(200), remedy)
	wantHeaderWarning(app.NewEndpoint(local).Patch("", `{"restricted":true}`).Is(200), "--trust-target")
}

func TestCustomerAndCompanyEachGetTheirOwnRemedy(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	app := s.newAccount().NewApp()
	customer := app.As(app.CustomerToken())
	created := customer.Post("/endpoint", `{"url":%q}`, svixuser.NewReceiver(t, 200).URL).Is(201)
	wantHeaderWarning(created, "must have a public address")
	msg := app.Send("a")
	attempts := msg.As(customer.Token).AwaitAttempts(1).Mentions("must have a public address")
	app.Settle()
	conditions := customer.Read("/conditions").Mentions("its address must be public")
	for _, text := range []string{warningOf(created), attempts.Body, conditions.Body} {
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

func TestOtherValueOfAFixedFieldIsRefused(t *testing.T) {
	s, _ := serve(t)
	org := s.newAccount()
	org.NewEventTypes("paid")
	app := org.NewApp()
	ep, paid := app.NewEndpoint(svixuser.UnusedURL), org.Child("/event-type", "paid")
	for _, c := range []struct {
		object             svixuser.Resource
		field, same, other string
	}{
		{app, "id", app.ID, org.NewApp().ID},
		{ep, "id", ep.ID, app.NewEndpoint(svixuser.UnusedURL).ID},
		{ep, "secret", ep.Secret(), svixuser.NewSecret()},
		{paid, "name", "paid", "settled"},
	} {
		c.object.Patch("", `{%q:%q}`, c.field, c.other).Invalid("body", c.field).Mentions("cannot be changed")
		c.object.Patch("", `{%q:%q,"unknown":1}`, c.field, c.same).Is(200)
	}
	secret := svixuser.NewSecret()
	for _, status := range []int{201, 200} {
		app.Put("/endpoint/erp", `{"url":%q,"uid":"erp","secret":%q}`, svixuser.UnusedURL, secret).Is(status)
	}
	must.Equal(t, "the secret from a PUT", app.Child("/endpoint", "erp").Secret(), secret)

	queues := org.Root().Child("/v1", "queues")
	queues.Post("", `{"name":"mail"}`).Is(201)
	queues.Patch("/mail", `{"name":"post"}`).Is(400).Mentions("cannot be changed")
	queues.Patch("/mail", `{"name":"mail"}`).Is(200)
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

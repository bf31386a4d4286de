package svixtest

import (
	"testing"
	"time"

	"github.com/harepost/harepost/test/svixuser"
)

const ping = `{"eventType":"svix.ping"}`

func TestCustomerTestEventPassesFiltersAndIsNotRetried(t *testing.T) {
	_, org := serve(t, svixuser.Retries("1ms"))
	org.NewEventTypes("bare", "subscribed")
	org.Post("/event-type", `{"name":"a","description":"d","schemas":{"1":{"examples":[{"n":1}]}}}`).Is(201)
	app, r, other := org.NewApp(), svixuser.NewReceiver(t, 500), svixuser.NewReceiver(t, 200)
	ep := app.NewEndpoint(r.URL, `"eventTypes":["subscribed"],"channels":["eu"]`).As(app.CustomerToken())
	app.NewEndpoint(other.URL)
	var sent []svixuser.Resource
	for name, want := range map[string]string{"a": `{"n":1}`, "bare": `{"test":true}`, "svix.ping": `{"success":true}`} {
		msg := app.Child("/msg", ep.Post("/send-test", `{"eventType":%q}`, name).Is(202).Text("id"))
		r.AwaitMessage(msg).SignedBy(ep.Secret()).JSON().Has("%s", want)
		sent = append(sent, msg)
	}
	org.Settle()
	r.Got(sent...)
	other.Got()
}

func TestTestEventNeedsPermissionAndEnabledEndpoint(t *testing.T) {
	_, org := serve(t)
	org.Post("/event-type", `{"name":"hidden","description":"d","featureFlag":"beta"}`).Is(201)
	app, ep, r := svixuser.Subscribe(org, 200)
	ep.As(app.CustomerToken(`"readOnly":true`)).Post("/send-test", ping).Is(403)
	ep.As(org.NewApp().CustomerToken()).Post("/send-test", ping).NotFound()
	for _, name := range []string{"hidden", "unknown"} {
		ep.As(app.CustomerToken()).Post("/send-test", `{"eventType":%q}`, name).Is(404).Has(`{"detail":"there is no such event type"}`)
	}
	app.NewEndpoint(r.URL, `"disabled":true`).Post("/send-test", ping).Is(400).Mentions("disabled")
	app.Read("/msg").Lists()
	ep.As(app.CustomerToken(`"featureFlags":["beta"]`)).Post("/send-test", `{"eventType":"hidden"}`).Is(202)
}

func TestTestEventsAreLimitedForEachApplication(t *testing.T) {
	s, org := serve(t)
	_, ep, _ := svixuser.Subscribe(org, 200)
	_, other, _ := svixuser.Subscribe(org, 200)
	for range 10 {
		ep.Post("/send-test", ping).Is(202)
	}
	last := ep.Post("/send-test", ping)
	for i := 0; i < 10 && last.Status == 202; i++ { // the limit refills meanwhile on a slow machine
		last = ep.Post("/send-test", ping)
	}
	last.Fails(429, "rate_limited").Mentions("test events")
	other.Post("/send-test", ping).Is(202)
	s.advance(6 * time.Second)
	ep.Post("/send-test", ping).Is(202)
}

func TestTestEventsAreMarkedInEveryViewAndRequest(t *testing.T) {
	_, org := serve(t)
	app, ep, r := svixuser.Subscribe(org, 200)
	marks := map[string]any{ // by message
		app.Send("a").ID: nil,
		ep.Post("/send-test", ping).Is(202).Has(`{"test":true}`).Text("id"):    true,
		ep.Post("/send-example", ping).Is(200).Has(`{"test":true}`).Text("id"): true,
	}
	org.Settle()
	for id := range marks {
		app.Child("/msg", id).Resend(ep)
	}
	attempts := ep.AwaitAttempts(6).Items()
	for _, a := range r.Arrivals() {
		if got := a.Header.Get("X-Harepost-Test"); (got == "true") != (marks[a.ID()] == true) {
			t.Errorf("%s has the mark %v, and arrived with the header %q", a.ID(), marks[a.ID()], got)
		}
	}
	for _, m := range append(app.Read("/msg").Count(3).Items(), ep.Read("/msg").Count(3).Items()...) {
		m.Require(m.Object["test"] == marks[m.Text("id")], "the message has the wrong mark")
	}
	for _, a := range attempts {
		a.Require(a.Object["test"] == marks[a.Text("msgId")], "the attempt has the wrong mark")
	}
}

func TestTestEventSendsTheExampleThatItsTypeShows(t *testing.T) {
	_, org := serve(t)
	const schema = `{"$ref":"#/$defs/a","$defs":{"a":{"properties":{"id":{"example":"ord_1"},"n":{"type":"integer"}}}}}`
	const want = `{"id":"ord_1","n":1}`
	org.Post("/event-type", `{"name":"a","description":"d","schemas":{"1":%s}}`, schema).Is(201)
	app, ep, r := svixuser.Subscribe(org, 200)
	org.As(app.CustomerToken()).Read("/event-type/a?with_example=true").Has(`{"example":{"payload":%s,"source":"fields","version":"1"}}`, want)
	org.Get("/event-type/a?with_example=maybe").Is(400).Mentions("with_example")
	msg := app.Child("/msg", ep.Post("/send-test", `{"eventType":"a"}`).Is(202).Text("id"))
	r.AwaitMessage(msg).JSON().Has("%s", want)
}

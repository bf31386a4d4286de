package svixtest

import (
	"testing"
	"time"
)

const ping = `{"eventType":"svix.ping"}`

func TestCustomerTestEventPassesFiltersAndIsNotRetried(t *testing.T) {
	_, org := serve(t, retries("1ms"))
	org.newEventTypes("bare", "subscribed")
	org.post("/event-type", `{"name":"a","description":"d","schemas":{"1":{"examples":[{"n":1}]}}}`).is(201)
	app, r, other := org.newApp(), newReceiver(t, 500), newReceiver(t, 200)
	ep := app.newEndpoint(r.url, `"eventTypes":["subscribed"],"channels":["eu"]`).as(app.customerToken())
	app.newEndpoint(other.url)
	var sent []resource
	for name, want := range map[string]string{"a": `{"n":1}`, "bare": `{"test":true}`, "svix.ping": `{"success":true}`} {
		msg := app.child("/msg", ep.post("/send-test", `{"eventType":%q}`, name).is(202).text("id"))
		r.awaitMessage(msg).signedBy(ep.secret()).json().has("%s", want)
		sent = append(sent, msg)
	}
	org.settle()
	r.got(sent...)
	other.got()
}

func TestTestEventNeedsPermissionAndEnabledEndpoint(t *testing.T) {
	_, org := serve(t)
	org.post("/event-type", `{"name":"hidden","description":"d","featureFlag":"beta"}`).is(201)
	app, ep, r := subscribe(org, 200)
	ep.as(app.customerToken(`"readOnly":true`)).post("/send-test", ping).is(403)
	ep.as(org.newApp().customerToken()).post("/send-test", ping).notFound()
	for _, name := range []string{"hidden", "unknown"} {
		ep.as(app.customerToken()).post("/send-test", `{"eventType":%q}`, name).is(404).has(`{"detail":"Entity not found"}`)
	}
	app.newEndpoint(r.url, `"disabled":true`).post("/send-test", ping).is(400).mentions("disabled")
	app.read("/msg").lists()
	ep.as(app.customerToken(`"featureFlags":["beta"]`)).post("/send-test", `{"eventType":"hidden"}`).is(202)
}

func TestTestEventsAreLimitedForEachApplication(t *testing.T) {
	s, org := serve(t)
	_, ep, _ := subscribe(org, 200)
	_, other, _ := subscribe(org, 200)
	for range 10 {
		ep.post("/send-test", ping).is(202)
	}
	last := ep.post("/send-test", ping)
	for i := 0; i < 10 && last.status == 202; i++ { // the limit refills meanwhile on a slow machine
		last = ep.post("/send-test", ping)
	}
	last.fails(429, "rate_limited").mentions("test events")
	other.post("/send-test", ping).is(202)
	s.advance(6 * time.Second)
	ep.post("/send-test", ping).is(202)
}

package svixtest

import (
	"testing"
	"time"
)

const managementOrg = "org_00000000000SvixManagement00"

// An operator receives the operational webhooks of an organization.
type operator struct {
	*receiver
	secret string
	seen   int
}

// newOperator subscribes through the management organization, as on Svix's own server.
func newOperator(s *testServer, org resource, members ...string) *operator {
	r := newReceiver(s.t, 200)
	ep := s.org(managementOrg).newApp(member("uid", org.id)).newEndpoint(r.url, members...)
	return &operator{receiver: r, secret: ep.secret()}
}

// next waits for the next event, which must have the given type, and returns its data.
func (o *operator) next(eventType string) response {
	o.t.Helper()
	o.seen++
	return o.await(o.seen).signedBy(o.secret).json().has(`{"type":%q}`, eventType).field("data")
}

func TestCase73EndpointChangesAreReported(t *testing.T) {
	s, org := serve(t)
	o := newOperator(s, org)
	s.newOrg().newApp().newEndpoint(unusedURL) // another organization's change is not reported
	app := org.newApp(`"uid":"shop"`)
	ep := app.newEndpoint(unusedURL, `"uid":"erp"`)
	want := object{"appId": app.id, "appUid": "shop", "endpointId": ep.id, "endpointUid": "erp"}
	o.next("endpoint.created").hasFields(want)
	ep.put("", `{"url":"%s/2","uid":"erp"}`, unusedURL).is(200)
	o.next("endpoint.updated").hasFields(want)
	ep.patch("", `{"disabled":true}`).is(200)
	o.next("endpoint.updated").hasFields(want)
	ep.post("/secret/rotate", `{}`).is(204)
	o.next("endpoint.updated").hasFields(want)
	ep.put("/headers", `{"headers":{"X-A":"is not reported"}}`).is(204)
	ep.delete("").is(204)
	o.next("endpoint.deleted").hasFields(want)
}

// checkFailureEvents fails a message four times, and checks the event after its last attempt.
func checkFailureEvents(t *testing.T, lastStatus int, lastEvent string) {
	s, org := serve(t, retries("10ms,10ms,10ms,1h"))
	o := newOperator(s, org)
	app, ep, _ := subscribe(org, 500, 500, 500, 502, lastStatus)
	o.next("endpoint.created")
	msg := app.send("a", `"eventId":"evt-1"`)
	for i, event := range []string{"message.attempt.failing", lastEvent} {
		data := o.next(event).has(`{"appId":%q,"msgId":%q,"msgEventId":"evt-1","endpointId":%q}`, app.id, msg.id, ep.id)
		last := msg.awaitAttempts(4 + i).items()[0]
		reported := data.field("lastAttempt").has(`{"id":%q,"responseStatusCode":%v}`, last.text("id"), last.object["responseStatusCode"])
		equal(t, "time of the last attempt", reported.time("timestamp"), last.time("timestamp"))
		s.advance(2 * time.Hour)
	}
}

func TestCase74FailingAndThenExhaustedAreReported(t *testing.T) {
	checkFailureEvents(t, 500, "message.attempt.exhausted")
}

func TestSuccessAfterFourFailuresIsReported(t *testing.T) {
	checkFailureEvents(t, 200, "message.attempt.recovered")
}

func TestCase75OperationalEventTypesExist(t *testing.T) {
	s, org := serve(t)
	s.org(managementOrg).read("/event-type").lists("endpoint.created", "endpoint.deleted", "endpoint.disabled",
		"endpoint.updated", "message.attempt.exhausted", "message.attempt.failing", "message.attempt.recovered")
	org.read("/event-type").lists()
	o := newOperator(s, org, `"filterTypes":["endpoint.deleted"]`)
	org.newApp().newEndpoint(unusedURL).delete("").is(204)
	o.next("endpoint.deleted")
}

func TestOperationalEndpointOfAccountGetsEvents(t *testing.T) {
	_, org := serve(t)
	r := newReceiver(t, 200)
	own := org.child("", "operational-webhook").newEndpoint(r.url, `"filterTypes":["endpoint.created"]`)
	org.read("/app").lists()
	o := operator{receiver: r, secret: own.secret()}
	ep := org.newApp().newEndpoint(unusedURL)
	o.next("endpoint.created").has(`{"endpointId":%q}`, ep.id)
}

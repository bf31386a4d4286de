package svixtest

import (
	"strings"
	"testing"
	"time"
)

// sampleRetries keeps the retry of a sample planned until a test steps the clock.
const sampleRetries = "--svix-retry-schedule=2h"

// A sample is an application that uses each kind of record, with the responses that describe it.
type sample struct {
	Token     string
	UID       string
	Keys      []string          // verify the requests of the endpoint "failing"
	Responses map[string]object // to GET requests, by path
	Replays   map[string]object // to POST requests with the uid as idempotency key, by path
}

func writeSample(org resource, uid string) *sample {
	t := org.t
	t.Helper()
	org.post("/event-type", `{"name":%q,"description":"d","featureFlag":"beta","deprecated":true,"schemas":%s}`, uid, schemas).is(201)
	app := org.newApp(member("uid", uid), `"rateLimit":5,"metadata":{"plan":"gold"}`)
	good := newReceiver(t, 200)
	healthy, deleted := app.newEndpoint(good.url, `"uid":"healthy"`), app.newEndpoint(good.url)
	failing := app.newEndpoint(strings.Replace(newReceiver(t, 500).url, "//", "//ann:secret@", 1),
		`"uid":"failing","description":"ERP","rateLimit":100,"channels":["eu"],"metadata":{"a":"1"}`,
		`"headers":{"X-Region":"eu","X-Api-Key":"hidden"},"eventTypes":["`+uid+`"]`)
	private, public := newKeyPair(t)
	s := &sample{Token: org.token, UID: uid, Keys: []string{failing.secret(), public}}
	failing.post("/secret/rotate", `{"key":%q}`, private).is(204)

	retrying := app.send(uid, `"eventId":"retrying","channels":["eu"]`)
	retrying.awaitAttempts(3)
	deleted.delete("").is(204)
	expunged := app.send(uid, `"channels":["eu"]`)
	expunged.awaitAttempts(2)
	expunged.resend(failing)
	expunged.delete("/attempt/" + expunged.awaitAttempts(3).keys()[0] + "/content").is(204)
	expunged.delete("/content").is(204)
	app.send("raw", `"payloadRetentionPeriod":5,"transformationsParams":{"rawPayload":"a,b"}`)
	org.newApp().delete("").is(204)

	base := "/app/" + uid
	s.Replays = map[string]object{}
	for route, status := range map[string]int{base + "/endpoint": 201, base + "/msg": 202} {
		s.Replays[route] = org.keyed(uid).post(route, anyCreate).is(status).object
	}
	healthy.awaitAttempts(4)
	// The sample outlives its receivers, whose ports may then belong to other programs.
	healthy.patch("", `{"url":%q}`, unusedURL).is(200)
	failing.patch("", `{"url":"https://ann:secret@shop.example.test/"}`).is(200)

	s.Responses = map[string]object{"/event-type/" + uid: org.read("/event-type/" + uid).object}
	for below := range strings.FieldsSeq(`/ /endpoint /endpoint/healthy/secret /endpoint/failing/secret
		/endpoint/failing/headers /endpoint/healthy/stats /endpoint/failing/stats /endpoint/healthy/msg
		/endpoint/failing/msg?status=2 /endpoint/failing/msg?status=3 /msg /msg?channel=eu /msg?event_types=raw
		/msg/retrying/endpoint /attempt/msg/retrying /attempt/endpoint/failing /attempt/endpoint/failing?status=2
		/attempt/endpoint/healthy?channel=eu /attempt/endpoint/healthy?status_code_class=200`) {
		s.Responses[base+below] = org.read(base + below).object
	}
	return s
}

// check compares a server's responses with the recorded ones. New fields are allowed.
func (s *sample) check(t *testing.T, address string) {
	t.Helper()
	org := apiAt(t, address, s.Token)
	org.retry503 = true
	for route, want := range s.Replays {
		org.keyed(s.UID).post(route, anyCreate).hasFields(want)
	}
	for route, want := range s.Responses {
		got := org.read(route)
		items, isList := want["data"].([]any)
		if !isList {
			got.hasFields(want)
			continue
		}
		for i, item := range got.count(len(items)).items() {
			item.hasFields(items[i].(object))
		}
	}
}

// redirect points the failing endpoint at a new receiver. The returned function waits for the
// message "retrying" there.
func (s *sample) redirect(org resource) (await func()) {
	t, app, r := org.t, org.child("/app", s.UID), newReceiver(org.t, 200)
	app.patch("/endpoint/failing", `{"url":%q}`, r.url).is(200)
	return func() {
		t.Helper()
		got := r.await(1).signedBy(s.Keys...)
		equal(t, "id, body and header", []string{got.id(), got.body, got.Header.Get("X-Api-Key")},
			[]string{app.read("/msg/retrying").text("id"), payload, "hidden"})
	}
}

// resume checks the samples on a server, and then lets their planned retries succeed.
func (s *testServer) resume(samples ...*sample) {
	s.t.Helper()
	var waits []func()
	for _, sample := range samples {
		sample.check(s.t, s.address)
		waits = append(waits, sample.redirect(s.api(sample.Token)))
	}
	s.advance(3 * time.Hour)
	for _, wait := range waits {
		wait()
	}
	s.api("").settle()
}

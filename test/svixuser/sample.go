package svixuser

import (
	"crypto/rand"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/must"
)

// SampleRetries keeps the retry of a sample planned until a test steps the clock.
const SampleRetries = "--svix-retry-schedule=2h"

// A Sample is an application that uses each kind of record, with the responses that describe it.
type Sample struct {
	Token     string
	UID       string
	Keys      []string          // verify the requests of the endpoint "failing"
	Responses map[string]Object // to GET requests, by path
	Replays   map[string]Object // to POST requests with the uid as idempotency key, by path
}

func WriteSample(org Resource, uid string) *Sample {
	t := org.T
	t.Helper()
	org.Post("/event-type", `{"name":%q,"description":"d","featureFlag":"beta","deprecated":true,"schemas":%s}`, uid, Schemas).Is(201)
	app := org.NewApp(Member("uid", uid), `"rateLimit":5,"metadata":{"plan":"gold"}`)
	good := NewReceiver(t, 200)
	healthy, deleted := app.NewEndpoint(good.URL, `"uid":"healthy"`), app.NewEndpoint(good.URL)
	failing := app.NewEndpoint(strings.Replace(NewReceiver(t, 500).URL, "//", "//ann:secret@", 1),
		`"uid":"failing","description":"ERP","rateLimit":100,"channels":["eu"],"metadata":{"a":"1"}`,
		`"headers":{"X-Region":"eu","X-Api-Key":"hidden"},"eventTypes":["`+uid+`"]`)
	private, public := NewKeyPair(t)
	s := &Sample{Token: org.Token, UID: uid, Keys: []string{failing.Secret(), public}}
	failing.Post("/secret/rotate", `{"key":%q}`, private).Is(204)

	retrying := app.Send(uid, `"eventId":"retrying","channels":["eu"]`)
	retrying.AwaitAttempts(3)
	deleted.Delete("").Is(204)
	expunged := app.Send(uid, `"channels":["eu"]`)
	expunged.AwaitAttempts(2)
	expunged.Resend(failing)
	expunged.Delete("/attempt/" + expunged.AwaitAttempts(3).Keys()[0] + "/content").Is(204)
	expunged.Delete("/content").Is(204)
	app.Send("raw", `"payloadRetentionPeriod":5,"transformationsParams":{"rawPayload":"a,b"}`)
	org.NewApp().Delete("").Is(204)

	base := "/app/" + uid
	s.Replays = map[string]Object{}
	for route, status := range map[string]int{base + "/endpoint": 201, base + "/msg": 202} {
		s.Replays[route] = org.Keyed(uid).Post(route, CreateBody(route)).Is(status).Object
	}
	healthy.AwaitAttempts(4)
	// The sample outlives its receivers, whose ports may then belong to other programs.
	healthy.Patch("", `{"url":%q}`, UnusedURL).Is(200)
	failing.Patch("", `{"url":"https://ann:secret@shop.example.test/"}`).Is(200)

	s.Responses = map[string]Object{"/event-type/" + uid: org.Read("/event-type/" + uid).Object}
	for below := range strings.FieldsSeq(`/ /endpoint /endpoint/healthy/secret /endpoint/failing/secret
		/endpoint/failing/headers /endpoint/healthy/stats /endpoint/failing/stats /endpoint/healthy/msg
		/endpoint/failing/msg?status=2 /endpoint/failing/msg?status=3 /msg /msg?channel=eu /msg?event_types=raw
		/msg/retrying/endpoint /attempt/msg/retrying /attempt/endpoint/failing /attempt/endpoint/failing?status=2
		/attempt/endpoint/healthy?channel=eu /attempt/endpoint/healthy?status_code_class=200`) {
		s.Responses[base+below] = org.Read(base + below).Object
	}
	return s
}

// Check compares a server's responses with the recorded ones. New fields are allowed.
func (s *Sample) Check(t *testing.T, address string) {
	t.Helper()
	org := APIAt(t, address, s.Token)
	org.Retry503 = true
	for route, want := range s.Replays {
		org.Keyed(s.UID).Post(route, CreateBody(route)).HasFields(want)
	}
	for route, want := range s.Responses {
		got := org.Read(route)
		if strings.HasSuffix(route, "/failing/stats") && want["fail"] == 4.0 && got.Object["fail"] == 3.0 {
			got.Object["fail"] = 4.0 // up to release 0.10.0, the cancellation by the expunge counts as a failed attempt
		}
		items, isList := want["data"].([]any)
		if !isList {
			got.HasFields(want)
			continue
		}
		for i, item := range got.Count(len(items)).Items() {
			item.HasFields(items[i].(Object))
		}
	}
}

// Redirect points the failing endpoint at a new receiver. The returned function waits for the
// message "retrying" there.
func (s *Sample) Redirect(org Resource) (await func()) {
	t, app, r := org.T, org.Child("/app", s.UID), NewReceiver(org.T, 200)
	app.Patch("/endpoint/failing", `{"url":%q}`, r.URL).Is(200)
	return func() {
		t.Helper()
		got := r.Await(1).SignedBy(s.Keys...)
		must.Equal(t, "id, body and header", []string{got.ID(), got.Body, got.Header.Get("X-Api-Key")},
			[]string{app.Read("/msg/retrying").Text("id"), Payload, "hidden"})
	}
}

const Schemas = `{"1":{"type":"object","properties":{"id":{"type":"string"}},"required":["id"]}}`

// StoreConfidential stores a random value in each place that encryption covers, and returns the
// values by place.
func StoreConfidential(org Resource) map[string]string {
	secret, header, password, content, reply := RandomBase64(24), rand.Text(), rand.Text(), rand.Text(), rand.Text()
	target := Listen(org.T, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, reply) })
	app := org.NewApp().Keyed("stores the responses too")
	ep := app.NewEndpoint(strings.Replace(target, "//", "//ann:"+password+"@", 1),
		Member("secret", "whsec_"+secret), `"headers":{`+Member("X-Api-Key", header)+`}`)
	app.Post("/msg", `{"eventType":"a","payload":{"card":%q}}`, content).Is(202)
	ep.AwaitAttempts(1).Only().Has(`{"response":%q}`, reply)
	return map[string]string{"secret": secret, "header": header, "password": password, "payload": content, "response": reply}
}

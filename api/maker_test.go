package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/must"
)

// wantWithheld fails unless a callback has a status, but nothing else of a receiver's response.
func wantWithheld(t *testing.T, what string, got received, status int) {
	t.Helper()
	// The receiver's body in clear text and in base64, and one of its headers.
	leaks := slices.ContainsFunc([]string{"thank you", "dGhhbmsgeW91", "Content-Length"}, func(s string) bool { return strings.Contains(got.body, s) })
	if leaks || !strings.Contains(got.body, fmt.Sprintf(`"status":%d`, status)) || !strings.Contains(got.body, `"withheld":"the key`) ||
		!strings.Contains(got.body, `runcated":true`) {
		t.Errorf("%s: the callback is %s", what, got.body)
	}
}

// No callback brings a receiver's headers or body to a key without payload access.
func TestCallbacksOfABarredKeyHaveOnlyTheStatus(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	good, bad, reports := startReceiver(t, 200), startReceiver(t, 404), startReceiver(t, 200)
	s.do("PUT", "/v1/credentials/erp", key, credentialFor(startTokenServer(t), originOf(good.url), originOf(bad.url))).want(201)
	sender, senderID := s.keyWith(key, `{"scope":"send","payloads":false}`)
	full, _ := s.keyWith(key, `{"payloads":false}`)
	send := func(target *receiver, field, more string) string {
		return `{"target":"` + target.url + `","delivery":{"timeout_ms":30000},"` + field + `":{"target":"` + reports.url + `","delivery":{"timeout_ms":30000}}` + more + `}`
	}
	const credential, warning = `,"credential":"erp"`, "has no payload access"

	for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
		s.do("POST", "/v1/send", sender, send(good, "callback", credential+`,"method":"`+method+`"`)).wantParts(202, warning)
		must.Equal(t, "the token of a "+method, good.next(t).header.Get("Authorization"), "Bearer t1")
		wantWithheld(t, method, reports.next(t), 200)
	}
	s.do("POST", "/v1/send", sender, send(good, "callback", "")).wantParts(202, warning)
	wantWithheld(t, "without a credential", reports.next(t), 200)
	s.do("POST", "/v1/send/batch", sender, "["+send(good, "callback", credential)+"]").wantParts(202, warning)
	wantWithheld(t, "a batch", reports.next(t), 200)
	s.do("PUT", "/v1/schedules/a", full, `{"cron":"`+rarely+`","send":`+send(good, "callback", credential)+`}`).wantParts(201, warning)
	s.do("PATCH", "/v1/schedules/a", key, `{"send_change":{"delivery":{"max_attempts":2}}}`).want(200)
	s.do("POST", "/v1/schedules/a/run", key, "").want(202)
	wantWithheld(t, "a schedule", reports.next(t), 200)

	callback := "Upstash-Callback: " + reports.url
	s.do("POST", "/v2/topics/g/endpoints", key, `{"endpoints":[{"url":"`+good.url+`"}]}`).want(200)
	for _, path := range []string{"/v2/publish/" + good.url, "/v2/enqueue/q/" + good.url, "/v2/publish/g"} {
		must.Equal(t, path, s.do("POST", path, sender, "", callback).status, 200)
		wantWithheld(t, path, reports.next(t), 200)
	}
	batch := `[{"destination":"` + good.url + `","headers":{"Upstash-Callback":"` + reports.url + `"}}]`
	must.Equal(t, "/v2/batch", s.do("POST", "/v2/batch", sender, batch).status, 200)
	wantWithheld(t, "a batch of /v2", reports.next(t), 200)
	s.do("POST", "/v2/schedules/"+good.url, full, "", callback, "Upstash-Cron: "+rarely, "Upstash-Schedule-Id: b").want(200)
	s.do("POST", "/v1/schedules/b/run", key, "").want(202)
	wantWithheld(t, "a schedule of /v2", reports.next(t), 200)

	id := s.sendOK(sender, send(bad, "failure_callback", credential))
	wantWithheld(t, "a failure", reports.next(t), 404)
	s.do("GET", "/v1/deliveries/"+id, key, "").wantParts(200, "thank you")
	s.do("DELETE", "/v1/keys/"+senderID, key, "").wantParts(204)
	s.do("POST", "/v1/deliveries/"+id+"/replay", key, "").want(202)
	wantWithheld(t, "a replay after the revocation", reports.next(t), 404)

	allowed, _ := s.keyWith(key, `{"scope":"send"}`)
	if r := s.do("POST", "/v1/send", allowed, send(good, "callback", credential)); r.status != 202 || strings.Contains(r.body, warning) {
		t.Errorf("a key that may read responses gets %s", r.body)
	}
	var body client.CallbackBody
	must.NoError(t, json.Unmarshal([]byte(reports.next(t).body), &body))
	must.Equal(t, "its response", [2]string{body.Response.Body, body.Response.Withheld}, [2]string{"thank you", ""})
}

func TestCallbackOfABarredKeyDoesNotQuoteTheTokenServer(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	tokens := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"error":"invalid_client","error_description":"tenant 4711 is locked"}`, http.StatusBadRequest)
	}))
	t.Cleanup(tokens.Close)
	reports := startReceiver(t, 200)
	s.do("PUT", "/v1/credentials/erp", key, credentialFor(tokens.URL, tokens.URL)).want(201)
	barred, _ := s.keyWith(key, `{"scope":"send","payloads":false}`)
	for _, sender := range []string{key, barred} {
		s.sendOK(sender, `{"target":"`+tokens.URL+`","credential":"erp","delivery":{"max_attempts":1},"callback":{"target":"`+reports.url+`"}}`)
		if got := reports.next(t).body; !strings.Contains(got, `"error":"oauth_failure: `) || strings.Contains(got, "is locked") != (sender == key) {
			t.Errorf("barred: %t; the callback is %s", sender == barred, got)
		}
	}
}

// Everything that a key has created names that key, so that it can be listed and canceled after a revocation.
func TestEveryKindOfWorkNamesItsKey(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	maker, id := s.keyWith(key, `{}`)
	target := startReceiver(t, 200)
	named, now := `"key_id":"`+id+`"`, `{"target":"`+target.url+`"`
	later := now + `,"delay_ms":3600000`
	listed := func(path string) (n int) {
		t.Helper()
		r := s.do("GET", path+"key_id="+id, key, "")
		if n = len(r.want(200)["data"].([]any)); strings.Count(r.body, named) != n {
			t.Errorf("%s has %s", path, r.body)
		}
		return n
	}
	s.do("POST", "/api/v1/app", key, `{"name":"a","uid":"a"}`).want(201)
	s.do("POST", "/api/v1/app/a/endpoint", key, `{"url":"`+target.url+`","uid":"e"}`).want(201)
	s.do("POST", "/v2/topics/g/endpoints", key, `{"endpoints":[{"url":"`+target.url+`"}]}`).want(200)
	others := s.sendOK(key, later+`,"queue":"shared"}`)
	s.do("PUT", "/v1/schedules/others", key, `{"cron":"`+rarely+`","send":`+now+`}}`).want(201)

	deliveries := 0
	for _, r := range []struct {
		path, body string
		makes      int
		headers    []string
	}{
		{"/v1/send", later + `,"queue":"shared"}`, 1, nil},
		{"/v1/send", now + `,"callback":` + now + `}}`, 2, nil},
		{"/v1/send/batch", "[" + later + `,"queue":"of-send"}]`, 1, nil},
		{"/v2/publish/" + target.url, "", 1, []string{inAnHour}},
		{"/v2/publish/g", "", 1, nil},
		{"/v2/batch", `[{"destination":"` + target.url + `"}]`, 1, nil},
		{"/api/v1/app/a/msg", `{"eventType":"a","payload":{}}`, 1, nil},
		{"/api/v1/app/a/endpoint/e/send-example", `{"eventType":"svix.ping"}`, 1, nil},
		{"/api/v1/app/a/endpoint/e/send-test", `{"eventType":"svix.ping"}`, 1, nil},
		{"/v2/schedules/" + target.url, "", 0, []string{"Upstash-Cron: " + leapDay, "Upstash-Schedule-Id: v2"}},
		{"/v1/schedules", `{"cron":"` + leapDay + `","send":` + now + `}}`, 0, nil},
		{"/v1/queues", `{"name":"v1"}`, 0, nil},
		{"/v2/queues", `{"queueName":"v2"}`, 0, nil},
		{"/v1/queues", `{"name":"shared","parallelism":2}`, 0, nil},
	} {
		if got := s.do("POST", r.path, maker, r.body, r.headers...); got.status > 299 {
			t.Fatalf("%s: %s", r.path, got.body)
		}
		deliveries += r.makes
		eventually(t, "the deliveries of "+r.path+" name the key", func() bool { return listed("/v1/deliveries?") == deliveries })
	}
	run := s.do("POST", "/v1/schedules/v2/run", key, "").want(202)["queue_id"].(string)
	s.do("GET", "/v1/deliveries/"+run, key, "").wantParts(200, named)
	must.Equal(t, "queues and schedules", [2]int{listed("/v1/queues?"), listed("/v1/schedules?")}, [2]int{3, 2})

	s.do("PATCH", "/v1/schedules/v2", key, `{"description":"not the send"}`).wantParts(200, named)
	s.do("PATCH", "/v1/schedules/others", maker, `{"send_change":{"target":"`+target.url+`/mine"}}`).wantParts(200, named)
	s.do("PATCH", "/v1/queues/v1", key, `{"parallelism":2}`).wantParts(200, named)
	if r := s.do("PATCH", "/v1/deliveries/"+others, maker, `{"delivery":{"max_attempts":2}}`); r.status != 200 || strings.Contains(r.body, named) || !strings.Contains(r.body, "key_id") {
		t.Errorf("another key's delivery after a change: %s", r.body)
	}

	// A resend replaces the record if the endpoint has become ordered.
	message := s.do("GET", "/v1/deliveries?event_type=a", key, "").want(200)["data"].([]any)[0].(map[string]any)
	s.awaitFinal(key, message["queue_id"].(string))
	s.do("PUT", "/api/v1/app/a/endpoint/e/order", key, `{"ordered":true}`).wantParts(204)
	s.do("POST", fmt.Sprint("/api/v1/app/a/msg/", message["message_id"], "/endpoint/e/resend"), key, "").wantParts(202)
	s.do("GET", fmt.Sprint("/v1/deliveries/", message["queue_id"]), key, "").wantParts(200, named, "ordering_key")

	s.do("POST", "/v1/deliveries/cancel", key, `{"filter":{`+named+`}}`).wantParts(202, named)
	s.do("GET", "/v1/audit?action=job.started", key, "").wantParts(200, `"key_id"`, id)
	for _, path := range []string{"/v1/deliveries", "/v1/schedules", "/v1/queues"} {
		r := s.do("GET", path+"?key_id="+maker, key, "")
		if r.refused(400, "key_id", "key_"); strings.Contains(r.body, maker[:16]) {
			t.Errorf("%s repeats the key: %s", path, r.body)
		}
	}
}

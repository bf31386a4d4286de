package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/client/webhook"
	"github.com/harepost/harepost/test/must"
)

func TestCallbackArrivesSignedWithTheResponseAndIsLinked(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	target, callbacks := startReceiver(t, 200), startReceiver(t, 200)
	c, err := client.New("http://"+s.addr, key, client.Options{})
	must.NoError(t, err)
	patient := &client.Policy{TimeoutMS: 30_000, MaxAttempts: 7}
	receipt, err := c.Send(t.Context(), client.Send{
		Target: target.url, Delivery: patient, Metadata: json.RawMessage(`{"job":7}`), Labels: []string{"a"}, IdempotencyKey: "k",
		Callback:        &client.Callback{Target: callbacks.url + "/done", Method: "PUT", Headers: map[string]string{"X-Token": "t0ken"}, Delivery: patient},
		FailureCallback: &client.Callback{Target: callbacks.url + "/failed", DelayMS: 5},
	})
	must.NoError(t, err)

	got := callbacks.next(t)
	secret := s.do("GET", "/v1/signing-secret", key, "").want(200)["signing_secret"].(string)
	must.NoError(t, webhook.Verify(got.header, []byte(got.body), []string{secret}, time.Hour, time.Now()))
	var body client.CallbackBody
	strict := json.NewDecoder(strings.NewReader(got.body))
	strict.DisallowUnknownFields()
	must.NoError(t, strict.Decode(&body))
	if response, err := body.Response.Bytes(); err != nil || string(response) != "thank you" || body.Response.Headers.Get("Content-Length") != "9" ||
		body.Type != "delivery.ended" || body.QueueID != receipt.QueueID || !bytes.Equal(body.Metadata, []byte(`{"job":7}`)) {
		t.Errorf("the body is %s: %v", got.body, err)
	}
	if got.method != "PUT" || got.path != "/done" || got.header.Get("X-Token") != "t0ken" || got.header.Get("Content-Type") != "application/json" {
		t.Errorf("the request is %+v", got)
	}

	id := got.header.Get("X-Harepost-Delivery")
	source, err := c.DeliveryWithPayload(t.Context(), receipt.QueueID)
	must.NoError(t, err)
	if fmt.Sprint(source.Callback.Deliveries, source.Callback.MaxAttempts, source.CallbackHeaders) != "[{1 "+id+"}] 7 map[X-Token:t0ken]" ||
		len(source.FailureCallback.Deliveries) > 0 || source.FailureCallback.DelayMS != 5 || len(source.Headers) > 0 {
		t.Errorf("the source is %+v with %+v", source, source.Callback)
	}
	if back, err := c.Delivery(t.Context(), id); err != nil || back.CallbackOf != receipt.QueueID {
		t.Errorf("the callback is %+v: %v", back, err)
	}
	s.do("GET", "/v1/deliveries?callback_of="+receipt.QueueID, key, "").wantParts(200, id, `"callback_of":"`+receipt.QueueID)

	reader, _ := s.keyWith(key, `{"scope":"read"}`)
	barred, _ := s.keyWith(key, `{"scope":"read","payloads":false}`)
	for _, id := range []string{receipt.QueueID, id} {
		path := "/v1/deliveries/" + id
		s.do("GET", path+"?include=payload", barred, "").refused(403, "payloads")
		if shown := s.do("GET", path, barred, "").body; strings.Contains(shown, "t0ken") || strings.Contains(shown, "thank you") {
			t.Errorf("a key without payloads sees %s", shown)
		}
		if shown := s.do("GET", path+"?include=payload", reader, "").body; strings.Contains(shown, "t0ken") || !strings.Contains(shown, "X-Token") {
			t.Errorf("a key with the scope read sees %s", shown)
		}
	}
}

func TestErrorsOfCallbacksNameTheirField(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const local = `"target":"http://127.0.0.1:9999/"`
	for _, field := range []string{"callback", "failure_callback"} {
		send := func(callback string) string {
			return `{` + local + `,"delay_ms":3600000,"` + field + `":` + callback + `}`
		}
		for callback, want := range map[string]string{
			`"https://a.example/"`:                               " is a string",
			`{}`:                                                 ".target is missing",
			`{"target":"ftp://a.example/"}`:                      ".target",
			`{"target":7}`:                                       ".target",
			`{` + local + `,"method":"FETCH"}`:                   ".method",
			`{` + local + `,"headers":{"A":"b\n"}}`:              ".headers.A",
			`{` + local + `,"retry_delay":"1+"}`:                 ".retry_delay",
			`{` + local + `,"delay_ms":1e15}`:                    ".delay_ms",
			`{` + local + `,"delivery":{"jitter":"x"}}`:          ".delivery.jitter",
			`{` + local + `,"failure_callback":{` + local + `}}`: ".failure_callback: a callback cannot have a callback",
		} {
			s.do("POST", "/v1/send", key, send(callback)).refused(400, field+want)
		}
		unverified := send(`{"target":"https://unverified.example.com/"}`)
		s.do("POST", "/v1/send", key, unverified).refused(403, field+": Verify unverified.example.com")
		s.do("POST", "/v1/send/batch", key, "["+unverified+","+send("null")+"]").wantParts(202, field+": Verify", "queue_id")
		s.do("POST", "/v1/send", key, send(`{`+local+`,"delivery":{"max_attempts":99}}`)).wantParts(202, field+".delivery.max_attempts")
		s.do("POST", "/v1/send", key, send(`{`+local+`,"body":1}`)).refused(400, field+".body")
	}
	s.do("POST", "/v1/send", key, `{`+local+`,"failure_callback":{`+local+`,"each_attempt":true}}`).refused(400, "failure_callback.each_attempt")
}

func TestScheduleKeepsItsCallbacksForEachRun(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	target, callbacks := startReceiver(t, 404), startReceiver(t, 200)
	const patient = `"delivery":{"timeout_ms":30000}`
	id := s.do("POST", "/v1/schedules", key, `{"cron":"@yearly","paused":true,"send":{"target":"`+target.url+`",`+patient+`,`+
		`"failure_callback":{"target":"`+callbacks.url+`","headers":{"X-Token":"t0ken"},`+patient+`}}}`).want(201)["id"].(string)
	path := "/v1/schedules/" + id
	s.do("GET", path+"?include=payload", key, "").wantParts(200, `"failure_callback":{"target":"`+callbacks.url, "t0ken")
	if shown := s.do("GET", path, key, "").body; strings.Contains(shown, "t0ken") {
		t.Errorf("without the payload: %s", shown)
	}
	s.do("POST", path+"/run", key, "").want(202)
	if got := callbacks.next(t); got.header.Get("X-Token") != "t0ken" || !strings.Contains(got.body, `"schedule_id":"`+id) {
		t.Errorf("the callback of a run is %+v", got)
	}
}

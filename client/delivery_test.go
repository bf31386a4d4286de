package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/client"
)

func TestDeliveryLookup(t *testing.T) {
	s := serve(t,
		response{200, "", `{"queue_id":"hr_1","target":"https://your-app.com/webhook","method":"POST","status":"delivered","last_status":200,` +
			`"idempotency_key":"ord_123-paid","created_at":"2026-06-10T14:22:10Z","updated_at":"2026-06-10T14:22:12Z",` +
			`"attempts":[{"attempt":1,"outcome":"failed","http_status":null,"latency_ms":84,"error":"timeout: no response","created_at":"2026-06-10T14:22:12Z",` +
			`"started_at":"2026-06-10T14:22:11Z","next_attempt_at":"2026-06-10T14:22:13Z","timing":{"dns_ms":0.25,"connect_ms":1,"tls_ms":2,"first_byte_ms":0,"reused":false},` +
			`"remote_ip":"203.0.113.9","response_body":"/w==","response_body_encoding":"base64","response_body_truncated":true,"response_headers":{"Retry-After":"2"},"location":"https://your-app.com/new"}],` +
			`"metadata":{"a":1},"labels":["x"],"max_attempts":5,"next_attempt_at":null,"expires_at":null,"body_bytes":2,"headers":{"X-A":"1"},"body":"hi","new_field":1}`},
		response{404, "X-Request-Id: req_7", `{"error":"not found"}`})
	c := s.client(client.Options{})
	d, err := c.DeliveryWithPayload(t.Context(), "hr_1")
	same(t, d, err, client.Delivery{
		QueueID: "hr_1", Target: "https://your-app.com/webhook", Method: "POST", Status: "delivered", LastStatus: ptr(200),
		IdempotencyKey: ptr("ord_123-paid"), CreatedAt: at("2026-06-10T14:22:10Z"), UpdatedAt: at("2026-06-10T14:22:12Z"),
		Attempts: []client.Attempt{{
			Attempt: 1, Outcome: "failed", LatencyMS: 84, Error: ptr("timeout: no response"), CreatedAt: at("2026-06-10T14:22:12Z"),
			StartedAt: at("2026-06-10T14:22:11Z"), NextAttemptAt: ptr(at("2026-06-10T14:22:13Z")),
			Timing: client.Timing{DNSMS: 0.25, ConnectMS: 1, TLSMS: 2}, RemoteIP: ptr("203.0.113.9"),
			ResponseBody: "/w==", ResponseBodyEncoding: "base64", ResponseBodyTruncated: true,
			ResponseHeaders: &map[string]string{"Retry-After": "2"}, Location: "https://your-app.com/new",
		}},
		Metadata: json.RawMessage(`{"a":1}`), Labels: []string{"x"}, MaxAttempts: 5, BodyBytes: 2,
		Headers: map[string]string{"X-A": "1"}, Body: "hi",
	})
	payload, err := d.Payload()
	same(t, string(payload), err, "hi")
	body, err := d.Attempts[0].Response()
	same(t, string(body), err, "\xff")
	same(t, d.Attempts[0].ResponseHeader("retry-after"), nil, "2")
	same(t, d.Attempts[0].ResponseHeader("Server")+new(client.Attempt).ResponseHeader("Server"), nil, "")

	_, err = c.Delivery(t.Context(), "hr_2")
	e, ok := errors.AsType[*client.Error](err)
	if !ok || e.Status != 404 || e.RequestID != "req_7" || e.Error() != "404 not found" {
		t.Errorf("lookup of nothing: %#v", err)
	}
	s.wants(request{"GET /v1/deliveries/hr_1?include=payload", key, ""}, request{"GET /v1/deliveries/hr_2", key, ""})
}

func TestUnknownBodyEncodingIsAnError(t *testing.T) {
	d := client.Delivery{Body: "abc", BodyEncoding: "rot13"}
	if b, err := d.Payload(); err == nil {
		t.Errorf("payload %q", b)
	}
	d.BodyEncoding = "base64"
	if b, err := d.Payload(); err == nil {
		t.Errorf("payload %q", b)
	}
}

func TestPayloadReportsDroppedBody(t *testing.T) {
	s := serve(t, response{200, "", `{"queue_id":"hr_1","body_bytes":7,"headers":{},"body":null,"body_dropped":true}`}, response{200, "", `{"queue_id":"hr_2","headers":{},"body":""}`})
	c := s.client(client.Options{})
	d, err := c.DeliveryWithPayload(t.Context(), "hr_1")
	if body, gone := d.Payload(); err != nil || !d.BodyDropped || body != nil || !errors.Is(gone, client.ErrBodyDropped) {
		t.Errorf("%+v, %v: %q, %v", d, err, body, gone)
	}
	d, err = c.DeliveryWithPayload(t.Context(), "hr_2")
	if body, gone := d.Payload(); err != nil || d.BodyDropped || len(body) != 0 || gone != nil {
		t.Errorf("%+v, %v: %q, %v", d, err, body, gone)
	}
}

func TestControlOfOneDelivery(t *testing.T) {
	s := serve(t, response{202, "", `{"queue_id":"hr_1","status":"retrying"}`}, response{409, "", `{"error":"already finished"}`})
	c := s.client(client.Options{})
	d, err := c.Replay(t.Context(), "hr_1")
	same(t, d, err, client.Delivery{QueueID: "hr_1", Status: "retrying"})
	if _, err := c.Cancel(t.Context(), "hr_1"); !errors.Is(err, client.ErrConflict) {
		t.Error(err)
	}
	s.wants(request{"POST /v1/deliveries/hr_1/replay", key, ""}, request{"POST /v1/deliveries/hr_1/cancel", key, ""})
}

// WaitDelivery survives a restart and always returns the last state seen.
func TestWaitingForADelivery(t *testing.T) {
	state := func(status string) response {
		return response{200, "", `{"queue_id":"hr_1","status":"` + status + `"}`}
	}
	busy := response{503, "1", `{}`}
	f := func(why, from, want string, wantErr error, looks int, responses ...response) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			c, s := scripted(t, client.Options{}, responses...)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			d, err := c.WaitDelivery(ctx, client.Delivery{QueueID: "hr_1", Status: from})
			if d.QueueID != "hr_1" || d.Status != want || !errors.Is(err, wantErr) || looks > 0 && len(s.at) != looks {
				t.Errorf("%s: %+v, %v after %d polls", why, d, err, len(s.at))
			}
		})
	}
	f("it ends", "queued", "delivered", nil, 3, state("queued"), state("retrying"), state("delivered"))
	f("the server restarts", "queued", "dead_letter", nil, 5, state("retrying"), lost, busy, busy, state("dead_letter"))
	f("it is gone", "queued", "retrying", client.ErrNotFound, 2, state("retrying"), response{404, "", `{}`})
	f("the server stays down", "queued", "queued", client.ErrUnavailable, -1, slices.Repeat([]response{busy}, 100)...)
	f("the context ends", "queued", "retrying", context.DeadlineExceeded, -1, slices.Repeat([]response{state("retrying")}, 200)...)
	for _, ended := range []string{"delivered", "rejected", "dead_letter", "canceled"} {
		f("it has ended", ended, ended, nil, 0)
	}
}

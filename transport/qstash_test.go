package transport

import (
	"strings"
	"testing"
	"time"
)

func TestQStashSignatureMatchesTheVector(t *testing.T) {
	const want = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJpc3MiOiJVcHN0YXNoIiwic3ViIjoiaHR0cHM6Ly9zaG9wLmV4YW1wbGUvaG9vayIsImV4cCI6MTc2NjA3Mzkw" +
		"MCwibmJmIjoxNzY2MDczNjAwLCJpYXQiOjE3NjYwNzM2MDAsImp0aSI6Imp3dF8xIiwiYm9keSI6IjdGTDBZSl9qMGdWSFlNSG15ZGtCMjFHUDZyaWNpTnFRcWhicEw3YTJD" +
		"Yk09In0.67BX-X2Sp-ugGj6btOwz0UuFxoaL-_XwvNz3UlzW6YM"
	q := QStash{Key: "sig_current_demo_key", URL: "https://shop.example/hook"}
	if got := appendJWT([]byte("x"), &q, []byte("jwt_1"), []byte(`{"hello":"hare"}`), time.Unix(1766073600, 0)); string(got) != "x"+want {
		t.Errorf("got %s", got)
	}
}

func TestQStashRequestHasItsOwnHeadersOnce(t *testing.T) {
	got := wire(t, func(r *Request) {
		r.DeliveryID, r.Secrets = "hr_1", []string{"whsec_AAAA"}
		r.QStash = QStash{Enabled: true, Key: "k", Retried: 2, Group: "g", Schedule: "scd_1", CallerIP: "192.0.2.7"}
		r.Headers = []Header{{"upstash-signature", "forged"}, {"Upstash-Retried", "forged"}, {"Webhook-Token", "t"}, {"Upstash-Other", "o"}}
	})
	for _, line := range []string{
		"User-Agent: Upstash-QStash\r", "Upstash-Message-Id: msg_1\r", "Upstash-Retried: 2\r", "Upstash-Topic-Name: g\r", "Upstash-Schedule-Id: scd_1\r",
		"Upstash-Caller-Ip: 192.0.2.7\r", "Upstash-Signature: eyJ", "Webhook-Token: t\r", "Upstash-Other: o\r",
	} {
		if strings.Count(got, "\n"+line) != 1 {
			t.Errorf("want %q once in\n%s", line, got)
		}
	}
	if strings.Contains(got, "forged") || strings.Contains(got, "X-Harepost-Signature") {
		t.Errorf("the request has another signature:\n%s", got)
	}
}

func TestQStashResponsesAreRetriedAsTheReceiverWishes(t *testing.T) {
	now := time.Date(2030, time.March, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		status  int
		headers string
		outcome Outcome
		wait    time.Duration
	}{
		{404, "", Failed, 0},
		{489, "", Failed, 0},
		{500, "Upstash-NonRetryable-Error: true", Failed, 0},
		{489, "upstash-nonretryable-error: false", Failed, 0},
		{489, "upstash-nonretryable-error: True\nRetry-After: 5", Rejected, 0},
		{400, "Retry-After: 86400", Failed, 24 * time.Hour},
		{429, "Retry-After: 86401", Failed, 0},
		{429, "Retry-After: Sat, 02 Mar 2030 01:00:00 GMT", Failed, 13 * time.Hour},
		{429, "x-ratelimit-reset: 7\nRetry-After: 5", Failed, 5 * time.Second},
		{429, "x-ratelimit-reset: 7\nRetry-After: soon", Failed, 7 * time.Second},
		{429, "X-RateLimit-Reset: 1898596900\nX-RateLimit-Reset-Requests: 6m5s", Failed, 365 * time.Second},
		{429, "X-RateLimit-Reset-Tokens: 20ms", Failed, 20 * time.Millisecond},
		{429, "X-RateLimit-Reset-Tokens: -1s", Failed, 0},
	} {
		head := responseHead{status: c.status}
		for line := range strings.Lines(c.headers) {
			head.parseHeader(trimLineEnd([]byte(line)))
		}
		var res Result
		classify(&head, &Request{QStash: QStash{Enabled: true}}, &res, now)
		if res.Outcome != c.outcome || res.RetryAfter != c.wait || res.HasRetryAfter != (c.wait > 0) {
			t.Errorf("%d %q: %s after %s, want %s after %s", c.status, c.headers, res.Outcome, res.RetryAfter, c.outcome, c.wait)
		}
	}
}

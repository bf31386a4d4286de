package api

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestQStashCallbacksReportEachAttempt(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	target, each, failure := startReceiver(t, 503), startReceiver(t, 200), startReceiver(t, 200)
	id := s.publish(key, target.url, "secret", "Upstash-Retries: 1", "Upstash-Retry-Delay: 1", "Upstash-Forward-X-Tenant: t3nant", "Upstash-Redact-Fields: header",
		"Upstash-Callback: "+each.url+"/each", "Upstash-Callback-Forward-X-Token: t0ken", "Upstash-Callback-Method: put",
		"Upstash-Failure-Callback: "+failure.url, "Upstash-Failure-Callback-Retries: 0", "Upstash-Failure-Callback-Timeout: 5m")
	check := func(got received) (summary string) {
		t.Helper()
		var body struct {
			Status, Retried, MaxRetries int
			Body, SourceBody            []byte
			SourceHeader                map[string][]string
			SourceMessageID, DLQID      string
		}
		if err := json.Unmarshal([]byte(got.body), &body); err != nil || body.Status != 503 || string(body.Body) != "thank you" || body.MaxRetries != 1 ||
			string(body.SourceBody) != "secret" || fmt.Sprint(body.SourceHeader["X-Tenant"]) != "[t3nant]" || body.SourceMessageID != id {
			t.Errorf("the body is %s: %v", got.body, err)
		}
		own := got.header.Get("Upstash-Message-Id")
		if own == id || got.header.Get("Upstash-Signature") == "" {
			t.Errorf("the headers are %v", got.header)
		}
		if shown := fmt.Sprint(s.deliveryOf(key, own), s.deliveryOf(key, id)); strings.Contains(shown, "t3nant") || strings.Contains(shown, "t0ken") {
			t.Errorf("a redacted value is shown: %s", shown)
		}
		return fmt.Sprint(got.method, " ", got.header.Get("X-Token"), " ", body.Retried, " ", body.DLQID)
	}
	first, second := check(each.next(t)), check(each.next(t))
	if min(first, second) != "PUT t0ken 0 " || max(first, second) != "PUT t0ken 1 " {
		t.Errorf("the callbacks are %q and %q", first, second)
	}
	if got := check(failure.next(t)); got != "POST  1 "+id+"-2" {
		t.Errorf("the failure callback is %q", got)
	}
}

func TestQStashCallbackHeadersAreStoredOrRefusedByName(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const local = "http://127.0.0.1:9999/"
	for header, field := range map[string]string{"Upstash-Callback": "callback", "Upstash-Failure-Callback": "failure_callback"} {
		id := s.publish(key, local, "", inAnHour, header+": "+local+"cb", header+"-Retries: 6", header+"-Delay: 1m", header+"-Retry-Delay: 1000*retried")
		want := fmt.Sprintf("map[delay_ms:60000 deliveries:[] each_attempt:%t max_attempts:7 method:POST retry_delay:1000*retried target:%scb]", field == "callback", local)
		if d := s.deliveryOf(key, id); fmt.Sprint(d[field]) != want || d["max_attempts"] != 4.0 {
			t.Errorf("%s is %v, want %s", field, d[field], want)
		}
		if d := s.deliveryOf(key, s.publish(key, local, "", inAnHour, header+"-Retries: 6")); d[field] != nil {
			t.Errorf("without a URL, %s is %v", field, d[field])
		}
		for _, option := range []string{"", "-Method", "-Timeout", "-Retries", "-Delay", "-Retry-Delay"} {
			s.do("POST", "/v2/publish/"+local, key, "", header+option+": ?").refused(400, header+option)
		}
		s.do("POST", "/v2/publish/"+local, key, "", header+": https://unverified.example.com/").refused(403, field+": Verify")
	}
}

func TestQStashBatchItemsKeepTheirOwnCallbacks(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	const item = `{"destination":"http://127.0.0.1:9999/","headers":{"upstash-delay":"1h",` +
		`"upstash-callback":"http://127.0.0.1:9999/%[1]d","upstash-callback-forward-x-item":"\u003%[1]d"}}`
	var receipts []struct{ MessageID string }
	answer := s.do("POST", "/v2/batch", key, "["+fmt.Sprintf(item, 0)+","+fmt.Sprintf(item, 1)+"]")
	if err := json.Unmarshal([]byte(answer.body), &receipts); err != nil || len(receipts) != 2 {
		t.Fatalf("%s: %v", answer.body, err)
	}
	for i, r := range receipts {
		s.do("GET", "/v2/messages/"+r.MessageID, key, "").wantParts(200, fmt.Sprintf(`:9999/%d"`, i), fmt.Sprintf(`"callbackHeader":{"X-Item":["%d"]}`, i))
	}
}

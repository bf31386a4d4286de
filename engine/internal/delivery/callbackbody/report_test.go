package callbackbody

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
)

func example() *Report {
	at := time.UnixMilli(1766073600100)
	source := &delivery.Record{
		ID: delivery.FirstID(at), NotBefore: at.UnixMilli() + 1, Method: "POST", Target: delivery.Target{URL: "https://shop.example/hook?a&b"},
		Policy: delivery.Policy{MaxAttempts: 4}, Labels: []string{"import"}, Metadata: []byte(`{"order": 7}`),
	}
	return &Report{
		Source: source, Status: delivery.DeadLetter, Retried: 3,
		Attempt: &delivery.Attempt{
			Number: 8, Outcome: delivery.OutcomeFailed, HTTPStatus: 503, Error: "http_status: 503", Latency: time.Second, CreatedAt: at.Add(time.Minute),
		},
		Request:  Content{Header: http.Header{"X-Tenant": {"7"}}, Body: []byte(`{"a":1}`)},
		Response: Content{Header: http.Header{"Content-Type": {"text/plain"}, "Server": {"x"}}, Body: []byte("né")},
	}
}

func TestBodiesOfCallbacks(t *testing.T) {
	id := strings.TrimPrefix(example().Source.ID.String(), "hr_")
	qstash := func(r *Report) {
		q := &r.Source.QStash
		q.Enabled, q.Group, q.Endpoint, q.CallerIP, r.Source.ScheduleID = true, "g", "e", "192.0.2.7", "scd_1"
	}
	for name, c := range map[string]struct {
		change func(*Report)
		want   string // all of the body, or a part
	}{
		"native": {func(*Report) {}, `{"type":"delivery.failed","queue_id":"hr_` + id + `","status":"dead_letter","target":"https://shop.example/hook?a&b",` +
			`"method":"POST","created_at":"2025-12-18T16:00:00.1Z","labels":["import"],"metadata":{"order":7},"attempt":8,"max_attempts":4,"outcome":"failed",` +
			`"error":"http_status: 503","latency_ms":1000,"ended_at":"2025-12-18T16:01:00.1Z","response":{"status":503,` +
			`"headers":{"Content-Type":["text/plain"],"Server":["x"]},"body":"né","body_truncated":false}}`},
		"no response":     {func(r *Report) { r.Attempt.HTTPStatus = 0 }, `00.1Z"}`},
		"binary":          {func(r *Report) { r.Response.Body = []byte{0, 1} }, `"body":"AAE=","body_encoding":"base64"`},
		"cut inside an é": {func(r *Report) { r.Shorten(2) }, `"headers":{},"headers_truncated":true,"body":"n","body_truncated":true}`},
		"short":           {func(r *Report) { r.Shorten(ShortBytes) }, `"headers":{"Content-Type":["text/plain"]},"headers_truncated":true,"body":"né","body_truncated":false}`},
		"QStash": {qstash, `{"status":503,"header":{"Content-Type":["text/plain"],"Server":["x"]},"body":"bsOp","retried":3,"maxRetries":3,` +
			`"sourceMessageId":"msg_` + id + `","dlqId":"msg_` + id + `-8","topicName":"g","endpointName":"e","url":"https://shop.example/hook?a&b",` +
			`"method":"POST","sourceHeader":{"X-Tenant":["7"]},"sourceBody":"eyJhIjoxfQ==","notBefore":1766073600101,"createdAt":1766073600100,` +
			`"scheduleId":"scd_1","callerIP":"192.0.2.7","error":"http_status: 503"}`},
		"QStash, no response": {func(r *Report) { qstash(r); r.Attempt.HTTPStatus, r.Response = 0, Content{} }, `{"status":-1,"header":{},"body":"",`},
		"QStash, cut":         {func(r *Report) { qstash(r); r.Shorten(0) }, `"bodyTruncated":true,"sourceHeaderTruncated":true,"sourceBodyTruncated":true}`},
	} {
		r := example()
		c.change(r)
		if got, err := r.Encode(true); err != nil || !strings.Contains(string(got), c.want) {
			t.Errorf("%s: %v\n got %s\nwant %s", name, err, got, c.want)
		}
	}
}

package api

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/textfile"
)

// FuzzSendBatch mixes valid sends with arbitrary items. The server must not return a 5xx, must
// return a result for each item, and must accept every valid send.
func FuzzSendBatch(f *testing.F) {
	const valid = `{"target":"https://your-app.com/hook","body":{"a":1},"delivery":{"max_attempts":1}}`
	for _, item := range []string{
		valid, `{"target":"https://your-app.com/","idempotency_key":"k"}`, `{"target":"https://other.example/"}`,
		`{"target":"https://example.com/hook","headers":{"X-A":"b"},"metadata":{"a":1},"labels":["a"],"sign":true,"delay_ms":1e3}`,
		`{"target":`, `{}`, `null`, `[]`, `1,2`, `"x`, "\xff", "{}\n{}", " \t\r\n", `{"body":"\u00e9","typo":[[]]}`, "",
	} {
		for _, lines := range []bool{true, false} {
			f.Add([]byte(item), byte(0b0101_0101), byte(5), lines)
			f.Add([]byte(item), byte(0), byte(0), lines) // alone
		}
	}
	s := startServer(f, Options{}, func(o *engine.Options) { o.FS = vfs.NewMem() })
	key := s.account()
	s.addVerifiedDomain(key, "your-app.com") // which has no address: nothing is dialled
	f.Fuzz(func(t *testing.T, item []byte, mask, n byte, lines bool) {
		items, taken := [][]byte{item}, map[int]bool{}
		if n > 0 {
			items = nil
			for i := range int(n % 8) {
				if ok := mask>>i&1 == 1; ok {
					items, taken[i] = append(items, []byte(valid)), true
				} else {
					items = append(items, item)
				}
			}
		}
		var ctx fasthttp.RequestCtx
		ctx.Request.Header.SetMethod("POST")
		ctx.Request.SetRequestURI("/v1/send/batch")
		ctx.Request.Header.Set("Authorization", "Bearer "+key)
		if lines {
			ctx.Request.Header.SetContentType("application/x-ndjson")
			ctx.Request.SetBody(bytes.Join(items, []byte("\n")))
		} else {
			ctx.Request.Header.SetContentType("application/json")
			ctx.Request.SetBody(append(append([]byte("["), bytes.Join(items, []byte(","))...), ']'))
			if n == 0 {
				ctx.Request.SetBody(item)
			}
		}
		body := string(jsondec.TrimMark(ctx.Request.Body()))
		if textfile.IsUTF16([]byte(body)) {
			return // the whole request is refused
		}
		if lines && sendreq.IsArray([]byte(body)) {
			return // it is read as an array, which the other inputs cover
		}
		s.serve(&ctx)
		checkBatch(t, body, lines, taken, len(items), ctx.Response.StatusCode(), ctx.Response.Body())
	})
}

// checkBatch checks the response to a batch. If the body has the given number of items, the sends
// at the indexes in taken must have been accepted.
func checkBatch(t *testing.T, body string, lines bool, taken map[int]bool, given, status int, reply []byte) {
	t.Helper()
	if status != 202 {
		var p struct{ Error string }
		if err := json.Unmarshal(reply, &p); err != nil || p.Error == "" || status != 400 && status != 413 {
			t.Fatalf("%q got %d %s", body, status, reply)
		}
		if lines && len(taken) > 0 {
			t.Fatalf("%q is refused whole, though it has valid lines: %s", body, reply)
		}
		return
	}
	count := 0
	if lines {
		for line := range strings.SplitSeq(body, "\n") {
			if strings.Trim(line, " \t\r") != "" {
				count++
			}
		}
	} else {
		var list []json.RawMessage
		if err := json.Unmarshal([]byte(body), &list); err != nil {
			t.Fatalf("%q was accepted, but is not JSON: %v", body, err)
		}
		count = len(list)
	}
	var a struct {
		Results []struct {
			QueueID *string         `json:"queue_id"`
			Status  json.RawMessage `json:"status"`
			Error   *string         `json:"error"`
		} `json:"results"`
	}
	if err := json.Unmarshal(reply, &a); err != nil || len(a.Results) != count {
		t.Fatalf("%q has %d items and %d results: %v in %s", body, count, len(a.Results), err, reply)
	}
	for i, r := range a.Results {
		var word string
		var code int
		switch {
		case r.QueueID != nil && r.Error == nil:
			if _, err := engine.ParseDeliveryID(*r.QueueID); err != nil || json.Unmarshal(r.Status, &word) != nil || word != "queued" {
				t.Fatalf("%q: result %d is not a receipt: %s", body, i, reply)
			}
		case r.QueueID == nil && r.Error != nil:
			if err := json.Unmarshal(r.Status, &code); err != nil || code < 400 || code > 499 {
				t.Fatalf("%q: result %d is not a refusal: %s", body, i, reply)
			}
			if taken[i] && count == given {
				t.Fatalf("%q: item %d is valid and was refused: %s", body, i, reply)
			}
		default:
			t.Fatalf("%q: result %d is both or neither: %s", body, i, reply)
		}
	}
}

// FuzzMessageBatch checks the single pass over a batch: only valid JSON is accepted, with a result for each message.
func FuzzMessageBatch(f *testing.F) {
	const valid = `{"app":"shop","eventType":"a","payload":{"messages":[{}]}}`
	for _, body := range []string{
		messageBatch(valid, valid), messageBatch(valid, "[]"), messageBatch(valid + valid), messageBatch(valid, ""), ` { "messages" : [ ] } `,
		`{"messages":[` + valid + `],"messages":[]}`, `{"messages":[{}],"messages":null}`, `{"messages":[` + valid, `{"m\u0065ssages":[` + valid + `]}`,
	} {
		f.Add([]byte(body))
	}
	s, key := startSvix(f, func(o *engine.Options) { o.FS = vfs.NewMem() })
	f.Fuzz(func(t *testing.T, body []byte) {
		var ctx fasthttp.RequestCtx
		ctx.Request.Header.SetMethod("POST")
		ctx.Request.Header.Set("Authorization", "Bearer "+key)
		ctx.Request.SetRequestURI(anyBatchPath)
		ctx.Request.SetBody(body)
		s.serve(&ctx)
		var request map[string]json.RawMessage
		var messages []json.RawMessage
		var response struct{ Results []json.RawMessage }
		switch status := ctx.Response.StatusCode(); {
		case status == 413, status == 422:
		case status != 202, json.Unmarshal(body, &request) != nil, json.Unmarshal(request["messages"], &messages) != nil,
			json.Unmarshal(ctx.Response.Body(), &response) != nil, len(response.Results) != len(messages):
			t.Errorf("%q: %d %s", body, status, ctx.Response.Body())
		}
	})
}

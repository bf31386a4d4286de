package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// batchOf joins sends as an array or as lines.
func batchOf(ndjson bool, sends ...string) (body string, headers []string) {
	if ndjson {
		return strings.Join(sends, "\r\n\n") + "\n", []string{"Content-Type: application/x-ndjson; charset=utf-8"}
	}
	return "[" + strings.Join(sends, ",") + "]", []string{"Content-Type: application/json"}
}

func results(t *testing.T, reply map[string]any) (list []map[string]any) {
	t.Helper()
	for _, r := range reply["results"].([]any) {
		list = append(list, r.(map[string]any))
	}
	return list
}

// One bad item does not fail the rest, and results come in order.
func TestBatch(t *testing.T) {
	t.Parallel()
	var got sync.Map
	target := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		got.Store(r.URL.Path, r.Header.Get("X-One")+r.Header.Get("X-Harepost-Idempotency-Key"))
	}))
	defer target.Close()
	s := startServer(t, Options{Dev: true}, nil)
	key := s.account()
	for _, ndjson := range []bool{false, true} {
		form := fmt.Sprintf("%s/%t", target.URL, ndjson)
		body, headers := batchOf(ndjson,
			`{"target":"`+form+`/0","headers":{"X-One":"\u0031"},"body":{"a": 1}}`,
			`{"target":"`+form+`/1","method":"BREW"}`,
			`{"target":"https://not-verified.example/"}`,
			`{"target":"`+form+`/3","idempotency_key":"k\u0033","headers":{"Host":"a"}}`,
			`[]`,
			`{"target":"`+form+`/3","idempotency_key":"k3"}`,
			`null`,
			`{"target":"`+form+`/7","labels":["seven"],"metadata":{"n":7}}`,
		)
		list := results(t, s.do("POST", "/v1/send/batch", key, body, headers...).want(202))
		if len(list) != 8 {
			t.Fatalf("%d results", len(list))
		}
		for i, status := range []float64{0, 400, 403, 0, 400, 0, 400, 0} {
			if got, _ := list[i]["status"].(float64); got != status {
				t.Errorf("send %d: %v", i, list[i])
			}
			if wantRefused := status != 0; wantRefused != (list[i]["error"] != nil) || wantRefused == (list[i]["queue_id"] != nil) {
				t.Errorf("send %d: %v", i, list[i])
			}
		}
		if list[5]["duplicate"] != true || list[5]["queue_id"] != list[3]["queue_id"] || list[3]["duplicate"] != nil {
			t.Errorf("the same key twice: %v, %v", list[3], list[5])
		}
		if list[3]["idempotency_key"] != "k3" || list[3]["warnings"] == nil || list[0]["warnings"] != nil {
			t.Errorf("result differs from that of a single send: %v", list[3])
		}
		for _, i := range []int{0, 3, 7} {
			id := list[i]["queue_id"].(string)
			s.do("GET", "/v1/deliveries/"+id, key, "").want(200) // readable immediately
			if d := s.awaitFinal(key, id); d["status"] != "delivered" {
				t.Errorf("send %d: %v", i, d)
			}
		}
		for path, want := range map[string]string{"/0": "1", "/3": "k3", "/7": ""} {
			if v, ok := got.Load(fmt.Sprintf("/%t%s", ndjson, path)); !ok || v != want {
				t.Errorf("%s: the target got %v, %v", path, v, ok)
			}
		}
	}
}

// A batch that cannot be split into sends is refused, and none of it is stored.
func TestInvalidBatchIsRefusedEntirely(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true, BatchSends: 3, BatchBytes: 64 << 10, RequestBytes: 32 << 10}, nil)
	key := s.account()
	send := `{"target":"http://localhost:9999/"}`
	const lines = "Content-Type: application/x-ndjson"
	f := func(status int, want, body string, headers ...string) {
		t.Helper()
		a := s.do("POST", "/v1/send/batch", key, body, headers...)
		if a.status != status || !strings.Contains(a.body, want) {
			t.Errorf("%.60q: %d %s", body, a.status, a.body)
		}
	}
	f(400, "request body is empty", "")
	f(400, "request body is empty", " \n\r\n", lines)
	f(400, "an array of sends", send)
	f(400, "an array of sends", "null")
	f(400, "malformed JSON", "["+send+",")
	f(400, "malformed JSON", "["+send+"]]")
	f(400, "after the array of the request body", "["+send+"]1")
	f(400, "malformed JSON", "["+send+` "x"]`)
	f(400, "Idempotency-Key", "["+send+"]", "Idempotency-Key: k")
	f(413, "the limit is 3 sends", "["+send+","+send+","+send+","+send+"]")
	f(413, "the limit is 3 sends", strings.Repeat(send+"\n", 4), lines)
	f(413, "65536 bytes", "["+strings.Repeat(" ", 64<<10)+"]")
	f(415, "encoded", "["+send+"]", "Content-Encoding: gzip")
	if a := s.do("POST", "/v1/send/batch", "", "["+send+"]"); a.status != 401 {
		t.Errorf("without a key: %d", a.status)
	}
	if a := s.do("GET", "/v1/send/batch", key, ""); a.status != 405 || !strings.Contains(a.header.Get("Allow"), "POST") {
		t.Errorf("GET: %d, Allow %q", a.status, a.header.Get("Allow"))
	}
	if list := s.do("GET", "/v1/deliveries", key, "").want(200)["data"].([]any); len(list) != 0 {
		t.Errorf("%d deliveries of batches that were refused", len(list))
	}

	f(202, `{"results":[]}`, "[]")
	big := `{"target":"http://localhost:9999/","body":"` + strings.Repeat("x", 32<<10) + `"}`
	list := results(t, s.do("POST", "/v1/send/batch", key, "["+big+","+send+"]").want(202))
	if list[0]["status"] != 413.0 || list[1]["queue_id"] == nil {
		t.Errorf("one send that is too large: %v", list)
	}
	list = results(t, s.do("POST", "/v1/send/batch", key, "{\n"+send+"\n}", lines).want(202))
	if len(list) != 3 || list[0]["status"] != 400.0 || list[1]["queue_id"] == nil || list[2]["status"] != 400.0 {
		t.Errorf("lines that are not JSON: %v", list)
	}
	list = results(t, s.do("POST", "/v1/send/batch", key, send+"\n7\n"+send+send+"\n", lines).want(202))
	for i, want := range map[int]string{1: "batch[1] is a number; it must be an object", 2: "unexpected data after the object of batch[2]"} {
		if list[i]["detail"] != want {
			t.Errorf("send %d: %v, want %q", i, list[i], want)
		}
	}
}

// Every send of a batch of maximum size is delivered exactly once.
func TestLargestBatch(t *testing.T) {
	t.Parallel()
	var got sync.Map
	var twice atomic.Int64
	target := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, loaded := got.LoadOrStore(r.URL.Path, true); loaded {
			twice.Add(1)
		}
	}))
	defer target.Close()
	s := startServer(t, Options{Dev: true}, func(o *engine.Options) { o.LogSegmentBytes = 64 << 20 })
	key := s.account()
	var b strings.Builder
	const n = 10_000
	for i := range n {
		fmt.Fprintf(&b, "{\"target\":\"%s/%d\",\"body\":{\"n\":%d}}\n", target.URL, i, i)
	}
	a := s.do("POST", "/v1/send/batch", key, b.String(), "Content-Type: application/x-ndjson")
	var reply struct {
		Results []struct {
			QueueID string `json:"queue_id"`
		}
	}
	if err := json.Unmarshal([]byte(a.body), &reply); err != nil || a.status != 202 || len(reply.Results) != n {
		t.Fatalf("%d, %d results, %v", a.status, len(reply.Results), err)
	}
	ids := map[string]bool{}
	for _, r := range reply.Results {
		ids[r.QueueID] = true
	}
	if len(ids) != n || ids[""] {
		t.Errorf("%d ids", len(ids))
	}
	eventually(t, "all are delivered", func() bool {
		arrived := 0
		got.Range(func(any, any) bool { arrived++; return true })
		return arrived == n
	})
	if n := twice.Load(); n != 0 {
		t.Errorf("%d arrived twice", n)
	}
}

func TestBatchGets400OnlyIfEverySendIsRefusedPermanently(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s := startServer(t, Options{Dev: true}, func(o *engine.Options) {
		o.RatePerMinute, o.Now, o.Elapsed = 4, func() time.Time { return now }, func() time.Duration { return 0 }
	})
	key, keyed := s.account(), `{"target":"`+startReceiver(t, 200).url+`","idempotency_key":"k"}`
	const unverified = `{"target":"https://a.example.com/"}`
	post := func(sends ...string) *response {
		return s.do("POST", "/v1/send/batch", key, "["+strings.Join(sends, ",")+"]")
	}
	list := results(t, post(invalidSend, unverified).refused(400, "no send of the batch was accepted", "the first is: invalid method"))
	must.Equal(t, "the statuses", []any{list[0]["status"], list[1]["status"]}, []any{400.0, 403.0})
	must.Equal(t, "the refusals", s.refusals(key), "notice 2")

	post().want(202)
	post(invalidSend, keyed).want(202)
	post(invalidSend, keyed).wantParts(202, `"duplicate":true`)

	api, err := client.New("http://"+s.addr, key, client.Options{})
	must.NoError(t, err)
	each, err := api.SendLines(t.Context(), []byte(invalidSend+"\n"+unverified))
	must.NoError(t, err)
	if len(each) != 2 || !strings.Contains(each[0].Err.Error(), "invalid method") || !strings.Contains(each[1].Err.Error(), "not verified") {
		t.Errorf("the client's results: %v", each)
	}
	if _, err := api.SendRaw(t.Context(), []json.RawMessage{[]byte("{")}); err == nil {
		t.Error("the client returns no error for a malformed batch")
	}
	post(invalidSend, unverified).wantParts(202, `"status":429`)
}

func TestBatchOverTheRateLimit(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, func(o *engine.Options) { o.RatePerMinute = 2 })
	key := s.account()
	send := `{"target":"http://localhost:9999/"}`
	list := results(t, s.do("POST", "/v1/send/batch", key, "["+send+",1,"+send+","+send+"]").want(202))
	for i, status := range []any{"queued", 400.0, "queued", 429.0} {
		if list[i]["status"] != status {
			t.Errorf("send %d: %v", i, list[i])
		}
	}
	if after, _ := list[3]["retry_after"].(float64); after < 1 || after > 30 {
		t.Errorf("retry after %v", list[3])
	}
}

// An NDJSON batch may also be a concatenation of files, each with its own byte order mark.
func TestBatchAcceptsByteOrderMarkAndHalfSurrogatePair(t *testing.T) {
	t.Parallel()
	s := startServer(t, Options{Dev: true}, nil)
	key := s.account()
	send := `{"target":"http://localhost:9999/","delay_ms":3600000,"body":{"text":"é \ud83d"}}`
	for _, ndjson := range []bool{false, true} {
		text, headers := batchOf(ndjson, send, "7", send)
		for _, wide := range []string{cmdtest.UTF16(text), cmdtest.UTF16(text)[2:]} {
			s.do("POST", "/v1/send/batch", key, wide, headers...).wantParts(400, "in UTF-16; send it in UTF-8")
		}
		forms := map[string]string{"UTF-8": text, "UTF-8 with a mark": "\ufeff" + text}
		if ndjson {
			forms["joined"] = "\xef\xbb\xbf" + send + "\n7\n\xef\xbb\xbf" + send
		}
		for form, text := range forms {
			list := results(t, s.do("POST", "/v1/send/batch", key, text, headers...).want(202))
			if len(list) != 3 || list[0]["queue_id"] == nil || list[1]["status"] != 400.0 || list[2]["queue_id"] == nil {
				t.Errorf("%s, in lines %t: %v", form, ndjson, list)
				continue
			}
			d := s.do("GET", "/v1/deliveries/"+list[2]["queue_id"].(string)+"?include=payload", key, "").want(200)
			if d["body"] != `{"text":"é \ud83d"}` {
				t.Errorf("%s, in lines %t: body %v", form, ndjson, d["body"])
			}
		}
	}
}

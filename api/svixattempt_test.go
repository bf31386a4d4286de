package api

import (
	"bytes"
	"compress/gzip"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strconv"
	"strings"
	"testing"
)

// startWordyReceiver responds as the path says.
func startWordyReceiver(t *testing.T) string {
	var latin1 bytes.Buffer
	zipper := gzip.NewWriter(&latin1)
	zipper.Write([]byte("gel\xf6scht"))
	zipper.Close()
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		kind, code, _ := strings.Cut(r.URL.Path[1:], "/")
		status, _ := strconv.Atoi(code)
		var body []byte
		switch kind {
		case "moved":
			w.Header().Set("Location", "/new?a=1")
		case "zipped":
			w.Header().Set("Content-Type", "text/plain; charset=iso-8859-1")
			w.Header().Set("Content-Encoding", "gzip")
			body = latin1.Bytes()
		case "binary":
			body = []byte{0xff, 0}
		case "medium":
			body = bytes.Repeat([]byte("m"), 5000)
		case "long":
			body = bytes.Repeat([]byte("l"), 20_001)
		case "garbage":
			conn, _, _ := http.NewResponseController(w).Hijack()
			conn.Write([]byte("garbage\r\n"))
			conn.Close()
			return
		}
		w.WriteHeader(status)
		w.Write(body)
	}))
	t.Cleanup(target.Close)
	return target.URL
}

// attemptAt sends a message to a URL, and returns its id and the path of its attempts.
func (s *shopFixture) attemptAt(url string) (msg, attempts string) {
	s.t.Helper()
	uid := s.do("POST", "/api/v1/app", s.key, `{"name":"a"}`).want(201)["id"].(string)
	s.do("POST", "/api/v1/app/"+uid+"/endpoint", s.key, `{"url":"`+url+`"}`).want(201)
	msg = s.do("POST", "/api/v1/app/"+uid+"/msg", s.key, `{"eventType":"a","payload":{}}`).want(202)["id"].(string)
	attempts = "/api/v1/app/" + uid + "/attempt/msg/" + msg
	eventually(s.t, "an attempt", func() bool { return len(s.listed(s.key, attempts)) > 0 })
	return msg, attempts
}

func (s *testServer) listed(key, path string) []any {
	s.t.Helper()
	return s.do("GET", path, key, "").want(200)["data"].([]any)
}

// firstAttempt returns the oldest attempt of a list under /api/v1.
func (s *testServer) firstAttempt(key, path string) map[string]any {
	s.t.Helper()
	list := s.listed(key, path)
	return list[len(list)-1].(map[string]any)
}

// asUnderV1 renames the fields of an attempt under /api/v1. A field that it misses stays, and so
// fails the comparison.
func asUnderV1(t *testing.T, attempt map[string]any) map[string]any {
	v, timing := maps.Clone(attempt), maps.Clone(attempt["timing"].(map[string]any))
	rename := func(m map[string]any, pairs ...string) {
		for i := 0; i < len(pairs); i += 2 {
			if value, ok := m[pairs[i]]; ok {
				delete(m, pairs[i])
				m[pairs[i+1]] = value
			}
		}
	}
	rename(timing, "dnsMs", "dns_ms", "connectMs", "connect_ms", "tlsMs", "tls_ms", "firstByteMs", "first_byte_ms")
	v["timing"], timing["resent"] = timing, v["requestResent"] == true
	if text, _ := v["error"].(string); !strings.HasPrefix(text, v["cause"].(string)+": ") {
		t.Errorf("the error %q has the cause %q", text, v["cause"])
	}
	if v["responseStatusCode"] == 0.0 {
		v["responseStatusCode"], v["response"] = nil, ""
	}
	if v["response"] == "" || v["response"] == "HIDDEN" || v["response"] == "EXPUNGED" {
		delete(v, "response")
	} else {
		v["responseTruncated"] = v["responseTruncated"] == true
	}
	rename(v, "responseStatusCode", "http_status", "responseDurationMs", "latency_ms", "timestamp", "created_at",
		"startedAt", "started_at", "nextAttempt", "next_attempt_at", "remoteIp", "remote_ip", "response", "response_body",
		"responseEncoding", "response_body_encoding", "responseTruncated", "response_body_truncated", "responseHeaders", "response_headers")
	for _, name := range []string{"created_at", "started_at", "next_attempt_at"} { // /v1 has whole seconds
		if text, ok := v[name].(string); ok {
			v[name] = text[:len("2006-01-02T15:04:05")] + "Z"
		}
	}
	for _, own := range []string{"id", "msgId", "endpointId", "url", "status", "statusText", "triggerType", "requestResent", "cause"} {
		delete(v, own)
	}
	return v
}

// Under /v1, the delivery of a message has its attempts in the same form as a send.
func TestAttemptOfMessageShowsEveryFieldOfASend(t *testing.T) {
	t.Parallel()
	s, url := startShop(t), startWordyReceiver(t)
	barred, _ := s.keyWith(s.key, `{"payloads":false}`)
	for path, field := range map[string]string{
		"/moved/308": "location", "/zipped/400": "response_headers", "/binary/400": "response_body_encoding", "/garbage/0": "error",
	} {
		msg, attempts := s.attemptAt(url + path)
		id := s.listed(s.key, "/v1/deliveries?label="+msg)[0].(map[string]any)["queue_id"].(string)
		compare := func(when, key string) map[string]any {
			t.Helper()
			got := asUnderV1(t, s.firstAttempt(key, attempts))
			want := s.do("GET", "/v1/deliveries/"+id, key, "").want(200)["attempts"].([]any)[0]
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s, %s:\n got %v\nwant %v", path, when, got, want)
			}
			return got
		}
		if compare("stored", s.key)[field] == nil {
			t.Errorf("%s: no %s", path, field)
		}
		compare("barred from payloads", barred)
		expunge := strings.Replace(attempts, "/attempt", "", 1) + "/attempt/" + s.firstAttempt(s.key, attempts)["id"].(string) + "/content"
		s.do("DELETE", expunge, s.key, "").want(204)
		if got := compare("expunged", s.key); got["response_headers"] != nil || got["location"] != nil {
			t.Errorf("%s: the expunged attempt is %v", path, got)
		}
	}
}

func TestResponseToMessageIsDecodedAndItsTruncationShown(t *testing.T) {
	t.Parallel()
	s, url := startShop(t), startWordyReceiver(t)
	for _, status := range []string{"200", "400"} {
		for kind, want := range map[string]string{"zipped": "gelöscht", "medium": strings.Repeat("m", 5000), "long": strings.Repeat("l", 20_000)} {
			_, attempts := s.attemptAt(url + "/" + kind + "/" + status)
			if a := s.firstAttempt(s.key, attempts); a["response"] != want || (a["responseTruncated"] == true) != (kind == "long") {
				t.Errorf("%s with %s: %.20q, truncated %v", kind, status, a["response"], a["responseTruncated"])
			}
		}
	}
}

func TestCustomerSeesLocationButNoPrivateAddress(t *testing.T) {
	t.Parallel()
	s, url := startShop(t), startWordyReceiver(t)
	_, attempts := s.attemptAt(url + "/moved/308")
	customer := s.portalToken(s.key, strings.Split(attempts, "/")[4], "")
	if a := s.firstAttempt(customer, attempts); a["location"] != url+"/new?a=1" || a["remoteIp"] != nil {
		t.Errorf("the customer sees %v", a)
	}
	if a := s.firstAttempt(s.key, attempts+"?with_content=false"); a["remoteIp"] != "127.0.0.1" || a["responseHeaders"] != nil {
		t.Errorf("without content, the company sees %v", a)
	}
}

func TestAttemptsHaveTheirMessageOnRequestButNeverItsPayload(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	msg := s.createMessage(`"payload":{"card":1},"eventId":"e1","tags":["t"]`)
	eventually(t, "an attempt", func() bool { return len(s.listed(s.key, shopPath+"/attempt/msg/e1")) > 0 })
	want := s.do("GET", shopPath+"/msg/"+msg+"?with_content=false", s.key, "").want(200)
	for _, path := range []string{shopPath + "/attempt/endpoint/erp", shopPath + "/attempt/msg/e1", shopPath + "/msg/e1/attempt"} {
		if got := s.firstAttempt(s.key, path+"?with_msg=true&with_content=true")["msg"]; !reflect.DeepEqual(got, any(want)) {
			t.Errorf("%s: the message is %v, want %v", path, got, want)
		}
		if got := s.firstAttempt(s.key, path)["msg"]; got != nil {
			t.Errorf("%s: the message %v was not asked for", path, got)
		}
		s.do("GET", path+"?with_msg=maybe", s.key, "").wantParts(400, "with_msg")
	}
}

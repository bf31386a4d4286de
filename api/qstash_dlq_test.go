package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// failMessages publishes messages without retries, and returns their ids once they have failed. The
// newest is first.
func (s *testServer) failMessages(key, destination, body string, n int) (ids []string) {
	s.t.Helper()
	for range n {
		ids = slices.Insert(ids, 0, s.publish(key, destination, body, "Upstash-Retries: 0"))
	}
	for _, id := range ids {
		s.awaitFinal(key, id)
	}
	return ids
}

// followCursors repeats a request as a library's loop does, and returns the responses.
func (s *testServer) followCursors(key, method, path string, status int) (pages []map[string]any) {
	s.t.Helper()
	for cursor, more := any(""), true; more; cursor, more = pages[len(pages)-1]["cursor"] {
		if pages = append(pages, s.do(method, fmt.Sprint(path, "&cursor=", cursor), key, "").want(status)); len(pages) > 50 {
			s.t.Fatalf("%s %s does not end", method, path)
		}
	}
	return pages
}

// valuesOfAll is valuesOf for several pages, none of which may be empty.
func (s *testServer) valuesOfAll(pages []map[string]any, list, field string) (values []string) {
	s.t.Helper()
	for _, page := range pages {
		if len(page[list].([]any)) == 0 {
			s.t.Errorf("one of %d pages is empty", len(pages))
		}
		values = append(values, valuesOf(page, list, field)...)
	}
	return values
}

func TestQStashDeadLetterHasANewIDAfterEachFailure(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	id := s.failMessages(key, startReceiver(t, 503).url, "hello", 1)[0]
	first, second := "/v2/dlq/"+id+"-1", "/v2/dlq/"+id+"-2"
	for _, path := range []string{first, "/v2/dlq", "/v2/dlq?responseStatus=500&responseStatus=503", "/v2/dlq?dlqIds=" + id + "-1"} {
		s.do("GET", path, key, "").wantParts(200, `"body":"hello","dlqId":"`+id+`-1","responseStatus":503,"responseHeader":{`, `"responseBody":"thank you"}`)
	}
	s.do("GET", "/v2/dlq?responseStatus=500", key, "").wantParts(200, `{"messages":[]}`)
	s.do("POST", "/v2/dlq/retry/"+id+"-1", key, "").wantParts(201, `{"messageId":"`+id+`"}`)
	s.awaitFinal(key, id)
	s.do("DELETE", first, key, "").refused(404, "dlqId")
	s.do("DELETE", "/v2/dlq", key, `{"dlqIds":["`+id+`-1"]}`).wantParts(200, `{"deleted":0}`)
	if a := s.do("DELETE", second, key, ""); a.status != 200 {
		t.Errorf("%d %s", a.status, a.body)
	}
	s.do("DELETE", second, key, "").refused(404)
	s.do("GET", "/v1/deliveries/"+id, key, "").want(404)
}

func TestQStashLoopsHandleEachDeadLetterOnce(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	r := startReceiver(t, 500)
	ids := s.failMessages(key, r.url, strings.Repeat("x", 400<<10), 4)
	f := func(method, path string, status int, list string, wantPages int) {
		t.Helper()
		pages := s.followCursors(key, method, path, status)
		if got := s.valuesOfAll(pages, list, "messageId"); !slices.Equal(got, ids) || len(pages) != wantPages {
			t.Errorf("%s %s: %v on %d pages, want %v on %d", method, path, got, len(pages), ids, wantPages)
		}
	}
	f("GET", "/v2/dlq?count=1", 200, "messages", 4)
	f("GET", "/v2/dlq?count=2&messageId="+strings.Join(ids, "&messageId="), 200, "messages", 2)
	f("GET", "/v2/dlq?count=100", 200, "messages", 2) // the first page is full at three bodies
	slices.Reverse(ids)                               // a retry goes oldest first
	f("POST", "/v2/dlq/retry?count=2", 201, "responses", 2)
	for _, id := range ids {
		s.awaitFinal(key, id)
	}
	if pages := s.followCursors(key, "DELETE", "/v2/dlq?count=3", 200); len(pages) != 2 || pages[0]["deleted"] != 3.0 || pages[1]["deleted"] != 1.0 {
		t.Errorf("deleted %v", pages)
	}
	s.do("GET", "/v1/dead-letters", key, "").wantParts(200, `"data":[]`)
}

// qstashMessages changes messages and dead letters under /v2.
func (w *auditWalk) qstashMessages() {
	ids := w.failMessages(w.key, startReceiver(w.t, 500).url, hidden, 3)
	w.ask("DELETE /v2/dlq/"+ids[0]+"-1", "", 200, "delivery.purged")
	w.ask("POST /v2/dlq/retry?count=1", "", 201, "delivery.replayed")
	w.ask("DELETE /v2/dlq?messageId="+ids[1], "", 200, "delivery.purged")
	for range 2 {
		w.publish(w.key, nowhere, "", inAnHour, "Upstash-Label: later")
	}
	w.ask("DELETE /v2/messages?label=later", "", 200, "delivery.canceled further_deliveries")
	w.ask("DELETE /v2/messages?label=later", "", 200, "")
	w.ask("POST /v2/messages/"+w.publish(w.key, startReceiver(w.t, 200).url, "", inAnHour)+"/retry", "", 200, "delivery.updated next_attempt_at")
}

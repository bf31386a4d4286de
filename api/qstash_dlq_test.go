package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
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

func TestQStashRetryAppliesOrRefusesEachOverride(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	ids := s.failMessages(key, startReceiver(t, 500).url, "hello", 3)
	retry := func(id string, headers ...string) *response {
		return s.do("POST", "/v2/dlq/retry/"+id+"-1", key, "", headers...)
	}
	retry(ids[0], "Upstash-Method: PUT").refused(400, "Upstash-Method", "publish")
	support := s.do("POST", "/v1/keys", key, `{"name":"support","scope":"support"}`).want(201)["api_key"].(string)
	s.do("POST", "/v2/dlq/retry/"+ids[0]+"-1", support, "", "Upstash-Retries: 9").refused(403, "Upstash-Retries", "full")
	retry(ids[0], "Upstash-Delay: soon").refused(400, "Upstash-Delay", "soon")
	for _, path := range []string{"", "/bulk", "/multi"} {
		s.do("POST", "/v2/dlq/retry"+path+"?dlqIds="+ids[0]+"-1", key, "", inAnHour).refused(400, "Upstash-Delay", "/v2/dlq/retry/{dlqId}")
	}

	later := time.Now().Add(time.Hour).Truncate(time.Second)
	retry(ids[0], inAnHour, "Upstash-Retries: 2", "Upstash-Timeout: 70s").want(201)
	s.do("GET", "/v1/deliveries/"+ids[0], key, "").wantParts(200, `"max_attempts":3`, `"timeout_ms":70000`)
	retry(ids[1], "Upstash-Delay: 1s", fmt.Sprint("Upstash-Not-Before: ", later.Unix())).want(201)
	for _, id := range ids[:2] {
		text, _ := s.deliveryOf(key, id)["next_attempt_at"].(string)
		if next, _ := time.Parse(time.RFC3339, text); next.Before(later) {
			t.Errorf("the next attempt of %s is at %q, want %s", id, text, later)
		}
		retry(id, inAnHour).refused(404, "dlqId")
	}
	retry(ids[2], "Upstash-Telemetry-Sdk: js").want(201)
	s.awaitFinal(key, ids[2])
}

func TestQStashBulkActionHasFinishedWithItsResponse(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	r := startReceiver(t, 500)
	ids, kept := s.failMessages(key, r.url+"/a", "hello", 2), s.failMessages(key, r.url+"/b", "hello", 1)[0]
	f := func(method, path, kind string) {
		t.Helper()
		s.do(method, path+"?count=1", key, "").refused(400, "count")
		action := s.do(method, path+"?path=/a", key, "")
		action.wantParts(200, `"total":2`)
		s.do("GET", fmt.Sprint("/v2/bulkActions/", action.want(200)["actionId"]), key, "").
			wantParts(200, `"kind":"`+kind+`","state":"FINISHED","total":2,"processed":2`)
	}
	f("POST", "/v2/dlq/retry/bulk", "dlq_retry")
	for _, id := range ids {
		s.awaitFinal(key, id)
		s.do("GET", "/v2/dlq/"+id+"-2", key, "").want(200)
	}
	f("DELETE", "/v2/dlq/bulk", "dlq_delete")
	must.Equal(t, "the rest", valuesOf(s.do("GET", "/v2/dlq", key, "").want(200), "messages", "dlqId"), []string{kept + "-1"})
	s.do("GET", "/v2/bulkActions/action_1", key, "").refused(404, "actionId")
}

func TestQStashMultiRoutesChangeOnlyTheNamedDeadLetters(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	ids := s.failMessages(key, startReceiver(t, 500).url, "hello", 4)
	for _, body := range []string{"", "{}", `{"dlqIds":[]}`} {
		s.do("DELETE", "/v2/dlq/multi", key, body).refused(400, "dlqIds")
		s.do("POST", "/v2/dlq/retry/multi", key, body).refused(400, "dlqIds")
	}
	s.do("POST", "/v2/dlq/retry/multi?dlqIds="+ids[1]+"-1", key, `{"dlqIds":["`+ids[0]+`-1"]}`).wantParts(200, `[{"messageId":"`+ids[0]+`"}]`)
	s.do("DELETE", "/v2/dlq/multi?dlqIds="+ids[1]+"-1,"+ids[2]+"-1", key, "").wantParts(200, `{"deleted":2}`)
	s.do("GET", "/v2/dlq/"+ids[3]+"-1", key, "").want(200)
}

// qstashMessages changes messages and dead letters under /v2.
func (w *auditWalk) qstashMessages() {
	ids := w.failMessages(w.key, startReceiver(w.t, 500).url, hidden, 7)
	w.ask("DELETE /v2/dlq/multi?dlqIds="+ids[2]+"-1", "", 200, "delivery.purged")
	w.ask("DELETE /v2/dlq/bulk?messageId="+ids[3], "", 200, "delivery.purged")
	w.ask("POST /v2/dlq/retry/multi?dlqIds="+ids[4]+"-1", "", 200, "delivery.replayed")
	w.ask("POST /v2/dlq/retry/bulk?messageId="+ids[5], "", 200, "delivery.replayed")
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

package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestQStashLogTellsEachMessagesStory(t *testing.T) {
	t.Parallel()
	s, key := startSealed(t)
	bad := startReceiver(t, 500)
	failed := s.failMessages(key, bad.url, "", 1)[0]
	delivered := s.publish(key, startReceiver(t, 200).url, "hi", "Upstash-Timeout: 50s")
	s.awaitFinal(key, delivered)
	var retrying [2]string
	for i := range retrying {
		retrying[i] = s.publish(key, bad.url, "", "Upstash-Retry-Delay: 3600000")
		eventually(t, "an attempt has failed", func() bool { return s.deliveryOf(key, retrying[i])["status"] == "retrying" })
	}
	s.do("DELETE", "/v2/messages/"+retrying[1], key, "").want(200)

	f := func(query, want string) {
		t.Helper()
		for _, count := range []string{"1", "3", "100"} {
			pages := s.followCursors(key, "GET", "/v2/events?count="+count+"&"+query, 200)
			if got := s.valuesOfAll(pages, "events", "state"); !slices.Equal(got, strings.Fields(want)) {
				t.Errorf("%q in pages of %s:\n got %v\nwant %s", query, count, got, want)
			}
		}
	}
	f("", `CANCELED CANCEL_REQUESTED RETRY ERROR ACTIVE CREATED   RETRY ERROR ACTIVE CREATED
		DELIVERED ACTIVE CREATED   FAILED ERROR ACTIVE CREATED`)
	f("messageId="+failed, "FAILED ERROR ACTIVE CREATED")
	f("state=CANCELLED&state=ERROR", "CANCELED ERROR ERROR ERROR")
	f("state=IN_PROGRESS", "RETRY")
	s.do("GET", "/v2/logs?state=DONE", key, "").refused(400, "state", "DONE", "DELIVERED")
	s.do("GET", "/v2/logs?state=DELIVERED", key, "").wantParts(200, `"messageId":"`+delivered+`"`, `"body":"aGk=","timeout":50000,"responseStatus":200`)
	s.do("GET", "/v2/logs?state=IN_PROGRESS", key, "").wantParts(200, `"messageId":"`+retrying[0]+`"`,
		`"nextDeliveryTime":`, `"error":"http_status: 500`, `"responseStatus":500,"responseHeaders":{`, `"responseBody":"dGhhbmsgeW91"`)
}

func TestQStashLogKeepsEachAttemptsURLAndShowsTheChangedTime(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	old, moved := startReceiver(t, 500).url+"/old", startReceiver(t, 200).url+"/new"
	id := s.publish(key, old, "", "Upstash-Retry-Delay: 3600000")
	eventually(t, "an attempt has failed", func() bool { return s.deliveryOf(key, id)["status"] == "retrying" })
	change := func(id, body string) {
		t.Helper()
		s.do("PATCH", "/v1/deliveries/hr_"+strings.TrimPrefix(id, "msg_"), key, body).want(200)
	}
	for _, id := range []string{id, s.publish(key, "http://127.0.0.1:9999/", "", inAnHour)} {
		change(id, `{"target":"`+moved+`","delay_ms":7200000}`)
		s.do("GET", "/v2/logs?count=1&messageId="+id, key, "").wantParts(200, fmt.Sprint(`"nextDeliveryTime":`, s.stored(key, id).NextAttemptAt.UnixMilli()))
	}
	change(id, `{"delay_ms":0}`)
	s.awaitFinal(key, id)

	before, after := slices.Repeat([]string{old}, 4), []string{moved, moved}
	for query, want := range map[string][]string{
		"": slices.Concat(after, before), "url=" + old: before, "url=" + moved: after, "path=/old": before, "path=/new": after,
		"host=" + strings.Split(old, "/")[2]: before, "host=127.0.0.1": slices.Concat(after, before),
	} {
		pages := s.followCursors(key, "GET", "/v2/logs?count=3&messageId="+id+"&"+query, 200)
		if got := s.valuesOfAll(pages, "logs", "url"); !slices.Equal(got, want) {
			t.Errorf("%q:\n got %v\nwant %v", query, got, want)
		}
	}
}

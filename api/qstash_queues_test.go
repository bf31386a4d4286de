package api

import (
	"strings"
	"testing"
)

func TestQStashQueueHoldsMessagesUntilItIsResumed(t *testing.T) {
	t.Parallel()
	s, key := startDev(t)
	to := startReceiver(t, 200)
	if list := s.do("GET", "/v2/queues", key, ""); list.body != "[]" {
		t.Errorf("without queues, the list is %s", list.body)
	}
	s.do("POST", "/v2/queues", key, `{"queueName":"mail","parallelism":1,"paused":true}`).want(200)
	enqueue := func(body string) string {
		return s.do("POST", "/v2/enqueue/mail/"+to.url+"?a=1", key, body).want(200)["messageId"].(string)
	}
	first := enqueue("1")
	enqueue("2")
	got := s.do("GET", "/v2/queues/mail", key, "").want(200)
	if fields(t, "a queue", got, "name", "parallelism", "createdAt", "updatedAt", "lag", "paused"); got["lag"] != 2.0 || got["paused"] != true {
		t.Errorf("the queue is %v", got)
	}
	if d := s.deliveryOf(key, first); d["queue"] != "mail" || d["target"] != to.url+"?a=1" || d["waiting_for"] != "paused" {
		t.Errorf("the message is %v", d)
	}
	s.do("POST", "/v2/queues/mail/resume", key, "").want(200)
	if a, b := to.next(t), to.next(t); a.body+b.body != "12" {
		t.Errorf("the receiver got %s, and then %s", a.body, b.body)
	}

	s.do("POST", "/v2/queues/mail/pause", key, "").want(200)
	last := enqueue("3")
	if list := s.do("GET", "/v2/queues", key, ""); !strings.HasPrefix(list.body, `[{"name":"mail"`) {
		t.Errorf("the list is %s", list.body)
	}
	for range 2 {
		s.do("DELETE", "/v2/queues/mail", key, "").want(200)
	}
	if status := s.deliveryOf(key, last)["status"]; status != "canceled" {
		t.Errorf("the message of a deleted queue is %s", status)
	}
	s.do("GET", "/v2/queues/mail", key, "").refused(404, "queue")
	s.do("POST", "/v2/queues/mail/pause", key, "").refused(404, "queue")
	s.do("POST", "/v2/queues", key, `{"parallelism":2}`).refused(400, "queueName")
	s.do("POST", "/v2/enqueue/a%20b/"+to.url, key, "").refused(400, "queue", "a b")
}

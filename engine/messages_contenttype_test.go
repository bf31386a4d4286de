package engine

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/fanout"
)

// createTyped creates a message with a raw payload and a content type.
func (s *shop) createTyped(contentType string) fanout.Message {
	s.t.Helper()
	m := fanout.Message{EventType: "order.paid", Channels: []string{"eu"}, Payload: []byte("<a/>"), Raw: true, ContentType: contentType}
	m, _, err := s.e.Messages().Create(s.t.Context(), s.a, "shop", &m, 0, nil)
	s.check(err)
	return m
}

func TestEveryAttemptHasTheMessagesContentType(t *testing.T) {
	t.Parallel()
	const xml = "text/xml; charset=utf-8"
	box, late := newPostbox(t, 500), newPostbox(t, 200)
	s := newShop(t, nil, time.Hour)
	ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
	want := func(what string, box *postbox, requests int) {
		t.Helper()
		if got := box.header("Content-Type"); got != xml || len(box.received()) != requests {
			t.Errorf("%s: request %d has the type %q", what, len(box.received()), got)
		}
	}
	msg := s.createTyped(xml).ID
	s.awaitStatus(msg, ep, StatusRetrying)
	want("the first attempt", box, 1)
	s.restart()
	s.skip(2 * time.Hour)
	if d := s.awaitStatus(msg, ep, StatusDeadLetter); d.Headers[0].Value != xml {
		t.Errorf("the delivery shows the headers %v", d.Headers)
	}
	want("a retry after a restart", box, 2)
	s.resend(msg, ep)
	s.drain()
	want("a resend", box, 3)
	s.startTask(fanout.Failed, ep)
	s.startTask(fanout.Missing, s.addEndpoint(fanout.Endpoint{Target: late.target}))
	s.awaitJobs()
	s.drain()
	want("a recovery", box, 4)
	want("a replay to a new endpoint", late, 1)
	s.verify()
}

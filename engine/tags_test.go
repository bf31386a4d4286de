package engine

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/fanout"
)

func (s *shop) createTagged(retention time.Duration, tags ...string) fanout.Message {
	s.t.Helper()
	m := fanout.Message{EventType: "a", Payload: []byte("{}"), Tags: tags}
	m, _, err := s.e.Messages().Create(s.t.Context(), s.a, "shop", &m, retention, nil)
	s.check(err)
	return m
}

// countTagged returns how many messages, messages of an endpoint and attempts there have a tag.
func (s *shop) countTagged(ep fanout.ID, tag string) [3]int {
	s.t.Helper()
	h, ctx, f, c := s.e.History(), s.t.Context(), fanout.Filter{Tag: tag}, fanout.Cursor[fanout.ID]{}
	messages, err1 := h.Messages(ctx, s.a, s.app, f, c)
	listed, err2 := h.MessagesOfEndpoint(ctx, s.a, s.app, ep, f, c)
	attempts, err3 := h.AttemptsOfEndpoint(ctx, s.a, s.app, ep, f, c)
	s.check(errors.Join(err1, err2, err3))
	return [3]int{len(messages.Items), len(listed.Items), len(attempts.Items)}
}

func TestTagsFollowAMessageFromMemoryToRetention(t *testing.T) {
	t.Parallel()
	s := newShop(t, func(o *Options) { o.Keyring, o.FanOut.RetainMessages = newKeyring(t, newKeyLine(t, "k1")), time.Hour })
	ep := s.addEndpoint(fanout.Endpoint{Target: newPostbox(t, 500).target})
	want := func(when string, counts [3]int) {
		t.Helper()
		if got := s.countTagged(ep, "rare"); got != counts {
			t.Errorf("%s: %v, want %v", when, got, counts)
		}
	}
	s.setPaused(ep, true)
	msg := s.createTagged(0, "common", "rare").ID
	s.createTagged(0, "common")
	want("in memory", [3]int{1, 1, 0})
	s.setPaused(ep, false)
	s.drain()
	s.restart()
	s.resend(msg, ep)
	s.drain()
	s.check(s.e.History().ExpungePayload(t.Context(), s.a, s.app, msg))
	want("resent and expunged", [3]int{1, 1, 2})
	s.verify()
	s.skip(3 * time.Hour)
	s.e.retention.DropExpired(t.Context(), s.e.state())
	want("after retention", [3]int{})
	s.verify()
}

func TestCustomerPaysForTheTagsOfItsResends(t *testing.T) {
	t.Parallel()
	resends := func(tags ...string) (n int) {
		s := newShop(t, withBudget)
		msg := s.createTagged(0, tags...).ID
		ep := s.addEndpoint(fanout.Endpoint{Target: newPostbox(t, 500).target})
		s.setPaused(ep, true)
		for s.e.Messages().Resend(s.customer(), s.a, s.app, msg, ep) == nil {
			n++
		}
		return n
	}
	long := strings.Repeat("x", 127)
	if plain, tagged := resends(), resends("1"+long, "2"+long, "3"+long, "4"+long); plain != 16 || tagged != 8 {
		t.Errorf("16 KiB pay for %d resends, and for %d with 1 KiB for tags", plain, tagged)
	}
}

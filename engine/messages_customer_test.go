package engine

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/internal/fanout"
	"github.com/harepost/harepost/transport"
)

func TestBlockedMessageAttemptNamesNoAddressOrFlag(t *testing.T) {
	box := newPostbox(t, 200)
	s := newShop(t, func(o *Options) {
		strict, err := transport.New(transport.Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { strict.Close() })
		o.Transport = strict
	})
	_, err := s.e.ChangeAccount(t.Context(), s.a, AccountChange{Trusted: new(true)})
	s.check(err)
	s.addEndpoint(fanout.Endpoint{Target: box.target})
	msg := s.create("{}")
	s.drain()
	text := string(s.attempts(msg)[0].Response)
	if !strings.HasPrefix(text, "address_blocked") || strings.Contains(text, "127.") || strings.Contains(text, "--") {
		t.Errorf("a customer reads %q", text)
	}
}

func TestRepeatedResendsDoNotPileUp(t *testing.T) {
	s, ctx := newShop(t, nil), t.Context()
	ep := s.addEndpoint(fanout.Endpoint{Target: newPostbox(t, 500).target})
	msg := s.create("{}")
	s.drain()
	s.check(s.e.Quiesce(ctx))
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			if _, err := s.e.Messages().Recover(ctx, s.a, s.app, ep, msg.Time().Add(-time.Hour), msg.Time().Add(time.Hour)); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if n := s.e.state().Pending(); n != 1 {
		t.Fatalf("%d deliveries are pending after four recoveries of one message", n)
	}
	for range 15 {
		s.check(s.e.Messages().Resend(ctx, s.a, s.app, msg, ep))
	}
	if err := s.e.Messages().Resend(ctx, s.a, s.app, msg, ep); !errors.Is(err, fanout.ErrLimit) {
		t.Errorf("the 17th pending resend: %v", err)
	}
}

func TestResendLeavesTheAccountsRateLimitAlone(t *testing.T) {
	s := newShop(t, func(o *Options) { o.RatePerMinute = 2 })
	ep := s.addEndpoint(fanout.Endpoint{Target: newPostbox(t, 200).target})
	s.check(s.e.Messages().Resend(t.Context(), s.a, s.app, s.create("{}"), ep))
	s.create("{}")
}

package engine

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/transport"
)

func TestBlockedMessageAttemptNamesNoAddressOrFlag(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 200)
	s := newShop(t, func(o *Options) {
		strict, err := transport.New(transport.Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { strict.Close() })
		o.Transport = strict
	})
	_, err := s.e.Accounts().Change(t.Context(), s.a, AccountChange{Trusted: new(true)})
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
	t.Parallel()
	s, ctx := newShop(t, nil), t.Context()
	ep := s.addEndpoint(fanout.Endpoint{Target: newPostbox(t, 500).target})
	msg := s.create("{}")
	s.drain()
	s.check(s.e.Quiesce(ctx))
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			if _, err := s.tryTask(fanout.Failed, ep); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	s.awaitJobs()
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
	t.Parallel()
	s := newShop(t, func(o *Options) { o.RatePerMinute = 2 })
	ep := s.addEndpoint(fanout.Endpoint{Target: newPostbox(t, 200).target})
	s.check(s.e.Messages().Resend(t.Context(), s.a, s.app, s.create("{}"), ep))
	s.create("{}")
}

func TestManualActionProbesAWaitingEndpoint(t *testing.T) {
	t.Parallel()
	for name, act := range map[string]func(s *shop, msg, ep fanout.ID) error{
		"resend": func(s *shop, msg, ep fanout.ID) error { return s.e.Messages().Resend(t.Context(), s.a, s.app, msg, ep) },
		"recover": func(s *shop, _, ep fanout.ID) error {
			_, err := s.tryTask(fanout.Failed, ep)
			return err
		},
		"example": func(s *shop, _, ep fanout.ID) error {
			_, err := s.e.Messages().SendExample(t.Context(), s.a, s.app, ep, &fanout.Message{EventType: "ping", Payload: []byte("{}")})
			return err
		},
		"new URL": func(s *shop, _, ep fanout.ID) error {
			s.changeEndpoint(ep, func(ep *fanout.Endpoint) { ep.Target = newPostbox(s.t, 200).target })
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			var repaired atomic.Bool
			target := receiver(t, func(w http.ResponseWriter, _ *http.Request) {
				if !repaired.Swap(true) {
					w.Header().Set("Retry-After", "3600")
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			})
			s := newShop(t, nil, 2*time.Hour)
			ep := s.addEndpoint(fanout.Endpoint{Target: target})
			msg := s.create("{}")
			s.awaitStatus(msg, ep, StatusRetrying)
			s.check(s.e.Quiesce(t.Context())) // waits until the scheduler has the result
			s.e.Resume()
			waiting := s.create("{}")
			s.skip(time.Minute)
			s.check(act(s, msg, ep))
			s.awaitStatus(waiting, ep, StatusDelivered)
		})
	}
}

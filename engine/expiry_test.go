package engine

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/test/must"
)

// retryAfterAnHour gives a send an expiry, and retries that are an hour apart.
func (s *callbackShop) retryAfterAnHour(expiresIn time.Duration) func(*Send) {
	return func(send *Send) {
		send.ExpiresAt = s.e.Now().Add(expiresIn)
		send.Policy.MaxAttempts, send.Policy.BaseDelay, send.Policy.MaxDelay = 5, time.Hour, time.Hour
	}
}

// wantExpired checks that a delivery has expired after some requests, and names the last error.
func (s *callbackShop) wantExpired(id DeliveryID, requests int, reason string) {
	s.t.Helper()
	d := s.get(id)
	if d.Status != StatusDeadLetter || d.Cause() != "expired" || len(d.Attempts) != requests+1 {
		s.t.Fatalf("it is %s with the attempts %+v", d.Status, d.Attempts)
	}
	if text := d.Attempts[requests].Error; !strings.Contains(text, reason) || !strings.HasSuffix(text, "failed with "+d.Attempts[requests-1].Error) {
		s.t.Errorf("its error is %q", text)
	}
}

func TestSendExpiresAsSoonAsItsRetryWouldComeTooLate(t *testing.T) {
	simulateCallbacks(t, nil, func(t *testing.T, s *callbackShop) {
		id := s.post("/503", func(send *Send) {
			s.retryAfterAnHour(time.Minute)(send)
			send.OrderingKey, send.SkipFailed, send.Callback.EachAttempt = "key", true, true
		})
		s.wantExpired(id, 1, "next retry")
		s.wantReports(id, "retrying 1 retrying 503", "ended 2 dead_letter 0", "failed 2 dead_letter 0")
		text := s.get(id).Attempts[1].Error
		if callbacks, _ := s.callbacksOf(id); !strings.Contains(string(callbacks[2].Body), "failed with http_status") {
			t.Errorf("the failure callback is %s", callbacks[2].Body)
		}
		page, err := s.e.Deliveries().Failures(s.a, Filter{}, DeliveryID{})
		if s.check(err); len(page.Groups) != 1 || page.Groups[0].Cause != "expired" || page.Groups[0].ExampleError != text {
			t.Errorf("the failures are %+v", page.Groups)
		}
		next := s.post("/200", func(send *Send) { send.OrderingKey = "key" })
		must.Equal(t, "the next of its order", s.get(next).Status, StatusDelivered)
		must.Equal(t, "unfinished attempts", s.e.dispatcher().Unfinished(), 0)

		later := s.post("/500", s.retryAfterAnHour(90*time.Minute))
		must.Equal(t, "a send with time for a retry", s.get(later).Status, StatusRetrying)
		s.after(time.Hour)
		s.wantExpired(later, 2, "next retry")
		s.verify()
	})
}

func TestSendThatExpiresWhileItWaitsNamesItsLastError(t *testing.T) {
	simulateCallbacks(t, nil, func(t *testing.T, s *callbackShop) {
		id := s.post("/503", s.retryAfterAnHour(90*time.Minute))
		s.check(s.e.Quiesce(t.Context()))
		s.after(2 * time.Hour)
		s.e.Resume()
		s.after(time.Minute)
		s.wantExpired(id, 1, "had passed")
	})
}

func TestRetryBeyondTheExpiryIsKeptWhereTheExpiryMayNotApply(t *testing.T) {
	simulateCallbacks(t, nil, func(t *testing.T, s *callbackShop) {
		wantRetrying := func(what string, id DeliveryID, attempts int) {
			t.Helper()
			if d := s.get(id); d.Status != StatusRetrying || len(d.Attempts) != attempts || d.Cause() != "http_status" {
				t.Errorf("%s is %s with the attempts %+v", what, d.Status, d.Attempts)
			}
		}
		change := func(id DeliveryID, c Change) {
			t.Helper()
			_, err := s.e.Jobs().Change(t.Context(), s.a, id, &c)
			s.check(err)
			s.after(time.Second)
		}
		replayed := s.post("/500", s.retryAfterAnHour(time.Minute))
		succeeds(t)(s.e.Replay(t.Context(), s.a, replayed))
		s.after(time.Second)
		wantRetrying("a replayed send", replayed, 3)

		retriedNow := s.post("/501", s.retryAfterAnHour(90*time.Minute))
		s.after(45 * time.Minute)
		change(retriedNow, Change{NextAttemptAt: s.e.Now(), KeepRetries: true})
		wantRetrying("a send that is retried now", retriedNow, 2)

		extended, tomorrow := s.post("/502/0/held", s.retryAfterAnHour(time.Minute)), s.e.Now().Add(oneDay)
		change(extended, Change{SetsExpiry: true, ExpiresAt: tomorrow})
		s.egress.release()
		s.after(time.Second)
		wantRetrying("a send whose expiry was moved during the attempt", extended, 1)
		s.verify()
	})
}

func TestSendDoesNotExpireEarlyWhileTheClockIsDoubted(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 500)
	simulate(t, func(t *testing.T) {
		s := newLeapingShop(t, nil)
		expiresAt := time.Now().Add(oneDay + 30*time.Minute)
		s.restartAt(oneDay)
		id := s.send(box.target, func(send *Send) { send.ExpiresAt = expiresAt }).ID
		s.expect(id, StatusRetrying)
		synctest.Sleep(time.Minute)
		if d := s.expect(id, StatusRetrying); s.e.core.Clock.Lead() == 0 || d.Attempts[0].NextAttemptAt.Before(expiresAt) {
			t.Errorf("the clock is trusted, or the retry is in time: %+v", d.Attempts)
		}
	})
}

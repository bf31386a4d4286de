package engine

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/marker"
)

// storedPayload returns a message's payload, or "" if the message was dropped.
func (s *shop) storedPayload(id fanout.ID) string {
	m, err := s.e.History().Message(s.t.Context(), s.a, s.app, fanout.MessagePrefix.Format(id), true)
	if !errors.Is(err, fanout.ErrNotFound) {
		s.check(err)
	}
	return string(m.Payload)
}

func TestRetainMessagesDropsOnlyOlderMessages(t *testing.T) {
	t.Parallel()
	s := newShop(t, func(o *Options) { o.FanOut.RetainMessages = 3 * time.Hour })
	old := s.create("old")
	s.skip(3 * time.Hour)
	recent := s.create("recent")
	s.skip(2 * time.Hour)
	s.e.retention.DropExpired(t.Context(), s.e.state())
	if got := s.storedPayload(old) + s.storedPayload(recent); got != "recent" {
		t.Errorf("kept %q, want only the recent message", got)
	}
}

func TestPendingDeliveryOutlivesItsPayloadsRetention(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		status  int64
		delay   time.Duration
		restart bool
	}{
		"in memory":       {200, 7 * day, false},
		"after a restart": {200, 7 * day, true},
		"retrying":        {500, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			box := newPostbox(t, c.status)
			s := newShop(t, nil, 8*day) // with jitter, the retry is due after 6.4 to 9.6 days
			create := func(payload string) fanout.ID {
				m := fanout.Message{EventType: "a", Payload: []byte(payload), DeliverAt: s.clock.now().Add(c.delay)}
				m, _, err := s.e.Messages().Create(t.Context(), s.a, "shop", &m, 5*day, nil)
				s.check(err)
				return m.ID
			}
			unwanted := create("without an endpoint")
			ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
			msg := create("pending")
			if c.delay == 0 {
				s.awaitStatus(msg, ep, StatusRetrying)
			}
			s.skip(6 * day)
			if c.restart {
				s.restart()
			}
			s.e.retention.DropExpired(t.Context(), s.e.state())
			if s.holdsPayload(unwanted) || !s.holdsPayload(msg) {
				t.Fatal("retention must drop exactly the payload without a pending delivery")
			}
			if d := s.delivery(msg, ep); string(d.Body) != "pending" {
				t.Errorf("the pending delivery shows the body %q", d.Body)
			}
			box.status.Store(200)
			s.skip(4 * day)
			s.awaitStatus(msg, ep, StatusDelivered)
			if got := box.received(); got[len(got)-1] != "pending" {
				t.Errorf("received %q", got)
			}
			s.skip(time.Hour) // each hour has one pass, which may have run before the delivery
			if s.e.retention.DropExpired(t.Context(), s.e.state()); s.holdsPayload(msg) {
				t.Error("the payload outlived its last pending delivery")
			}
			s.verify()
		})
	}
}

// trimAll trims until nothing is left to trim.
func (s *shop) trimAll() {
	s.t.Helper()
	for step, left := 0, true; left; step++ {
		var err error
		if left, err = s.e.quota.Trim(s.t.Context(), s.e.state(), 1); err != nil || step > 10 {
			s.t.Fatalf("step %d of trimming: %v", step, err)
		}
	}
}

func TestTrimRemembersIdempotencyKeysOfMessages(t *testing.T) {
	t.Parallel()
	s, key := newShop(t, nil), &[16]byte{1}
	first, _, err := s.tryCreate("{}", "", key)
	s.check(err)
	s.trimAll()
	if again, replayed, err := s.tryCreate("{}", "", key); err != nil || !replayed || again.ID != first.ID || again.EventType != first.EventType {
		t.Errorf("the repeated request gave %+v, %v, %v", again, replayed, err)
	}
}

func TestTrimLeavesPendingMessageListedAtItsEndpoint(t *testing.T) {
	t.Parallel()
	box := newPostbox(t, 500)
	s := newShop(t, nil, 100*time.Hour)
	ep := s.addEndpoint(fanout.Endpoint{Target: box.target})
	pending := s.create("{}")
	s.awaitStatus(pending, ep, StatusRetrying)
	box.status.Store(200)
	for _, wait := range []time.Duration{time.Second, 48 * time.Hour} { // on the same day, and later
		s.skip(wait)
		s.awaitStatus(s.create("{}"), ep, StatusDelivered)
		s.trimAll()
		if sending, arrived := s.listed(ep, fanout.Sending), s.listed(ep, fanout.Success); len(sending) != 1 || len(arrived) != 0 {
			t.Errorf("after %s: %d messages are listed as sending, and %d as arrived", wait, len(sending), len(arrived))
		}
	}
	s.verify()
}

func TestTrimRemembersEventIDsForTheIdempotencyWindow(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	create := func(eventID string) error { _, _, err := s.tryCreate("{}", eventID, nil); return err }
	s.check(create("old"))
	s.skip(23 * time.Hour)
	anonymous := s.create("{}")
	recent, _, err := s.tryCreate("{}", "recent", nil)
	s.check(err)
	s.skip(2 * time.Hour)
	s.trimAll()
	if _, err := s.e.History().Message(t.Context(), s.a, s.app, fanout.MessagePrefix.Format(anonymous), false); !errors.Is(err, fanout.ErrNotFound) || s.holdsPayload(recent.ID) {
		t.Errorf("trimming kept a payload, or a message without an eventId: %v", err)
	}
	if err := create("recent"); !errors.Is(err, fanout.ErrConflict) {
		t.Errorf("an eventId within the window: %v, want a conflict", err)
	}
	s.skip(23 * time.Hour)
	s.trimAll()
	s.check(errors.Join(create("old"), create("recent")))
	s.verify()
}

func TestRetainPayloadDropsPayloadsThatHaveArrivedEverywhere(t *testing.T) {
	t.Parallel()
	healthy, broken := newPostbox(t, 200), newPostbox(t, 500)
	s := newShop(t, func(o *Options) { o.RetainPayload = 2 * time.Hour })
	s.addEndpoint(fanout.Endpoint{Target: healthy.target})
	failing := s.addEndpoint(fanout.Endpoint{Target: broken.target, Channels: []string{"failed"}})
	disabled := s.addEndpoint(fanout.Endpoint{Target: healthy.target, Channels: []string{"missed"}, Disabled: true})
	ids := make(map[string]fanout.ID)
	for _, name := range []string{"first", "failed", "second", "missed", "canceled", "pending", "third"} {
		m := fanout.Message{EventType: "a", Channels: []string{name}, Payload: []byte("{}")}
		if name == "canceled" || name == "pending" {
			m.DeliverAt = time.Now().Add(48 * time.Hour)
		}
		m, _, err := s.e.Messages().Create(t.Context(), s.a, "shop", &m, 0, nil)
		s.check(err)
		ids[name] = m.ID
	}
	old := command.Message{Account: s.a, ID: s.e.ids.next(time.Now()), App: s.app, ExpiresAt: time.Now().AddDate(0, 0, 90).UnixMilli(), Payload: []byte("{}")}
	s.check(s.e.core.Propose(t.Context(), s.e.core.Term(), command.AppendMessage(nil, &old)))
	ids["of 0.2.0"] = fanout.IDOf(old.ID)
	page, err := s.e.Deliveries().List(s.a, Filter{Label: fanout.MessagePrefix.Format(ids["canceled"])}, DeliveryID{}, 1)
	s.check(err)
	_, err = s.e.Cancel(t.Context(), s.a, page.Deliveries[0].ID)
	s.check(err)
	settle := func() { awaitCondition(t, "the attempts", func() bool { return s.e.state().Pending() == 1 }) }
	after := func(d time.Duration, want ...string) {
		t.Helper()
		s.skip(d)
		s.e.retention.DropExpired(t.Context(), s.e.state())
		for name, id := range ids {
			if got := s.storedPayload(id) != ""; got != slices.Contains(want, name) {
				t.Errorf("message %q has its payload: %v", name, got)
			}
		}
	}
	settle()
	after(time.Hour, slices.Collect(maps.Keys(ids))...)
	after(3*time.Hour, "failed", "missed", "canceled", "pending", "of 0.2.0")

	broken.status.Store(200)
	s.changeEndpoint(disabled, func(ep *fanout.Endpoint) { ep.Disabled = false })
	s.check(s.e.Messages().Resend(t.Context(), s.a, s.app, ids["failed"], failing))
	s.check(s.e.Messages().Resend(t.Context(), s.a, s.app, ids["missed"], disabled))
	settle()
	after(time.Hour, "failed", "missed", "canceled", "pending", "of 0.2.0")
	after(3*time.Hour, "canceled", "pending", "of 0.2.0")
	if err := s.e.Messages().Resend(t.Context(), s.a, s.app, ids["failed"], failing); !errors.Is(err, fanout.ErrPayloadGone) {
		t.Errorf("resend without a payload: %v", err)
	}
	s.verify()
}

// holdsPayload reports whether the state has a message's payload, even an expired one.
func (s *shop) holdsPayload(msg fanout.ID) bool {
	id, _ := msg.Short()
	_, _, err := s.e.state().History().Payload(s.a, id, 0)
	if !errors.Is(err, fanout.ErrPayloadGone) {
		s.check(err)
	}
	return err == nil
}

func TestPayloadOfAFewHoursLeavesBackupsAtItsTime(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	create := func(retention time.Duration, deliverAt time.Time) (secret string) {
		secret = marker.New()
		m := fanout.Message{EventType: "a", Payload: []byte(secret), DeliverAt: deliverAt}
		_, _, err := s.e.Messages().Create(t.Context(), s.a, "shop", &m, retention, nil)
		s.check(err)
		return secret
	}
	expired, kept := create(2*time.Hour, time.Time{}), create(3*time.Hour, time.Time{})
	s.addEndpoint(fanout.Endpoint{Target: newPostbox(t, 200).target})
	pending := create(time.Hour, s.clock.now().Add(5*time.Hour))
	s.skip(2*time.Hour + time.Minute)
	if b := s.backup(); marker.In(b, expired) || !marker.In(b, kept) || !marker.In(b, pending) {
		t.Errorf("in the backup: expired %t, kept %t, pending %t", marker.In(b, expired), marker.In(b, kept), marker.In(b, pending))
	}
	s.verify()
}

// Three times the limit passes through, behind a message that stays pending.
func TestQuotaFreesTheSpaceOfMessages(t *testing.T) {
	t.Parallel()
	harnesstest.Long(t)
	failing := receiver(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	healthy := receiver(t, func(http.ResponseWriter, *http.Request) {})
	simulate(t, func(t *testing.T) {
		s := newShop(t, func(o *Options) { o.MaxDataBytes, o.LogBytes = 5<<20, 1<<20 }, time.Hour)
		down := s.addEndpoint(fanout.Endpoint{Target: failing})
		pending := s.create("pending")
		s.awaitStatus(pending, down, StatusRetrying)
		s.changeEndpoint(down, func(ep *fanout.Endpoint) { ep.Disabled = true })
		s.addEndpoint(fanout.Endpoint{Target: healthy})
		finished := s.create("finished")
		for i := range 480 {
			awaitSpace(t, "space for a message", func() bool {
				_, _, err := s.tryCreate(noise(i, 32<<10), fmt.Sprint("event-", i), nil)
				if errors.Is(err, ErrStorageFull) {
					s.e.quota.Check(t.Context(), s.e.state(), time.Minute)
					return false
				}
				s.check(err)
				return true
			})
		}
		s.restart()
		if got := s.storedPayload(pending) + s.storedPayload(finished); got != "pending" {
			t.Errorf("kept %q, want only the pending message", got)
		}
		s.verify()
	})
}

// Pebble by itself hardly frees the messages that are dropped between pending ones.
func TestQuotaRefusesNothingWhileHistoryCanBeDropped(t *testing.T) {
	t.Parallel()
	harnesstest.Long(t)
	simulate(t, func(t *testing.T) {
		const limit = 24 << 20
		s := &limitedShop{limit: always(time.Hour), latency: time.Millisecond}
		s.shop = newShop(t, func(o *Options) {
			s.Egress, o.Transport = o.Transport, s
			o.MaxDataBytes, o.LogBytes = limit, 2<<20
		}, 10*time.Hour)
		s.addEndpoint(fanout.Endpoint{Target: targetOf(t, "http://127.0.0.1:9/old"), Channels: []string{"dead"}})
		s.addEndpoint(fanout.Endpoint{Target: targetOf(t, "http://127.0.0.1:9/new")})
		var ids []fanout.ID
		for i := range 7000 {
			m := fanout.Message{EventType: "a", Payload: []byte(noise(i, 8<<10))}
			if i%20 == 0 {
				m.Channels = []string{"dead"}
			}
			created, _, err := s.e.Messages().Create(t.Context(), s.a, "shop", &m, 0, nil)
			if err != nil {
				t.Fatalf("message %d: %v", i, err)
			}
			ids = append(ids, created.ID)
			synctest.Sleep(time.Second / 30)
		}
		if s.storedPayload(ids[len(ids)-limit/2/(8<<10)+1]) == "" {
			t.Error("less than half of the limit is history")
		}
	})
}

package engine

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/harepost/harepost/internal/fanout"
	"github.com/harepost/harepost/internal/harness/harnesstest"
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
	s.e.retention.DropExpired()
	if got := s.storedPayload(old) + s.storedPayload(recent); got != "recent" {
		t.Errorf("kept %q, want only the recent message", got)
	}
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
		s.changeEndpoint(down, func(ep *fanout.Endpoint) { ep.Channels = []string{"unused"} })
		s.addEndpoint(fanout.Endpoint{Target: healthy})
		finished := s.create("finished")
		for i := range 480 {
			awaitSpace(t, "space for a message", func() bool {
				_, _, err := s.tryCreate(noise(i, 32<<10), fmt.Sprint("event-", i), nil)
				if errors.Is(err, ErrStorageFull) {
					s.e.quota.Check(time.Minute)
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

package engine

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/private"
	"github.com/harepost/harepost/internal/randtest"
	"github.com/harepost/harepost/internal/search"
)

func (s *shop) wantFound(text string, count int) {
	s.t.Helper()
	found, err := private.Of(s.e).Search.Find(s.t.Context(), search.Query{Text: text, Limit: 10})
	s.check(err)
	if len(found.Hits) != count || !found.Complete {
		s.t.Errorf("%q finds %+v, want %d hits", text, found, count)
	}
}

// The keys of event ids change their layout with protocol.Release0_3.
func TestEventIDsFromBeforeAnUpgradeStayUniqueAndAreFound(t *testing.T) {
	t.Parallel()
	leader := newSharedLog(randtest.Seed(t)).member()
	leader.previous.Store(true)
	s := &shop{t: t, opts: testOptions(t, vfs.NewMem())}
	s.opts.Replica = leader
	s.e = openEngine(t, s.opts)
	leader.lead(t)
	s.addApp()
	for _, eventID := range []string{"before", "after", "AFTER"} {
		_, _, err := s.tryCreate("{}", eventID, nil)
		s.check(err)
		s.wantFound("before", 1)
		leader.previous.Store(false)
	}
	for _, eventID := range []string{"before", "after", "AFTER"} {
		if _, _, err := s.tryCreate("{}", eventID, nil); !errors.Is(err, fanout.ErrConflict) {
			t.Errorf("repeating the event id %q returns %v", eventID, err)
		}
	}
	s.wantFound("After", 2)
	s.verify()
}

func TestSearchWorksEncryptedAfterARestartAndForgetsADeletedApplication(t *testing.T) {
	t.Parallel()
	s := newShop(t, func(o *Options) { o.Keyring = benchKeyring(t) })
	m, _, err := s.tryCreate("{}", "ord_1", nil)
	s.check(err)
	s.createTagged(0, "vip")
	ep := s.addEndpoint(fanout.Endpoint{UID: "erp", UserInfo: "ann:sesame", Target: newPostbox(t, 200).target})
	texts := []string{"Shop", "erp", "ord_1", "vip", fanout.MessagePrefix.Format(m.ID), fanout.EndpointPrefix.Format(ep)}
	s.restart()
	for _, text := range texts {
		s.wantFound(text, 1)
	}
	s.check(s.e.Catalog().DeleteApp(t.Context(), s.a, "shop"))
	for _, text := range texts {
		s.wantFound(text, 0)
	}
}

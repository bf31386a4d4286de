package retention

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/test/must"
)

var errBroken = errors.New("broken")

// A brokenLog fails the commands that drop one account's messages, expired deliveries or remains.
type brokenLog struct {
	core.Log
	account account.ID
}

func (l brokenLog) Append(term uint64, cmd []byte, cookie any) error {
	var first, last account.ID
	switch kind, r, _ := command.Parse(cmd); kind {
	case command.KindRetain:
		c, _ := command.ReadRetain(&r)
		first, last = c.First, c.Last
	case command.KindDropHistory:
		c, _ := command.ReadDropHistory(&r)
		first, last = c.Account, c.Account
	case command.KindSweepAccount:
		first, _, _ = command.ReadSweepAccount(&r)
		last = first
	}
	if first <= l.account && l.account <= last {
		return errBroken
	}
	return l.Log.Append(term, cmd, cookie)
}

// twoAccounts returns new accounts in the order in which a pass meets them.
func (s *store) twoAccounts() (first, second account.ID) {
	a, b := coretest.NewAccount(s.t, s.core), coretest.NewAccount(s.t, s.core)
	return min(a, b), max(a, b)
}

func (s *store) deleteAccounts(accounts ...account.ID) {
	for _, a := range accounts {
		coretest.Commit(s.t, s.core, command.AppendDeleteAccount(nil, a, s.core.Now().UnixMilli()))
	}
}

func TestErrorOfOneAccountDoesNotStopRetention(t *testing.T) {
	for name, add := range map[string]filler{"deliveries": deadLetter, "messages": message} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			broken, other := s.twoAccounts()
			ids := map[account.ID][]delivery.ID{broken: s.fill(broken, add, 1), other: s.fill(other, add, 1)}
			coretest.Advance(s.core, 72*time.Hour)
			service, healthy := New(s.core, Periods{Dead: time.Hour, Messages: time.Hour}), s.core.Log
			s.core.Log = brokenLog{healthy, broken}
			for range 2 {
				if err := service.DropExpired(t.Context(), coretest.State(s.core)); !errors.Is(err, errBroken) {
					t.Errorf("the pass returns %v", err)
				}
				must.Equal(t, "kept of the other account", s.count(other, ids[other]), 0)
			}
			s.core.Log = healthy
			must.NoError(t, service.DropExpired(t.Context(), coretest.State(s.core)))
			must.Equal(t, "kept after the repair", s.count(broken, ids[broken]), 0)
		})
	}
}

func TestErrorOfTheLargestAccountDoesNotStopTheTrim(t *testing.T) {
	s := newStore(t)
	broken, other := s.twoAccounts()
	s.fill(broken, message, 100)
	ids, st := s.fill(other, message, 50), coretest.State(s.core)
	must.NoError(t, st.Flush())
	s.core.Log = brokenLog{s.core.Log, broken}
	q := New(s.core, Periods{}).NewQuota(1, 1, time.Hour, nil)
	for _, elapsed := range []time.Duration{time.Second, 0} { // the second check is in the pause
		if err := q.Check(t.Context(), st, elapsed); !errors.Is(err, errBroken) {
			t.Errorf("the check returns %v", err)
		}
	}
	if s.count(other, ids) == len(ids) {
		t.Error("the other account was not trimmed")
	}
}

func TestErrorOfOneAccountDoesNotStopTheSweep(t *testing.T) {
	s := newStore(t)
	broken, other := s.twoAccounts()
	s.deleteAccounts(broken, other)
	s.core.Log = brokenLog{s.core.Log, broken}
	next, err := New(s.core, Periods{}).sweep(t.Context())
	if left := s.core.State().Directory().Deleted(); !slices.Equal(left, []account.ID{broken}) || next != runner.Idle || !errors.Is(err, errBroken) {
		t.Errorf("%v are left, and the next step is due in %d: %v", left, next, err)
	}
}

func TestLargeAccountDoesNotDelayTheSweepOfOthers(t *testing.T) {
	s := newStore(t)
	large, small := s.twoAccounts()
	for range sweepDeliveries + 1 {
		pendingSend(s, large, "x")
	}
	s.deleteAccounts(large, small)
	next, err := New(s.core, Periods{}).sweep(t.Context())
	if left := s.core.State().Directory().Deleted(); !slices.Equal(left, []account.ID{large}) || next != runner.Again || err != nil {
		t.Errorf("%v are left, and the next step is due in %d: %v", left, next, err)
	}
}

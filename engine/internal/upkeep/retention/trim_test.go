package retention

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/test/must"
)

// A store is a state that a test fills, one item a second, and trims.
type store struct {
	t      *testing.T
	core   *core.Core
	random *rand.ChaCha8
}

// newStore returns a store that only trim flushes. Estimates of size vary with the number of tables,
// which would otherwise depend on the timing of compactions.
func newStore(t *testing.T) *store {
	return &store{t, coretest.NewWithMemTable(t, 64<<20), rand.NewChaCha8([32]byte{})}
}

const itemBytes = 8 << 10

// A filler stores one incompressible item.
type filler func(s *store, a account.ID, content string) delivery.ID

func pendingSend(s *store, a account.ID, content string) delivery.ID {
	return coretest.Accept(s.t, s.core, a, content)
}

func deadLetter(s *store, a account.ID, content string) delivery.ID {
	id, now := pendingSend(s, a, content), s.core.Now()
	coretest.Commit(s.t, s.core, command.AppendAttempt(nil,
		&command.Attempt{Account: a, ID: id, Number: 1, Status: delivery.DeadLetter, UpdatedAt: now.UnixMilli()},
		&delivery.Attempt{Number: 1, Outcome: delivery.OutcomeFailed, StartedAt: now, CreatedAt: now}))
	return id
}

func canceledSend(s *store, a account.ID, content string) delivery.ID {
	id := pendingSend(s, a, content)
	coretest.Commit(s.t, s.core, command.AppendControl(nil, &command.Control{Kind: job.Cancel, Account: a, At: s.core.Now().UnixMilli(), IDs: []delivery.ID{id}}))
	return id
}

func message(s *store, a account.ID, content string) delivery.ID {
	id, _ := coretest.AcceptMessage(s.t, s.core, a, nil, content)
	return id
}

func pendingMessage(s *store, a account.ID, content string) delivery.ID {
	id, _ := coretest.AcceptMessage(s.t, s.core, a, nil, content, fanout.ID{1})
	return id
}

func response(s *store, a account.ID, content string) delivery.ID {
	id, records := coretest.AcceptMessage(s.t, s.core, a, nil, "x", fanout.ID{1})
	coretest.FailAttempt(s.t, s.core, &records[0], nil, content)
	coretest.Commit(s.t, s.core, command.AppendControl(nil, &command.Control{
		Kind: job.Cancel, Account: a, At: s.core.Now().UnixMilli(), IDs: []delivery.ID{records[0].ID},
	}))
	return id
}

func (s *store) fill(a account.ID, add filler, n int) (ids []delivery.ID) {
	for range n {
		content := make([]byte, itemBytes)
		s.random.Read(content)
		coretest.Advance(s.core, time.Second)
		ids = append(ids, add(s, a, string(content)))
	}
	return ids
}

// trim makes a step as if the data were far above the limit.
func (s *store) trim() (left bool) {
	st := coretest.State(s.core)
	if err := st.Flush(); err != nil {
		s.t.Fatal(err)
	}
	q := New(s.core, Periods{}).NewQuota(1, 1, time.Hour, nil)
	left, err := q.Trim(s.t.Context(), st, q.DataBytes(st))
	if err != nil {
		s.t.Fatal(err)
	}
	return left
}

// count returns how many of the deliveries or messages are stored.
func (s *store) count(a account.ID, ids []delivery.ID) (n int) {
	for _, id := range ids {
		if _, err := coretest.State(s.core).Find(a, id); err == nil || kept(s.t, s.core, a, id) == "all" {
			n++
		}
	}
	return n
}

func TestTrimTakesFirstFromTheLargestAccount(t *testing.T) {
	for name, add := range map[string]filler{"dead letters": deadLetter, "messages": message, "responses": response} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			small, large := coretest.NewAccount(t, s.core), coretest.NewAccount(t, s.core)
			older := s.fill(small, deadLetter, 30) // too much to be spared
			flood := s.fill(large, add, 120)
			s.trim()
			s.trim()
			if n := s.count(small, older); n != len(older) {
				t.Errorf("the small account has %d of its %d dead letters", n, len(older))
			}
			if oldest, newest := s.count(large, flood[:5]), s.count(large, flood[100:]); oldest != 0 || newest != 20 {
				t.Errorf("the large account has %d of its 5 oldest items, and %d of its 20 newest", oldest, newest)
			}
			coretest.Verify(t, s.core)
		})
	}
}

func TestTrimSparesDeadLettersUntilTheyAreHalfOfTheHistory(t *testing.T) {
	for name, add := range map[string]filler{"canceled sends": canceledSend, "messages": message} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			a := coretest.NewAccount(t, s.core)
			dead, newer := s.fill(a, deadLetter, 40), s.fill(a, add, 100)
			for step := 0; s.count(a, dead) == len(dead); step++ {
				if s.trim(); step > 20 {
					t.Fatalf("step %d has left %d of the newer items", step, s.count(a, newer))
				}
			}
			must.Equal(t, "the older and the newest other items", []int{s.count(a, newer[:50]), s.count(a, newer[80:])}, []int{0, 20})
			must.Equal(t, "the oldest and the newer dead letters", []int{s.count(a, dead[:1]), s.count(a, dead[20:])}, []int{0, 20})
			coretest.Verify(t, s.core)
		})
	}
}

func TestTrimSparesASmallAccountBesideABacklog(t *testing.T) {
	s := newStore(t)
	small, large := coretest.NewAccount(t, s.core), coretest.NewAccount(t, s.core)
	older := append(s.fill(small, deadLetter, 1), s.fill(small, message, 1)...)
	coretest.Advance(s.core, 2*time.Hour) // beyond the window of eventIds
	finished := s.fill(large, deadLetter, 2)
	s.fill(large, pendingSend, 400)
	for step := 0; s.trim(); step++ {
		if step > 10 {
			t.Fatal("trimming does not end")
		}
	}
	if kept, left := s.count(small, older), s.count(large, finished); kept != len(older) || left != 0 {
		t.Errorf("the small account has %d finished items, and the large one %d", kept, left)
	}
}

func TestTrimMovesOnIfTheLargestAccountFreesLittle(t *testing.T) {
	s := newStore(t)
	second, largest := coretest.NewAccount(t, s.core), coretest.NewAccount(t, s.core)
	ids := s.fill(second, deadLetter, 40)
	s.fill(largest, message, 1)
	s.fill(largest, pendingMessage, 120)
	if s.trim(); s.count(second, ids) > 35 {
		t.Errorf("the second account still has %d of %d dead letters", s.count(second, ids), len(ids))
	}
}

func TestTrimWritesNothingForSmallAccounts(t *testing.T) {
	s := newStore(t)
	for range 100 {
		deadLetter(s, coretest.NewAccount(t, s.core), "x")
	}
	s.fill(coretest.NewAccount(t, s.core), deadLetter, 120)
	before := coretest.State(s.core).Applied()
	if s.trim(); coretest.State(s.core).Applied() != before+1 {
		t.Errorf("%d commands for one large account", coretest.State(s.core).Applied()-before)
	}
}

func TestLevelForBringsTheLargestUsersDownTogether(t *testing.T) {
	users := []usage{{bytes: 64_000, finishedBytes: 6400}, {bytes: 32_000, finishedBytes: 32_000}, {bytes: 25_600, finishedBytes: 25_600}}
	for want, level := range map[int64]int64{0: 64_000, 3200: 60_800, 9600: 28_800, 25_600: 19_200, 1 << 40: 0} {
		if got := levelFor(users, want); got != level {
			t.Errorf("the level that frees %d bytes is %d, want %d", want, got, level)
		}
	}
}

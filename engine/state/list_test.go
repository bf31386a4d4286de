package state

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// loaded returns the block bytes that iterators have loaded from disk or cache, excluding flushes
// and compactions.
func (s *State) loaded() (n uint64) {
	for _, c := range s.Metrics().CategoryStats {
		if c.Category == 0 {
			n += c.CategoryStats.BlockBytes
		}
	}
	return n
}

// fillEnded applies n deliveries of account 1 that finish on their first attempt. A fraction of
// 1/rare is rejected.
func fillEnded(t *testing.T, s *State, n, rare int) {
	a := account.Account{ID: 1, CreatedAt: epoch, Secrets: []account.Secret{{Text: "whsec_x", CreatedAt: epoch}}}
	k := account.Key{Account: 1, ID: 1}
	entries := []Entry{{Command: command.AppendCreateAccount(nil, &a, &k)}}
	rec := delivery.Record{
		Account: 1, Method: "POST", BodyBytes: 400,
		Target: delivery.Target{URL: "https://a.example/hook", Scheme: "https", Host: "a.example", Port: 443, URI: "/hook"},
		Policy: delivery.Policy{MaxAttempts: 5, Timeout: 10 * time.Second},
	}
	body := make([]byte, 400) // random, so that blocks do not compress well
	noise := rand.NewChaCha8([32]byte{})
	apply := func() {
		for i := range entries {
			entries[i].Index = s.Applied() + 1 + uint64(i)
		}
		if err := s.Apply(entries); err != nil {
			t.Fatal(err)
		}
		entries = entries[:0]
		// On a busy machine, flushes and compactions would lag, and the tables would differ from run to run.
		eventually(func() bool {
			m := s.Metrics()
			return m.Flush.NumInProgress == 0 && m.Compact.NumInProgress == 0
		})
	}
	apply()
	for i := range n {
		rec.ID = delivery.MakeID(delivery.Sequence(epoch)+uint64(i), 7)
		rec.NotBefore = rec.ID.UnixMilli()
		_, _ = noise.Read(body)
		rec.BodyCRC = delivery.BodyCRC(body)
		at := delivery.Attempt{Number: 1, Outcome: delivery.OutcomeDelivered, HTTPStatus: 200, StartedAt: epoch, CreatedAt: epoch}
		c := command.Attempt{Account: 1, ID: rec.ID, Number: 1, Status: delivery.Delivered, UpdatedAt: epoch.UnixMilli()}
		if i%rare == 0 {
			at.Outcome, c.Status = delivery.OutcomeRejected, delivery.Rejected
		}
		entries = append(entries,
			Entry{Command: command.AppendAccept(nil, &command.Accept{Record: delivery.AppendRecord(nil, &rec), Body: body})},
			Entry{Command: command.AppendAttempt(nil, &c, &at)})
		if len(entries) >= 500 {
			apply()
		}
	}
	apply()
}

// A page of 25 loads only a few blocks, whether the account has 1,000 or 100,000 deliveries. That
// holds with and without a status filter or a cursor.
func TestListCostIsIndependentOfAccountSize(t *testing.T) {
	harnesstest.Long(t)
	pages := []struct {
		name   string
		filter delivery.Filter
		limit  uint64 // bytes: a few blocks of 32 KiB for each status, and for each of up to four sublevels
	}{
		{"all", delivery.Filter{}, 768 << 10},
		{"delivered", delivery.Filter{Status: delivery.Delivered}, 256 << 10},
		{"rejected (few matches)", delivery.Filter{Status: delivery.Rejected}, 256 << 10},
		{"pending (no matches)", delivery.Filter{Pending: true}, 256 << 10},
	}
	const few, many = 1000, 100_000
	for _, n := range []int{few, many} {
		s := openState(t, vfs.NewMem(), Options{MemTableBytes: 4 << 20, CacheBytes: 64 << 20})
		fillEnded(t, s, n, 30)
		if err := s.Flush(); err != nil { // rows in memory are not counted
			t.Fatal(err)
		}
		s.waitQuiet(t)
		older := delivery.MakeID(delivery.Sequence(epoch)+uint64(n*9/10), 7)
		for _, p := range pages {
			for where, after := range map[string]delivery.ID{"the newest": {}, "older ones": older} {
				before := s.loaded()
				page, err := s.List(1, &p.filter, after, 25)
				if err != nil || !p.filter.Pending && len(page.Deliveries) != 25 {
					t.Fatalf("%s, %s: %d deliveries, %v", p.name, where, len(page.Deliveries), err)
				}
				if cost := s.loaded() - before; cost == 0 && !p.filter.Pending || cost > p.limit {
					t.Errorf("a page of %s, %s, of %d deliveries loads %d bytes of blocks, want up to %d",
						p.name, where, n, cost, p.limit)
				}
			}
		}
	}
}

// Shortcuts must not change a list: it has exactly the deliveries that pass its filter.
func TestListEqualsFilteredDeliveriesOfItsAccounts(t *testing.T) {
	const accounts, deleted = 4, 3
	rng, w := rand.New(rand.NewPCG(1, 2)), newListWorld(t, accounts)
	type sent struct {
		account account.ID
		id      delivery.ID
	}
	var log []sent
	for range 400 {
		w.now = w.now.Add(time.Duration(rng.IntN(20)) * time.Minute)
		a, status := account.ID(1+rng.IntN(accounts)), delivery.Statuses[rng.IntN(len(delivery.Statuses))]
		took := []time.Duration{0, 59 * time.Minute, 61 * time.Minute, 30 * time.Hour}[rng.IntN(4)]
		log = append(log, sent{a, w.message(a, byte(1+rng.IntN(3)), []string{"a", "b"}[rng.IntN(2)], status, took)})
	}
	w.add(command.AppendDeleteAccount(nil, deleted, w.now.UnixMilli()))
	w.apply()
	middle := log[len(log)/2].id.Time()
	for _, f := range []delivery.Filter{
		{}, {Failed: true}, {Pending: true}, {Since: middle}, {Until: middle}, {EventType: "a"}, {Endpoint: [20]byte{2, 1}},
		{App: [20]byte{2}}, {App: [20]byte{2}, EventType: "b"}, {App: [20]byte{3}, Dead: true, Since: middle}, {App: [20]byte{9}},
		{UpdatedSince: middle}, {FailedSince: middle}, {FailedSince: middle, Dead: true, App: [20]byte{1}},
	} {
		for _, a := range []account.ID{account.All, 2} {
			var want []delivery.ID
			for _, s := range log {
				if s.account == deleted || a != account.All && s.account != a {
					continue
				}
				found, err := w.Find(s.account, s.id)
				must.NoError(t, err)
				if d, _ := delivery.View(found.Status, &found.Row); f.Match(&d) {
					want = append(want, s.id)
				}
			}
			if got := w.all(a, f, 23); !slices.Equal(got, want) || len(want) == 0 && f.App[0] != 9 {
				t.Errorf("account %d, %+v: got %d deliveries, want %d", a, f, len(got), len(want))
			}
			if a != account.All {
				must.Equal(t, "oldest first", w.allOldestFirst(a, f, 7), want)
			}
		}
	}
}

// manyAccounts gives each account a number of deliveries, every fifth of them a dead letter.
func manyAccounts(t testing.TB, accounts, each int) *listWorld {
	w := newListWorld(t, accounts)
	for i := range accounts * each {
		status := delivery.Delivered
		if i/accounts%5 == 0 {
			status = delivery.DeadLetter
		}
		w.message(account.ID(1+i%accounts), 1, "a", status, 0)
	}
	w.apply()
	return w
}

func TestListOfAllAccountsReadsOnlyTheRowsOfItsPage(t *testing.T) {
	const accounts, ranges, limit = 100, 2 * 100, 25
	w := manyAccounts(t, accounts, 10)
	first := w.page(account.All, delivery.Filter{}, delivery.ID{}, limit)
	for _, l := range []*lister{first, w.page(account.All, delivery.Filter{}, first.page.Next, limit)} {
		if len(l.page.Deliveries) != limit || l.examined > limit || l.seeks > 2*ranges {
			t.Errorf("%d deliveries cost %d rows and %d seeks", len(l.page.Deliveries), l.examined, l.seeks)
		}
	}
}

func BenchmarkListOfAllAccounts(b *testing.B) {
	w := manyAccounts(b, 5000, 60)
	must.NoError(b, w.Flush())
	for b.Loop() {
		w.page(account.All, delivery.Filter{}, delivery.ID{}, 50)
	}
}

func TestListByKeyDecodesNoOtherRows(t *testing.T) {
	if raceEnabled {
		t.Skip("with the race detector, one of Pebble's iterators in ten copies every row")
	}
	w := newListWorld(t, 1)
	for range 1000 {
		w.message(1, 1, "a", delivery.Delivered, 0)
	}
	w.apply()
	allocations := testing.AllocsPerRun(3, func() {
		if page, err := w.List(1, &delivery.Filter{IdempotencyKey: "absent"}, delivery.ID{}, 10); err != nil || len(page.Deliveries) > 0 {
			t.Errorf("%d deliveries: %v", len(page.Deliveries), err)
		}
	})
	if allocations > 500 {
		t.Errorf("%.0f allocations for 1,000 rows", allocations)
	}
}

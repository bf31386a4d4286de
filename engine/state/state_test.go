package state

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/goleak"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/test/must"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var quiet = slog.New(slog.NewTextHandler(io.Discard, nil))

func openState(t testing.TB, fs vfs.FS, o Options) *State {
	t.Helper()
	o.FS, o.Logger = fs, quiet
	if o.CacheBytes == 0 {
		o.CacheBytes = 1 << 20
	}
	if o.MemTableBytes == 0 {
		o.MemTableBytes = 256 << 10
	}
	s, err := Open("state", o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return s
}

// eventually polls condition and reports whether it became true. It is for Pebble's background
// work, which has no event to wait for and can take minutes under the race detector.
func eventually(condition func() bool) bool {
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	timeout := time.After(5 * time.Minute)
	for !condition() {
		select {
		case <-tick.C:
		case <-timeout:
			return false
		}
	}
	return true
}

// applyAll applies entries in batches of random length.
func applyAll(t testing.TB, s *State, rng *rand.Rand, entries []Entry, limit int) {
	t.Helper()
	for len(entries) > 0 {
		n := min(1+rng.IntN(limit), len(entries))
		batch := make([]Entry, n) // a copy, because Apply modifies it
		for i, e := range entries[:n] {
			batch[i] = Entry{Index: e.Index, Command: e.Command}
		}
		if len(entries)%2 == 0 {
			applyLive(t, s, batch)
		} else if err := s.Apply(batch); err != nil {
			t.Fatal(err)
		}
		entries = entries[n:]
	}
}

// applyLive applies entries as a running engine does, with Stage and Write.
func applyLive(t testing.TB, s *State, entries []Entry) {
	t.Helper()
	for len(entries) > 0 {
		pending, inMemory := s.Pending(), s.InMemory()
		staged, err := s.Stage(entries)
		if err != nil {
			t.Fatal(err)
		}
		// Senders get their response here, and may read the count next.
		if counted, added := s.Pending()-pending, s.InMemory()-inMemory; counted != int64(added) {
			t.Fatalf("Stage added %d deliveries, and counts %d of them as pending", added, counted)
		}
		if err := staged.Write(); err != nil {
			t.Fatal(err)
		}
		entries = entries[len(staged.Entries):]
	}
}

// The indexes passed to Options.Durable survive a crash, so the log may be truncated there.
func TestDurableIndexesSurviveCrash(t *testing.T) {
	fs := vfs.NewCrashableMem()
	reports := make(chan [2]uint64, 100)
	s := openState(t, fs, Options{Durable: func(applied, low uint64) { reports <- [2]uint64{applied, low} }})
	h := newModelLog(1)
	for range 100 {
		h.step()
	}
	rng := rand.New(rand.NewPCG(1, 1))
	applyAll(t, s, rng, h.log[:60], 10)
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	low := s.Low()
	applyAll(t, s, rng, h.log[60:], 10)
	if got, want := <-reports, [2]uint64{60, low}; got != want {
		t.Fatalf("durable: applied and low %v, want %v", got, want)
	}
	crashed := openState(t, fs.CrashClone(vfs.CrashCloneCfg{}), Options{})
	if crashed.Applied() != 60 || crashed.Low() != low {
		t.Fatalf("after the crash: applied %d, low %d, want 60, %d", crashed.Applied(), crashed.Low(), low)
	}
}

// Durable reports the flushed indexes, however many entries were applied since.
func TestDurableExcludesUnflushedEntries(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := openState(t, fs, Options{MemTableBytes: 8 << 20}) // too large to be flushed unasked
	h := newModelLog(1)
	for range 100 {
		h.step()
	}
	rng := rand.New(rand.NewPCG(1, 1))
	check := func(when string, flushed uint64) {
		t.Helper()
		applied, low, err := s.Durable()
		must.NoError(t, err)
		crashed := openState(t, fs.CrashClone(vfs.CrashCloneCfg{}), Options{})
		must.Equal(t, when+": applied after a crash", crashed.Applied(), flushed)
		must.Equal(t, when+": durable applied and low", [2]uint64{applied, low}, [2]uint64{crashed.Applied(), crashed.Low()})
	}
	applyAll(t, s, rng, h.log[:60], 10)
	check("before the first flush", 0)
	must.NoError(t, s.Flush())
	applyAll(t, s, rng, h.log[60:], 10)
	check("after a flush and more entries", 60)
}

func TestVerifyFindsInconsistencies(t *testing.T) {
	h := newModelLog(41)
	for range 300 {
		h.step()
	}
	var queued, retrying *modelDelivery
	for _, m := range h.live {
		if m.status == delivery.Retrying {
			retrying = m
		} else if m.rec.NotBefore == m.rec.ID.UnixMilli() && m.apart {
			queued = m
		}
	}
	at := keys.Place{Account: account.ID(retrying.rec.Account), Status: delivery.Retrying, ID: retrying.rec.ID}
	other := h.accounts[0]
	if other == at.Account {
		other = h.accounts[1]
	}
	lane := Lane{at.Account, retrying.rec.Destination()}
	next := appendQueue(nil, lane, Position{retrying.due, at.ID, uint32(len(retrying.attempts)) + 1})
	withBody := keys.Place{Account: account.ID(queued.rec.Account), Status: delivery.Queued, ID: queued.rec.ID}
	for name, damage := range map[string]func(b *pebble.Batch) error{
		"a queued attempt is gone": func(b *pebble.Batch) error { return b.Delete(next, nil) },
		"a pending row is gone":    func(b *pebble.Batch) error { return b.Delete(at.AppendRow(nil), nil) },
		"a row is malformed":       func(b *pebble.Batch) error { return b.Set(at.AppendRow(nil), []byte("x"), nil) },
		"a pending body is gone":   func(b *pebble.Batch) error { return b.Delete(withBody.AppendBody(nil), nil) },
		"a body was changed":       func(b *pebble.Batch) error { return b.Set(withBody.AppendBody(nil), []byte("x"), nil) },
		"a row under another's key": func(b *pebble.Batch) error {
			at := at
			at.Account = other
			return b.Set(at.AppendRow(nil), []byte{1}, nil)
		},
		"a row of no account": func(b *pebble.Batch) error { at := at; at.Account++; return b.Set(at.AppendRow(nil), []byte{1}, nil) },
		"a key of no account": func(b *pebble.Batch) error { return b.Set(keys.AppendAPIKey(nil, 99, 1), []byte{1}, nil) },
		"a lane is counted wrong": func(b *pebble.Batch) error {
			return b.Set(appendLane(nil, keys.SpaceBacklog, lane), []byte{99, 1, 0}, nil)
		},
		"a lane is not counted": func(b *pebble.Batch) error { return b.Delete(appendLane(nil, keys.SpaceBacklog, lane), nil) },
		"a lane with nothing in it is counted": func(b *pebble.Batch) error {
			return b.Set(appendLane(nil, keys.SpaceBacklog, Lane{at.Account, 1}), []byte{1, 1, 0}, nil)
		},
		"a job of no account":    func(b *pebble.Batch) error { return b.Set(keys.AppendJob(nil, 99, 1), []byte{1}, nil) },
		"a domain of no account": func(b *pebble.Batch) error { return b.Set(keys.AppendDomain(nil, 99, "x.example"), []byte{1}, nil) },
	} {
		s := openState(t, vfs.NewMem(), Options{InMemoryDeliveries: 1, InMemoryBytes: 1})
		applyAll(t, s, h.rng, h.log, 30)
		b := s.db.NewBatch()
		if err := errors.Join(damage(b), s.db.Write(b)); err != nil {
			t.Fatal(err)
		}
		if r, err := s.Verify(); err != nil || len(r.Findings) == 0 {
			t.Errorf("%s: nothing found, %v", name, err)
		}
	}
}

// A delivery that succeeds on its first attempt costs one key.
func TestFirstAttemptSuccessWritesOneKey(t *testing.T) {
	h := newModelLog(5)
	before := len(h.log)
	h.accept()
	m := h.live[0]
	m.body = m.body[:min(len(m.body), 64)]
	for m.status != delivery.Delivered {
		h = newModelLog(h.rng.Uint64())
		h.accept()
		if m = h.live[0]; len(m.body) <= 64 && m.rec.NotBefore == m.rec.ID.UnixMilli() {
			h.attempt(m)
		}
	}
	s := openState(t, vfs.NewMem(), Options{})
	applyAll(t, s, h.rng, h.log[:before], 10)
	countKeys := func() (n int) {
		for _, space := range []byte{keys.SpaceRow, keys.SpaceLateRow, keys.SpaceBody, keys.SpaceLateBody, keys.SpaceQueue, keys.SpaceBacklog} {
			if err := s.db.Scan([]byte{space}, []byte{space + 1}, func(_, _ []byte) error { n++; return nil }); err != nil {
				t.Fatal(err)
			}
		}
		return n
	}
	applyAll(t, s, h.rng, h.log[before:before+1], 1)
	if n := countKeys(); n != 0 {
		t.Errorf("an accepted delivery has %d keys, want none before its first attempt", n)
	}
	if s.InMemory() != 1 {
		t.Errorf("%d in memory, want 1", s.InMemory())
	}
	applyAll(t, s, h.rng, h.log[before+1:], 1)
	if n := countKeys(); n != 1 {
		t.Errorf("a delivered delivery has %d keys, want 1", n)
	}
}

// Retention drops ranges, but never a pending delivery, or an old delivery that has finished recently.
func TestRetention(t *testing.T) {
	h := newModelLog(11)
	for range 1500 {
		h.step()
	}
	s := openState(t, vfs.NewMem(), Options{InMemoryDeliveries: 50})
	applyAll(t, s, h.rng, h.log, 30)

	// Nothing is old yet.
	bounds := command.Retain{Last: 1<<64 - 1, Finished: epoch.UnixMilli(), Dead: epoch.UnixMilli(), Idempotency: epoch.UnixMilli()}
	if needed, _, err := s.NeedsRetain(bounds); needed || err != nil {
		t.Fatalf("retention is needed: %t, %v, though nothing is old", needed, err)
	}
	// Expire the older half of the finished deliveries, and no dead letters.
	bounds.Finished = (epoch.UnixMilli() + h.now) / 2
	if needed, _, err := s.NeedsRetain(bounds); !needed || err != nil {
		t.Fatalf("retention is needed: %t, %v, want true", needed, err)
	}
	retain := func(c command.Retain) {
		h.add(command.AppendRetain(nil, &c))
		applyAll(t, s, h.rng, h.log[len(h.log)-1:], 1)
	}
	retain(bounds)
	count := func(st delivery.Status) (kept, old int) {
		for _, m := range h.model {
			if m.status != st {
				continue
			}
			a := account.ID(m.rec.Account)
			found, err := s.Find(a, m.rec.ID)
			if errors.Is(err, ErrNotFound) {
				if m.updated >= bounds.Finished {
					t.Errorf("%s ended at %d, after the bound %d, and is gone", m.rec.ID, m.updated, bounds.Finished)
				}
				continue
			}
			if err != nil {
				t.Fatal(err)
			}
			if _, err := s.Body(&found); err != nil {
				t.Errorf("%s is kept and its body is not: %v", m.rec.ID, err)
			}
			kept++
			// Retention may lag by an hour, or by a day for late deliveries.
			if m.updated < bounds.Finished-25*time.Hour.Milliseconds() {
				old++
			}
		}
		return kept, old
	}
	if kept, old := count(delivery.Delivered); old != 0 || kept == 0 {
		t.Errorf("delivered: %d kept, of which %d are too old", kept, old)
	}
	for _, st := range []delivery.Status{delivery.Queued, delivery.Retrying, delivery.Rejected, delivery.DeadLetter} {
		all := 0
		for _, m := range h.model {
			if m.status == st {
				all++
			}
		}
		if kept, _ := count(st); kept != all || all == 0 {
			t.Errorf("%s: %d of %d kept, want all", st, kept, all)
		}
	}
	// Once everything has expired, only pending deliveries remain.
	end := h.now + 400*keys.DayMillis
	bounds = command.Retain{Last: 1<<64 - 1, Finished: end, Dead: end, Idempotency: end}
	retain(bounds)
	for _, space := range []byte{keys.SpaceLateRow, keys.SpaceLateBody, keys.SpaceIdempotency} {
		if err := s.db.Scan([]byte{space}, []byte{space + 1}, func(k, _ []byte) error {
			return fmt.Errorf("key %x is left", k)
		}); err != nil {
			t.Error(err)
		}
	}
	if got := s.Pending(); got != int64(len(h.live)) {
		t.Errorf("%d pending, want %d", got, len(h.live))
	}
	for _, m := range h.live {
		if _, err := s.Find(account.ID(m.rec.Account), m.rec.ID); err != nil {
			t.Errorf("pending %s: %v", m.rec.ID, err)
		}
	}
}

func TestListFilters(t *testing.T) {
	h := newModelLog(21)
	for range 700 {
		h.step()
	}
	s := openState(t, vfs.NewMem(), Options{InMemoryDeliveries: 40})
	applyAll(t, s, h.rng, h.log, 30)
	mid := time.UnixMilli((epoch.UnixMilli() + h.now) / 2)
	for _, f := range []delivery.Filter{
		{},
		{Status: delivery.Queued}, {Status: delivery.Retrying}, {Status: delivery.Delivered},
		{Status: delivery.Rejected}, {Status: delivery.DeadLetter}, {Status: delivery.Canceled},
		{Host: "host-1.example"}, {TargetPrefix: "https://host-2"}, {TargetPrefix: "http://"},
		{Label: "label-1"}, {Since: mid}, {Until: mid}, {Since: mid, Until: mid.Add(time.Hour)},
		{Status: delivery.Rejected, Label: "label-0", Since: mid},
	} {
		for _, limit := range []int{1, 7, 100} {
			checkList(t, s, h, f, limit)
		}
	}
}

// checkList pages through a list and compares it with the model.
func checkList(t *testing.T, s *State, h *modelLog, f delivery.Filter, limit int) {
	t.Helper()
	for _, a := range h.accounts {
		want := make(map[delivery.ID]bool)
		for id, m := range h.model {
			d := delivery.Delivery{
				Status: m.status, Target: m.rec.Target.URL, Host: m.rec.Target.Host,
				Labels: m.rec.Labels, CreatedAt: id.Time(),
			}
			if account.ID(m.rec.Account) == a && f.Match(&d) {
				want[id] = true
			}
		}
		last, after := lastID, delivery.ID{}
		for {
			page, err := s.List(a, &f, after, limit)
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range page.Deliveries {
				if compareIDs(d.ID, last) >= 0 {
					t.Fatalf("%+v, limit %d: %s comes after %s", f, limit, d.ID, last)
				}
				if !want[d.ID] {
					t.Fatalf("%+v, limit %d: %s should not be there", f, limit, d.ID)
				}
				delete(want, d.ID)
				last = d.ID
			}
			if page.Next.IsZero() {
				break
			}
			if len(page.Deliveries) == 0 {
				t.Fatalf("%+v, limit %d: an empty page that is not the last", f, limit)
			}
			after = page.Next
		}
		if len(want) > 0 {
			t.Fatalf("%+v, limit %d: %d deliveries are missing", f, limit, len(want))
		}
	}
}

func TestIdempotent(t *testing.T) {
	s := openState(t, vfs.NewMem(), Options{})
	h := newModelLog(31)
	h.accept()
	_, r, err := command.Parse(h.log[len(h.log)-1].Command)
	if err != nil {
		t.Fatal(err)
	}
	c, err := command.ReadAccept(&r)
	if err != nil {
		t.Fatal(err)
	}
	c.Idempotent, c.Hash = true, [16]byte{9}
	h.log[len(h.log)-1].Command = command.AppendAccept(nil, &c)
	applyAll(t, s, h.rng, h.log, 10)
	m := h.live[0]
	a, at := account.ID(m.rec.Account), m.rec.ID.Time()
	const window = 24 * time.Hour
	for _, c := range []struct {
		name    string
		account account.ID
		hash    [16]byte
		now     time.Time
		found   bool
	}{
		{"immediately", a, [16]byte{9}, at, true},
		{"at the window's end", a, [16]byte{9}, at.Add(window - time.Millisecond), true},
		{"after the window", a, [16]byte{9}, at.Add(window), false},
		{"by a clock that was set back", a, [16]byte{9}, at.Add(-keys.IdempotencyBucket), true},
		{"another key", a, [16]byte{8}, at, false},
		{"another account", a + 1, [16]byte{9}, at, false},
	} {
		id, found, err := s.Idempotent(c.account, c.hash, c.now, window)
		if err != nil || found != c.found || found && id != m.rec.ID {
			t.Errorf("%s: %s, %t, %v; want found %t", c.name, id, found, err, c.found)
		}
	}
}

// A page that reaches maxExamined returns a cursor, even if only in-memory deliveries follow.
func TestListPagesThroughInMemoryDeliveries(t *testing.T) {
	s := openState(t, vfs.NewMem(), Options{})
	h := newModelLog(32)
	h.accounts = h.accounts[:1]
	const inMemory = maxExamined + 100
	log := slices.Clone(h.log) // the accounts
	for accounts := len(log); len(log) < inMemory+accounts; {
		h.accept()
		e := h.log[len(h.log)-1]
		_, r, err := command.Parse(e.Command)
		if err != nil {
			t.Fatal(err)
		}
		if c, err := command.ReadAccept(&r); err != nil {
			t.Fatal(err)
		} else if !c.Stored {
			e.Index = uint64(len(log) + 1)
			log = append(log, e)
		}
	}
	applyAll(t, s, h.rng, log, 100)
	pages := 0
	for after, more := (delivery.ID{}), true; more; pages++ {
		page, err := s.List(h.accounts[0], &delivery.Filter{Label: "none of them"}, after, 100)
		if err != nil {
			t.Fatal(err)
		}
		after, more = page.Next, !page.Next.IsZero()
	}
	if pages != 2 {
		t.Errorf("%d pages that examine %d each, for %d in memory", pages, maxExamined, inMemory)
	}
}

// A pending delivery without its body is reported as damage, not as finished.
func TestFindPendingReportsMissingBody(t *testing.T) {
	s := openState(t, vfs.NewMem(), Options{InMemoryDeliveries: 1})
	h := newModelLog(33)
	for range 100 {
		h.accept()
	}
	applyAll(t, s, h.rng, h.log, 10)
	missing := 0
	for _, m := range h.live[:len(h.live)-1] {
		if !m.apart {
			continue
		}
		missing++
		p := keys.Place{Account: account.ID(m.rec.Account), Status: delivery.Queued, ID: m.rec.ID}
		if err := s.db.Update(func(b *pebble.Batch) error { return b.Delete(p.AppendBody(nil), nil) }); err != nil {
			t.Fatal(err)
		}
		if _, _, err := s.FindPending(p.Account, p.ID, 1); err == nil || errors.Is(err, ErrNotFound) {
			t.Errorf("%s without its body: %v", p.ID, err)
		}
	}
	if missing == 0 {
		t.Error("no body is stored separately from its row: nothing was tested")
	}
}

// If several accepts share an index, a restart rebuilds the same in-memory deliveries, and none
// that is also in the disk queue.
func TestDeliveriesOfOneIndexAreEvictedTogether(t *testing.T) {
	fs := vfs.NewMem()
	o := Options{InMemoryDeliveries: 55}
	s := openState(t, fs, o)
	h := newModelLog(34)
	for range 100 {
		h.accept()
	}
	const perIndex = 10
	log := h.log[:len(h.log)/perIndex*perIndex]
	for i := range log {
		log[i].Index = uint64(i/perIndex + 1)
	}
	for i := 0; i < len(log); i += perIndex {
		if err := s.Apply(log[i : i+perIndex]); err != nil {
			t.Fatal(err)
		}
	}
	want := s.InMemory()
	if err := errors.Join(s.Flush(), s.Close()); err != nil {
		t.Fatal(err)
	}
	s = openState(t, fs, o)
	for _, e := range log {
		if e.InMemory = nil; e.Index >= s.Low() && e.Index <= s.Applied() {
			if err := s.Rebuild(e); err != nil {
				t.Fatal(err)
			}
		}
	}
	if got := s.InMemory(); got != want || want == 0 {
		t.Errorf("%d in memory after the restart, %d before", got, want)
	}
}

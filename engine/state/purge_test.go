package state

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/test/randtest"
)

// A fixture is a state with account 1, to which a test adds deliveries of any status.
type fixture struct {
	t     testing.TB
	state *State
	index uint64
	ids   []delivery.ID // in order
	body  func([]byte)  // fills a body; if nil, bodies are zeros
}

func newFixture(t testing.TB, o Options) *fixture {
	e := &fixture{t: t, state: openState(t, vfs.NewMem(), o)}
	a := account.Account{ID: 1, CreatedAt: epoch, Secrets: []account.Secret{{Text: "whsec_x", CreatedAt: epoch}}}
	k := account.Key{Account: 1, ID: 1}
	e.apply(command.AppendCreateAccount(nil, &a, &k))
	return e
}

func (e *fixture) apply(cmd ...[]byte) []Entry {
	e.t.Helper()
	var entries []Entry
	for _, c := range cmd {
		e.index++
		entries = append(entries, Entry{Index: e.index, Command: c})
	}
	if err := e.state.Apply(entries); err != nil {
		e.t.Fatal(err)
	}
	return entries
}

// add creates a delivery. If st is final, it finishes immediately, or a day later if late is set.
func (e *fixture) add(st delivery.Status, late bool, bodyBytes int) delivery.ID {
	id := delivery.MakeID(delivery.Sequence(epoch)+uint64(len(e.ids)), 7)
	body := make([]byte, bodyBytes)
	if e.body != nil {
		e.body(body)
	}
	rec := delivery.Record{
		ID: id, NotBefore: id.UnixMilli(), Account: 1, Method: "POST", BodyBytes: bodyBytes, BodyCRC: delivery.BodyCRC(body),
		Target: delivery.Target{URL: "https://a.example/hook", Scheme: "https", Host: "a.example", Port: 443, URI: "/hook"},
		Policy: delivery.Policy{MaxAttempts: 1, Timeout: 10 * time.Second},
	}
	at := delivery.Attempt{Number: 1, Outcome: delivery.OutcomeFailed, HTTPStatus: 500, StartedAt: epoch, CreatedAt: epoch}
	c := command.Attempt{Account: 1, ID: id, Number: 1, Status: st, UpdatedAt: id.UnixMilli()}
	if late {
		c.UpdatedAt += keys.DayMillis
	}
	e.apply(command.AppendAccept(nil, &command.Accept{Record: delivery.AppendRecord(nil, &rec), Body: body}))
	if st.Final() {
		e.apply(command.AppendAttempt(nil, &c, &at))
	}
	e.ids = append(e.ids, id)
	return id
}

// purge applies a command and returns how many deliveries it removed.
func (e *fixture) purge(ids ...delivery.ID) int {
	e.t.Helper()
	c := command.Control{Kind: job.Purge, Account: 1, At: epoch.UnixMilli(), IDs: ids}
	return e.apply(command.AppendControl(nil, &c))[0].Effect.Changed
}

// has reports whether a delivery exists, and checks that it has its body.
func (e *fixture) has(id delivery.ID) bool {
	e.t.Helper()
	f, err := e.state.Find(1, id)
	if err == ErrNotFound {
		return false
	}
	if err == nil {
		_, err = e.state.Body(&f)
	}
	if err != nil {
		e.t.Errorf("%s exists but cannot be read: %v", id, err)
	}
	return true
}

// A purge removes exactly the listed dead letters. Unlisted dead letters between them and
// deliveries of other statuses keep their rows and bodies.
func TestPurgeRemovesOnlyListedDeadLetters(t *testing.T) {
	randtest.Each(t, 20, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 11))
		e := newFixture(t, Options{})
		exists := map[delivery.ID]bool{}
		dead := map[delivery.ID]bool{}
		statuses := []delivery.Status{
			delivery.DeadLetter, delivery.DeadLetter, delivery.Rejected, delivery.Rejected, delivery.Delivered, delivery.Queued,
		}
		for range 300 {
			st := statuses[rng.IntN(len(statuses))]
			id := e.add(st, rng.IntN(5) == 0, []int{10, 2000}[rng.IntN(2)])
			exists[id], dead[id] = true, st.Dead()
		}
		for range 6 {
			// Choose a range, newest first. It may have gaps, duplicates and purged deliveries.
			from := rng.IntN(len(e.ids))
			ids := slices.Clone(e.ids[from:min(len(e.ids), from+1+rng.IntN(150))])
			if rng.IntN(2) == 0 {
				ids = slices.DeleteFunc(ids, func(delivery.ID) bool { return rng.IntN(12) == 0 })
			}
			slices.Reverse(ids)
			want := 0
			for _, id := range ids {
				if exists[id] && dead[id] {
					want++
					delete(exists, id)
				}
			}
			if len(ids) > 0 && rng.IntN(3) == 0 {
				ids = append(ids, ids[rng.IntN(len(ids))])
			}
			if got := e.purge(ids...); got != want {
				t.Fatalf("%d purged, want %d", got, want)
			}
			for _, id := range e.ids {
				if got := e.has(id); got != exists[id] {
					t.Fatalf("%s exists: %t, want %t", id, got, exists[id])
				}
			}
		}
		left := 0 // bodies of purged deliveries
		for _, space := range []byte{keys.SpaceBody, keys.SpaceLateBody} {
			if err := e.state.db.Scan([]byte{space}, []byte{space + 1}, func(key, _ []byte) error {
				var id delivery.ID
				copy(id[:], key[len(key)-len(id):])
				if !exists[id] {
					left++
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		if left > 0 {
			t.Errorf("%d bodies of purged deliveries remain", left)
		}
	})
}

// Any number of adjacent dead letters costs one tombstone per status and one for the bodies. A
// survivor among them splits each range in two.
func TestPurgeDeletesAdjacentRowsByRange(t *testing.T) {
	e := newFixture(t, Options{})
	for i := range 400 {
		e.add([...]delivery.Status{delivery.DeadLetter, delivery.Rejected}[i%2], false, 2000)
	}
	check := func(ids []delivery.ID, want uint32) {
		t.Helper()
		b := writeBatch{Batch: e.state.db.NewBatch()}
		defer b.Close()
		n, err := e.state.applier.purge(&b, &command.Control{Kind: job.Purge, Account: 1, IDs: ids})
		if err != nil || n != len(ids) {
			t.Fatalf("%d of %d purged, %v", n, len(ids), err)
		}
		if b.Count() != want {
			t.Errorf("%d records are written for %d dead letters, want %d", b.Count(), n, want)
		}
	}
	check(e.ids, 3)
	check(append(slices.Clone(e.ids[:200]), e.ids[201:]...), 6)
	check(e.ids[:4], 8) // too few for a range: a row and a body each
}

// BenchmarkPurge removes 100,000 dead letters in steps, as a job does.
func BenchmarkPurge(b *testing.B) {
	const n = 100_000
	for b.Loop() {
		b.StopTimer()
		e := newFixture(b, Options{MemTableBytes: 16 << 20, CacheBytes: 64 << 20})
		for range n {
			e.add(delivery.DeadLetter, false, 300)
		}
		if err := e.state.Flush(); err != nil {
			b.Fatal(err)
		}
		before := flushed(e.state.Metrics())
		b.StartTimer()
		for to := n; to > 0; to -= command.MaxControlled {
			if got := e.purge(e.ids[to-command.MaxControlled : to]...); got != command.MaxControlled {
				b.Fatalf("%d purged", got)
			}
		}
		if err := e.state.Flush(); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(flushed(e.state.Metrics())-before), "flushed-bytes")
	}
}

// flushed returns the bytes written by flushes. It excludes compactions, whose timing varies.
func flushed(m *pebble.Metrics) (n uint64) {
	for _, l := range m.Levels {
		n += l.TableBytesFlushed
	}
	return n
}

package state

import (
	"errors"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/test/randtest"
)

// Each lane's backlog has the right name and matches its disk queue, also after a restart.
func TestBacklogsMatchDiskQueue(t *testing.T) {
	randtest.Each(t, 4, func(t *testing.T, seed uint64) {
		h := newModelLog(seed)
		h.changeAccounts, h.control = seed%2 == 0, true
		for range 500 {
			h.step()
		}
		fs := vfs.NewMem()
		// Keep nothing in memory, so that every pending delivery is in the disk queue.
		s := openState(t, fs, Options{InMemoryDeliveries: 1, InMemoryBytes: 1})
		applyAll(t, s, rand.New(rand.NewPCG(seed, 2)), h.log, 30)
		want := make(map[Lane]Backlog)
		for _, m := range h.live {
			at := Lane{account.ID(m.rec.Account), m.rec.Destination()}
			want[at] = Backlog{want[at].Pending + 1, lane.NameOf(&m.rec)}
		}
		for _, a := range h.deleted { // the last sweep drops their queue keys
			maps.DeleteFunc(want, func(l Lane, _ Backlog) bool { return l.Account == a })
		}
		check := func(s *State) {
			t.Helper()
			sums := make(map[account.ID]int64)
			for at, b := range want {
				sums[at.Account] += b.Pending
				if got, ok := s.Backlog(at); !ok || got != b {
					t.Errorf("lane %+v: %+v, want %+v", at, got, b)
				}
			}
			for a, sum := range sums {
				if got := s.PendingOf(a); got != sum {
					t.Errorf("%s has %d pending deliveries, want %d", a, got, sum)
				}
			}
			for at, got := range s.backlogs.m {
				if _, ok := want[at]; !ok && !s.dir.IsDeleted(at.Account) {
					t.Errorf("lane %+v has %+v, want nothing", at, got)
				}
			}
		}
		check(s)
		if err := errors.Join(s.Flush(), s.Close()); err != nil {
			t.Fatal(err)
		}
		check(openState(t, fs, Options{}))
	})
}

// A version 1 state has no backlog rows. Open computes them, and the next batch writes them.
func TestBacklogsOfTheFirstVersionAreCounted(t *testing.T) {
	h := newModelLog(7)
	for range 300 {
		h.step()
	}
	fs := vfs.NewMem()
	s := openState(t, fs, Options{InMemoryDeliveries: 1, InMemoryBytes: 1})
	applyAll(t, s, h.rng, h.log, 30)
	want := maps.Clone(s.backlogs.m)
	if len(want) == 0 {
		t.Fatal("the history left no backlog")
	}
	b := s.db.NewBatch()
	row := meta{applied: s.Applied(), low: s.Low(), pending: s.Pending()}.append(nil)
	row[0] = 1 // the format version
	err := errors.Join(b.DeleteRange([]byte{keys.SpaceBacklog}, []byte{keys.SpaceBacklog + 1}, nil),
		b.Set([]byte{keys.SpaceMeta}, row, nil), s.db.Write(b), s.Flush(), s.Close())
	if err != nil {
		t.Fatal(err)
	}
	s = openState(t, fs, Options{InMemoryDeliveries: 1, InMemoryBytes: 1})
	if !maps.Equal(s.backlogs.m, want) {
		t.Fatalf("counted %v, want %v", s.backlogs.m, want)
	}
	if r, err := s.Verify(); err != nil || len(r.Findings) > 0 {
		t.Fatalf("verify: %v, %v", r.Findings, err)
	}
	before := len(h.log)
	for range 50 {
		h.step()
	}
	applyAll(t, s, h.rng, h.log[before:], 10)
	if r, err := s.Verify(); err != nil || len(r.Findings) > 0 {
		t.Fatalf("verify after the next batches: %v, %v", r.Findings, err)
	}
	want = maps.Clone(s.backlogs.m)
	if err := errors.Join(s.Flush(), s.Close()); err != nil {
		t.Fatal(err)
	}
	s = openState(t, fs, Options{})
	if s.backlogs.writeAll || !maps.Equal(s.backlogs.m, want) {
		t.Fatalf("after the next start %v, want %v", s.backlogs.m, want)
	}
}

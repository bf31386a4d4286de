package state

import (
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state/internal/keys"
	"github.com/harepost/harepost/test/must"
)

// smallAndLarge returns the deliveries of application 2, which has one in every gap messages of
// application 1.
func smallAndLarge(t testing.TB, messages, gap int) (w *listWorld, small []delivery.ID) {
	w = newListWorld(t, 1)
	for i := range messages {
		if w.message(1, 1, "a", delivery.Delivered, 0); i%gap == 0 {
			small = append(small, w.message(1, 2, "a", delivery.Delivered, 0))
		}
	}
	w.apply()
	return w, small
}

func TestListOfApplicationSkipsRowsOfOthers(t *testing.T) {
	w, small := smallAndLarge(t, 2500, 600)
	l := w.page(1, delivery.Filter{App: [20]byte{2}}, delivery.ID{}, 50)
	if want := guideCost + (len(small)+1)*(2+seekCost); len(l.page.Deliveries) != len(small) || !l.page.Next.IsZero() || l.examined > want {
		t.Errorf("found %d of %d at the cost of %d rows, want at most %d; next is %v", len(l.page.Deliveries), len(small), l.examined, want, l.page.Next)
	}
	must.Equal(t, "oldest first, beyond the bound of a page", w.allOldestFirst(1, delivery.Filter{App: [20]byte{2}}, 50), small)
	// The rows guide the index as well: without dead letters, it is not read at all.
	if l := w.page(1, delivery.Filter{App: [20]byte{1}, Dead: true}, delivery.ID{}, 50); l.examined != 0 {
		t.Errorf("an empty list costs %d rows", l.examined)
	}
}

func TestListOfApplicationFindsRowsThatOutliveTheirMessages(t *testing.T) {
	w := newListWorld(t, 1)
	var want []delivery.ID
	for range 3 {
		want = append(want, w.message(1, 2, "a", delivery.DeadLetter, 0))
		w.message(1, 1, "a", delivery.DeadLetter, 0)
		w.now = w.now.Add(72 * time.Hour)
	}
	w.apply()
	_, err := w.PlanDropHistory(1, HistoryCutoffs{Before: want[2].Time().Add(-time.Hour).UnixMilli()}, func(c *command.DropHistory) error {
		w.add(command.AppendDropHistory(nil, c))
		return nil
	})
	must.NoError(t, err)
	w.apply()
	entries := 0
	must.NoError(t, w.db.Scan([]byte{keys.SpaceMessageIndex}, []byte{keys.SpaceMessageIndex + 1}, func(_, _ []byte) error {
		entries++
		return nil
	}))
	if got := w.all(1, delivery.Filter{App: [20]byte{2}}, 10); entries != 2 || !slices.Equal(got, want) {
		t.Errorf("with %d index entries left: got %v, want %v", entries, got, want)
	}
}

func BenchmarkListOfSmallApplication(b *testing.B) {
	w, _ := smallAndLarge(b, 300_000, 5000)
	must.NoError(b, w.Flush())
	for b.Loop() {
		if l := w.page(1, delivery.Filter{App: [20]byte{2}}, delivery.ID{}, 50); len(l.page.Deliveries) != 50 {
			b.Fatalf("%d deliveries", len(l.page.Deliveries))
		}
	}
}

package state

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// overYears adds two deliveries for each of 500 days. Most end within a day, and some after a year.
func overYears(t *testing.T) (w *listWorld, ids []delivery.ID) {
	w, rng := newListWorld(t, 1), rand.New(rand.NewPCG(randtest.Seed(t), 0))
	statuses := []delivery.Status{delivery.DeadLetter, delivery.DeadLetter, delivery.Rejected, delivery.Delivered}
	for range 1000 {
		took := time.Duration(rng.IntN(24)) * time.Hour
		if rng.IntN(20) == 0 && len(ids) < 200 {
			took += 365 * 24 * time.Hour
		}
		w.now = w.now.Add(12 * time.Hour)
		ids = append(ids, w.message(1, 1, "a", statuses[rng.IntN(len(statuses))], took))
	}
	w.apply()
	return w, ids
}

func TestListsAndLookupsFindDeliveriesThatEndedOnAnyDay(t *testing.T) {
	w, ids := overYears(t)
	middle := delivery.Filter{Since: ids[100].Time(), Until: ids[300].Time()}
	for _, a := range []account.ID{1, account.All} {
		must.Equal(t, "the whole list", w.all(a, delivery.Filter{}, 7), ids)
		must.Equal(t, "a period", w.all(a, middle, 50), ids[100:300])
	}
	must.Equal(t, "a period, oldest first", w.allOldestFirst(1, middle, 50), ids[100:300])
	for _, id := range ids {
		if _, err := w.Find(1, id); err != nil {
			t.Fatalf("%s: %v", id, err)
		}
	}
	_, err := w.Find(1, delivery.FirstID(epoch))
	must.Equal(t, "the lookup of another id", err, ErrNotFound)
}

func TestNewestPageReadsOnlyTheDaysThatItReaches(t *testing.T) {
	w, _ := overYears(t)
	for _, a := range []account.ID{1, account.All} {
		if l := w.page(a, delivery.Filter{}, delivery.ID{}, 10); l.seeks > 30 {
			t.Errorf("ten deliveries of %s cost %d seeks", a, l.seeks)
		}
		if l := w.page(a, delivery.Filter{UpdatedSince: w.now.AddDate(0, 0, 30)}, delivery.ID{}, 10); l.seeks > 10 {
			t.Errorf("no recent deliveries of %s cost %d seeks", a, l.seeks)
		}
	}
}

package destinations

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// A page equals the start of the fully sorted list, for any input order.
func TestPageOfDestinations(t *testing.T) {
	seed := randtest.Seed(t)
	rnd := rand.New(rand.NewPCG(seed, 0))
	for range 200 {
		p := destinationPage{query: DestinationQuery{ByPending: rnd.IntN(2) == 0, Limit: 1 + rnd.IntN(5)}}
		var all []Destination
		for id := range rnd.IntN(40) {
			all = append(all, Destination{ID: uint64(id + 1), Pending: rnd.Int64N(4), OldestDue: time.UnixMilli(rnd.Int64N(3))})
		}
		rnd.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		for i := range all {
			p.add(&all[i])
		}
		got, next := p.done()
		slices.SortFunc(all, func(x, y Destination) int { return p.compare(&x, &y) })
		want := all[:min(p.query.Limit, len(all))]
		if !slices.Equal(got, want) || (next != 0) != (len(want) < len(all) && !p.query.ByPending) {
			t.Fatalf("seed %d: page %v, next %d of %v", seed, got, next, all)
		}
	}
}

// withEndpoints returns a world whose lanes have names, and one pending delivery each.
func withEndpoints(t testing.TB, n int) *world {
	w := newWorld(t, traffic{lanes: n})
	w.add(1)
	for i := range uint64(n) {
		rec := delivery.Record{FlowKey: fmt.Sprintf("ep_%027d", i)}
		w.service.lanes.add(state.Lane{Account: account.ID(firstLane.Account), Destination: 1 + i}, laneNote{name: lane.NameOf(&rec)})
	}
	return w
}

func TestListSortedByPendingFindsLargestBacklogsAnywhere(t *testing.T) {
	w := withEndpoints(t, 600)
	want := []uint64{600, 1, 300, 2}
	for i, id := range want[:3] {
		for range 3 - i {
			w.added++
			it := scheduler.Item{Due: w.now(), Attempt: 1, URL: 1}
			binary.BigEndian.PutUint64(it.ID[:], w.added)
			w.sched.Add(scheduler.LaneKey{Account: firstLane.Account, Destination: id}, it, w.added, w.now())
		}
	}
	page, _, err := w.service.List(account.ID(firstLane.Account), DestinationQuery{ByPending: true, Limit: len(want)})
	must.NoError(t, err)
	if !slices.EqualFunc(page, want, func(d Destination, id uint64) bool { return d.ID == id }) {
		t.Errorf("got %+v, want the ids %v", page, want)
	}
}

func BenchmarkListOf100000Destinations(b *testing.B) {
	w := withEndpoints(b, 100_000)
	for name, q := range map[string]DestinationQuery{
		"first page": {}, "failing": {State: FailingDestination}, "most pending": {ByPending: true}, "host": {Host: "a.example"},
	} {
		b.Run(name, func(b *testing.B) {
			for q.Limit = 50; b.Loop(); {
				_, _, err := w.service.List(account.ID(firstLane.Account), q)
				must.NoError(b, err)
			}
		})
	}
}

package destinations

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// A page equals the start of the fully sorted list, for any input order.
func TestPageOfDestinations(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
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

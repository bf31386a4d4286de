package engine

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/lane"
)

// Pages merge lanes with deliveries and lanes with settings, and visit few beyond their own.
// It is not parallel, because it counts allocations.
func TestDestinationPagesAreCompleteAndCostTheirSize(t *testing.T) {
	const lanes = 3000
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	var want []uint64
	var sends []*Send
	var settings []lane.Setting
	for i := range lanes {
		key := fmt.Sprint("flow", i)
		want = append(want, delivery.FlowDestination(key))
		if i%3 != 0 {
			s := sendTo(target, "x")
			s.Flow.Key, s.NotBefore = key, time.Now().Add(time.Hour)
			sends = append(sends, s)
		}
		if i%4 == 0 || i%3 == 0 {
			settings = append(settings, lane.Setting{Account: a, Destination: want[i], Name: LaneName{Kind: lane.Flow, Text: key}, Paused: true})
		}
	}
	slices.Sort(want)
	if err := putSettings(t.Context(), e, settings); err != nil {
		t.Fatal(err)
	}
	for _, r := range sendBatch(e, a, sends...) {
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	for _, limit := range []int{100, 1000} {
		awaitCondition(t, "the pages have every lane once, in order", func() bool {
			var got []uint64
			for q := (DestinationQuery{Limit: limit}); ; {
				page, next, err := e.Destinations(t.Context(), a, q)
				if err != nil {
					t.Fatal(err)
				}
				for _, d := range page {
					got = append(got, d.ID)
				}
				if q.After = next; next == 0 {
					return slices.Equal(got, want)
				}
			}
		})
	}
	// Visiting a lane allocates, which measures the work without a clock.
	if n := testing.AllocsPerRun(100, func() { e.Destinations(t.Context(), a, DestinationQuery{Limit: 10}) }); n > lanes/2 {
		t.Errorf("a page of 10 among %d lanes makes %.0f allocations", lanes, n)
	}
}

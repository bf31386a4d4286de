package engine

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/filter"
	"github.com/harepost/harepost/test/must"
)

// newFilteringShop returns a shop whose endpoint i passes only the messages with the number i, and a
// survey of its conditions. It has a message for each number from first to last.
func newFilteringShop(t testing.TB, endpoints, first, last int) (survey func()) {
	s := newShop(t, nil)
	target := newPostbox(t, 200).target
	for i := range endpoints {
		f, err := filter.Parse(fmt.Appendf(nil, `{"data":{"n":%d}}`, i))
		s.check(err)
		s.addHandled(target, fanout.Handling{Filter: f})
	}
	s.skip(time.Second)
	for n := first; n <= last; n++ {
		s.create(fmt.Sprintf(`{"n":%d}`, n))
	}
	s.drain()
	s.check(s.e.Quiesce(t.Context()))
	return func() { // without the board, which reuses a costly result
		must.NoError(t, s.e.customers.ReportEndpoints(&condition.Survey{Now: s.e.Now()}))
	}
}

// The test is not parallel, because it counts the allocations of the process.
func TestConditionsOfFilteredEndpointsHaveALinearCost(t *testing.T) {
	allocated := func(endpoints int) uint64 {
		survey := newFilteringShop(t, endpoints, -50, -1)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		survey()
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocated(20), allocated(200); many > 15*few {
		t.Errorf("a survey allocates %d bytes for 20 endpoints, and %d for 200", few, many)
	}
}

func TestEndpointsThatShareMessagesKeepTheirOwnCounts(t *testing.T) {
	t.Parallel()
	box, s := newPostbox(t, 200), newShop(t, nil)
	add := func(n int) string {
		f, err := filter.Parse(fmt.Appendf(nil, `{"data":{"n":%d}}`, n))
		s.check(err)
		defer s.skip(time.Second)
		return fanout.EndpointPrefix.Format(s.addHandled(box.target, fanout.Handling{Filter: f}))
	}
	for range 20 {
		add(1)
	}
	older := add(2)
	s.create(`{"n":0}`)
	s.skip(time.Second)
	newer := add(2)
	s.create(`{"n":0}`)
	s.create(`{"n":1}`)
	s.drain()
	must.Equal(t, "the dropped messages of the two that have passed none",
		[]int64{s.awaitOnly(older, condition.EndpointFiltered).Count, s.awaitOnly(newer, condition.EndpointFiltered).Count}, []int64{3, 2})
}

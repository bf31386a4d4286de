package catalog

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/randtest"
)

func TestEndpointListMatchesAMapAndLeavesEarlierLists(t *testing.T) {
	random := randtest.Source(t)
	const ids = 4 * chunkEndpoints
	idOf := func(n int) fanout.ID { return fanout.ID{byte(n >> 8), byte(n)} }
	newEndpoint := func(n int) listed { return newListed(&fanout.Endpoint{ID: idOf(n), UID: strconv.Itoa(n)}, 10) }
	check := func(l EndpointList, model map[int]*fanout.Endpoint) {
		var want []*fanout.Endpoint
		for n := range ids {
			if l.byID(idOf(n)) != model[n] || l.byUID(strconv.Itoa(n)) != model[n] {
				t.Fatalf("endpoint %d is not the model's", n)
			}
			if model[n] != nil {
				want = append(want, model[n])
			}
		}
		if !slices.Equal(slices.Collect(l.All), want) || l.Len() != len(want) || l.storedBytes != 10*len(want) {
			t.Fatalf("a list of %d endpoints differs from the model's %d", l.Len(), len(want))
		}
	}
	var list EndpointList
	model := map[int]*fanout.Endpoint{}
	for n := 1; n < ids; n += 3 {
		ep := newEndpoint(n)
		list.push(ep)
		model[n] = ep.Endpoint
	}
	// The list fills, becomes empty, and fills again.
	for _, putPercent := range []int{90, 50, 0, 90} {
		earlier, earlierModel := list, maps.Clone(model)
		for _, n := range random.Perm(ids) {
			if ep := newEndpoint(n); random.IntN(100) < putPercent {
				list, model[n] = list.with(ep.ID, ep), ep.Endpoint
			} else {
				list, model[n] = list.with(ep.ID), nil
			}
		}
		check(list, model)
		check(earlier, earlierModel)
	}
}

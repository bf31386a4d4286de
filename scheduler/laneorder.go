package scheduler

import (
	"cmp"

	"github.com/RaduBerinde/btreemap"
)

// A laneOrder is the set of lanes, ordered by account and destination. It holds
// references, which take a third of the memory of keys.
type laneOrder struct {
	*btreemap.BTreeMap[laneRef, struct{}]
	sought LaneKey // the key of soughtLane
}

// soughtLane refers to no lane. In a search it stands for laneOrder.sought.
const soughtLane laneRef = 0

func (o *laneOrder) init(lanes *slab[laneRef, lane]) {
	keyOf := func(r laneRef) LaneKey {
		if r == soughtLane {
			return o.sought
		}
		return lanes.at(r).key
	}
	o.BTreeMap = btreemap.New[laneRef, struct{}](32, func(a, b laneRef) int {
		x, y := keyOf(a), keyOf(b)
		return cmp.Or(cmp.Compare(x.Account, y.Account), cmp.Compare(x.Destination, y.Destination))
	})
}

// LanesAfter returns the destinations of up to n lanes of k's account above k's, ascending.
func (s *Scheduler) LanesAfter(k LaneKey, n int) (destinations []uint64) {
	s.laneOrder.sought = k
	for r := range s.laneOrder.Ascend(btreemap.GT(soughtLane), btreemap.Max[laneRef]()) {
		key := s.lanes.at(r).key
		if len(destinations) == n || key.Account != k.Account {
			break
		}
		destinations = append(destinations, key.Destination)
	}
	return destinations
}

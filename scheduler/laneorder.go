package scheduler

import (
	"cmp"
	"math"

	"github.com/RaduBerinde/btreemap"
)

// A laneOrder is a set of lane keys, ordered by account and destination.
type laneOrder = btreemap.BTreeMap[LaneKey, struct{}]

func newLaneOrder() *laneOrder {
	return btreemap.New[LaneKey, struct{}](16, func(x, y LaneKey) int {
		if x.Account != y.Account {
			return cmp.Compare(x.Account, y.Account)
		}
		return cmp.Compare(x.Destination, y.Destination)
	})
}

// LanesAfter returns the destinations of up to n lanes of k's account above k's, ascending.
func (s *Scheduler) LanesAfter(k LaneKey, n int) (destinations []uint64) {
	last := LaneKey{Account: k.Account, Destination: math.MaxUint64}
	for key := range s.laneOrder.Ascend(btreemap.GT(k), btreemap.LE(last)) {
		if len(destinations) == n {
			break
		}
		destinations = append(destinations, key.Destination)
	}
	return destinations
}

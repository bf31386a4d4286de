package destinations

import (
	"iter"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/delivery/schedbridge"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// Names yields the names of an account's destinations. It is much cheaper than Destinations.
func (s *Service) Names(a account.ID) iter.Seq[lane.Name] {
	return func(yield func(lane.Name) bool) {
		for l := range s.lanesAfter(state.Lane{Account: a}) {
			if name := s.NameOf(l); name != (lane.Name{}) && !name.IsURL() && !yield(name) {
				return
			}
		}
	}
}

// lanesAfter yields the later lanes of l's account that have deliveries, statistics or settings, ascending.
func (s *Service) lanesAfter(l state.Lane) iter.Seq[state.Lane] {
	return func(yield func(state.Lane) bool) {
		for {
			ids := slices.Concat(s.inspect().LanesAfter(l), s.stats.DestinationsAfter(l, schedbridge.LanesPerLock),
				s.core.State().Directory().SettingsAfter(l, schedbridge.LanesPerLock))
			if len(ids) == 0 {
				return
			}
			slices.Sort(ids)
			ids = slices.Compact(ids)
			// Beyond LanesPerLock, each source may have IDs that it has not returned yet.
			for _, l.Destination = range ids[:min(len(ids), schedbridge.LanesPerLock)] {
				if !yield(l) {
					return
				}
			}
		}
	}
}

package engine

import (
	"cmp"
	"errors"
	"slices"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/views/stats"
)

// StatsCounts are the counts of one period in the statistics.
type StatsCounts = stats.Counts

// A StatsPeriod holds the statistics of an hour, a day or a week.
type StatsPeriod = stats.Period

// A StatsReceiver selects a destination, an endpoint or an application in the statistics.
type StatsReceiver = stats.ReceiverKey

// StatsOfDestination selects a destination.
func StatsOfDestination(d *Destination) StatsReceiver { return stats.OfDestination(d.Account, d.ID) }

// StatsOfEndpoint selects an endpoint.
func StatsOfEndpoint(a AccountID, id fanout.ID) StatsReceiver { return stats.OfEndpoint(a, id) }

// StatsOfApp selects an application.
func StatsOfApp(a AccountID, id fanout.ID) StatsReceiver { return stats.OfApp(a, id) }

// CountedDestinations is like Matching of Destinations, and adds the idle destinations that have statistics.
func (e *Engine) CountedDestinations(a AccountID, ref DestinationRef) ([]Destination, error) {
	list, err := e.destinations.Matching(a, ref)
	if ref.Path != "" || err != nil && !errors.Is(err, ErrNotFound) {
		return list, err
	}
	for _, d := range ref.Exact() {
		d = e.destinations.Idle(a, d)
		isListed := slices.ContainsFunc(list, func(known Destination) bool { return known.ID == d.ID })
		if !isListed && e.stats.HasReceiver(StatsOfDestination(&d)) {
			list, err = append(list, d), nil
		}
	}
	slices.SortFunc(list, func(x, y Destination) int { return cmp.Compare(x.Name.Text, y.Name.Text) })
	return list, err
}

// AllAccounts selects the whole server in Stats, Deliveries, Failures and Destinations.
const AllAccounts = stats.Server

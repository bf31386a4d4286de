package engine

import (
	"github.com/harepost/harepost/engine/internal/views/stats"
)

// StatsCounts are the counts of one period in the statistics.
type StatsCounts = stats.Counts

// AllAccounts selects the whole server in Stats, Deliveries, Failures and Destinations.
const AllAccounts = stats.Server

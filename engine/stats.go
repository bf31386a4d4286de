package engine

import (
	"github.com/harepost/harepost/engine/internal/views/stats"
)

// The statistics of the last 24 hours.
type (
	Stats       = stats.Report
	StatsHour   = stats.Hour
	StatsCounts = stats.Counts
)

// AllAccounts selects the whole server in Stats, Deliveries, Failures and Destinations.
const AllAccounts = stats.Server

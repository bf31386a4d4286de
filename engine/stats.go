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

// Stats returns the statistics of an account, or of AllAccounts, as this node has counted them.
func (e *Engine) Stats(a AccountID) Stats { return e.stats.Report(a) }

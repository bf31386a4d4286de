package server

import (
	"fmt"
	"log/slog"
	"strconv"

	"github.com/harepost/harepost/internal/descriptors"
)

func (c *Config) descriptorDemand() descriptors.Demand {
	return descriptors.Demand{APIConns: c.MaxConnections, Attempts: c.MaxInFlight, Clustered: c.clustered()}
}

// fitDescriptors fits the concurrency flags to a limit of open files, and logs if that lowers them.
// Unless the operator has set --max-in-flight, it first raises that flag toward machineAttempts.
func (c *Config) fitDescriptors(limit, machineAttempts int, log *slog.Logger) descriptors.Plan {
	demand := c.descriptorDemand()
	c.fullDemand, c.fileLimit = demand, limit
	if !c.isSet("max-in-flight") {
		c.fullDemand.Attempts = machineAttempts
		demand = demand.RaisedTo(machineAttempts, limit)
	}
	d := demand.Plan(limit)
	if d.APIConns < c.MaxConnections || d.Attempts < c.MaxInFlight {
		log.Warn("the limit of open files is below what --max-connections and --max-in-flight need, so they are lowered: raise it (ulimit -n, LimitNOFILE=)",
			"limit", limit, "need", demand.Need(), "max_connections", d.APIConns, "max_in_flight", d.Attempts)
	}
	if d.Total() > limit {
		log.Error("the limit of open files is below the minimum, so storage may fail: raise it (ulimit -n, LimitNOFILE=)",
			"limit", limit, "minimum", d.Total())
	}
	if c.LaneConcurrency > max(d.Attempts, c.MaxInFlight) {
		log.Warn("--destination-concurrency is above this machine's default for --max-in-flight, so it is lowered: set --max-in-flight too",
			"destination_concurrency", c.LaneConcurrency, "max_in_flight", d.Attempts)
	}
	c.MaxConnections, c.MaxInFlight = d.APIConns, d.Attempts
	c.LaneConcurrency = min(c.LaneConcurrency, d.Attempts)
	return d
}

// adviseInFlight implements engine.Options.AdviseInFlight.
func (c *Config) adviseInFlight(value int) (advice string, lacksFiles bool) {
	demand := c.fullDemand
	lacksFiles = c.MaxInFlight < demand.Attempts
	advice = c.adviseSetting("max-in-flight", strconv.Itoa(value))
	if value <= demand.Attempts { // only the open files have prevented that value
		advice = "restart the server"
	}
	demand.Attempts = value
	if lacksFiles || c.fileLimit > 0 && demand.Need() > c.fileLimit {
		// Need leaves little for slow jobs and idle connections. The manual advises at least 20,000.
		files := max(demand.Need()+2*value, 20_000)
		advice = fmt.Sprintf("raise the limit of open files (ulimit -n, LimitNOFILE=) to %d, then %s", files, advice)
	}
	return advice, lacksFiles
}

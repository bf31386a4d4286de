package server

import (
	"log/slog"
	"sort"

	"github.com/harepost/harepost/internal/tcp"
)

const (
	// fixedFiles covers the log, tables being written, a backup, listeners and the runtime.
	fixedFiles = 48
	// The state's open files: Pebble's minimum and its default.
	minStateFiles, maxStateFiles = 74, 1000

	// raftFiles covers a node's replication connections and snapshots.
	raftFiles = 32
	// maxForwardingConns is the bound of raftstore on connections that forward requests.
	maxForwardingConns = 512 + 256

	// The defaults of api and transport.
	maxSpareConns, maxLookups, maxIdleTargetConns = 64, 256, 16384

	// minConcurrency is the number below which connections and attempts are not lowered.
	minConcurrency = 8
)

// A descriptorPlan divides the open file limit among its users. The process exits if storage cannot
// open a file, so storage gets its share first and sockets share the rest.
type descriptorPlan struct {
	stateFiles      int
	apiConns        int
	spareConns      int // twice as many may be open
	attempts        int
	longAttempts    int
	idleTargetConns int
	lookups         int // two sockets each
	clusterConns    int
}

// total returns how many descriptors the process may use under the plan.
func (d descriptorPlan) total() int {
	return fixedFiles + d.stateFiles + d.apiConns + 2*d.spareConns + d.attempts + d.longAttempts + d.idleTargetConns + 2*d.lookups + d.clusterConns
}

// planAt returns the plan with at most n API connections and n attempts.
func (c *Config) planAt(stateFiles, n int) descriptorPlan {
	d := descriptorPlan{
		stateFiles: stateFiles,
		apiConns:   min(c.MaxConnections, n),
		spareConns: min(maxSpareConns, n/8),
		attempts:   min(c.MaxInFlight, n),
		lookups:    min(maxLookups, n/4),
	}
	d.idleTargetConns = max(d.attempts/4, 1)
	if c.clustered() { // four followers with the same limit may forward their requests
		d.clusterConns = raftFiles + min(4*d.apiConns, maxForwardingConns)
	}
	return d
}

// planDescriptors returns the largest plan within limit, or the smallest if none fits.
func (c *Config) planDescriptors(limit int) descriptorPlan {
	stateFiles := min(max(limit/4, minStateFiles), maxStateFiles)
	tooMany := sort.Search(limit, func(n int) bool { return c.planAt(stateFiles, n).total() > limit })
	d := c.planAt(stateFiles, max(tooMany-1, minConcurrency))
	// Slow jobs share the rest with idle connections, so that they lower neither flag.
	rest := d.idleTargetConns + max(limit-d.total(), 0)
	d.longAttempts = max(min(d.attempts, rest/2), 1)
	d.idleTargetConns = min(max(rest-d.longAttempts, 1), maxIdleTargetConns)
	return d
}

// fitDescriptors lowers the concurrency flags to fit the open file limit, and logs the change. If
// the limit is unknown it returns the zero plan, which selects all defaults.
func (c *Config) fitDescriptors(log *slog.Logger) descriptorPlan {
	const unlimited = 1 << 26
	files, known := tcp.OpenFileLimit()
	if !known {
		return descriptorPlan{}
	}
	limit := int(min(files, unlimited))
	d := c.planDescriptors(limit)
	if d.apiConns < c.MaxConnections || d.attempts < c.MaxInFlight {
		log.Warn("the limit of open files is below what --max-connections and --max-in-flight need, so they are lowered: raise it (ulimit -n, LimitNOFILE=)",
			"limit", limit, "need", c.planAt(maxStateFiles, unlimited).total(), "max_connections", d.apiConns, "max_in_flight", d.attempts)
	}
	if d.total() > limit {
		log.Error("the limit of open files is below the minimum, so storage may fail: raise it (ulimit -n, LimitNOFILE=)",
			"limit", limit, "minimum", d.total())
	}
	c.MaxConnections, c.MaxInFlight = d.apiConns, d.attempts
	c.LaneConcurrency = min(c.LaneConcurrency, d.attempts)
	return d
}

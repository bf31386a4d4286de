// Package descriptors divides a server's limit of open files among its uses. The benchmark's
// forwarder takes its bounds from the same plan.
package descriptors

import (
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

	// unlimited stands for any higher limit.
	unlimited = 1 << 26
)

// A Demand is what a server's flags ask for.
type Demand struct {
	APIConns  int
	Attempts  int
	Clustered bool
}

// Default is the demand of a small server with default flags; see AttemptsFor.
var Default = Demand{APIConns: 4096, Attempts: 4096}

// AttemptsFor returns the concurrent attempts that a machine gets by default, if it has the open files.
func AttemptsFor(cpus int, memoryBytes int64) int {
	const (
		attemptsPerCPU = 2048     // 6,800 deliveries a second to receivers that take 300 ms
		attemptBytes   = 32 << 10 // a goroutine, a connection and a small body
	)
	return max(int(min(int64(cpus)*attemptsPerCPU, memoryBytes/8/attemptBytes)), Default.Attempts)
}

// RaisedTo returns d with more attempts, up to the given number, as far as they fit into limit without
// lowering the API's connections, the slow jobs or the idle connections.
func (d Demand) RaisedTo(attempts, limit int) Demand {
	before := d.Plan(limit)
	d.Attempts += sort.Search(max(attempts-d.Attempts, 0), func(more int) bool {
		raised := d
		raised.Attempts += more + 1
		p := raised.Plan(limit)
		return p.Attempts < raised.Attempts || p.APIConns < before.APIConns || p.LongAttempts < before.LongAttempts || p.IdleTargetConns < before.IdleTargetConns
	})
	return d
}

// A Plan divides the open file limit among its users. The process exits if storage cannot
// open a file, so storage gets its share first and sockets share the rest.
type Plan struct {
	StateFiles      int
	APIConns        int
	SpareConns      int // twice as many may be open
	Attempts        int
	LongAttempts    int
	TargetConns     int // all sockets to targets: one for each attempt and slow job, and more for idle connections
	IdleTargetConns int // of TargetConns, while attempts do not need them
	RaceConns       int // of TargetConns, for further addresses of a name; no attempt or slow job needs them
	Lookups         int // two sockets each
	ClusterConns    int
}

// Total returns how many descriptors the process may use under the plan.
func (p Plan) Total() int {
	return fixedFiles + p.StateFiles + p.APIConns + 2*p.SpareConns + p.TargetConns + 2*p.Lookups + p.ClusterConns
}

// planAt returns the plan with at most n API connections and n attempts.
func (d Demand) planAt(stateFiles, n int) Plan {
	p := Plan{
		StateFiles: stateFiles,
		APIConns:   min(d.APIConns, n),
		SpareConns: min(maxSpareConns, n/8),
		Attempts:   min(d.Attempts, n),
		Lookups:    min(maxLookups, n/4),
	}
	p.TargetConns = p.Attempts + max(p.Attempts/4, 1)
	if d.Clustered { // four followers with the same limit may forward their requests
		p.ClusterConns = raftFiles + min(4*p.APIConns, maxForwardingConns)
	}
	return p
}

// Plan returns the largest plan within limit, or the smallest if none fits.
func (d Demand) Plan(limit int) Plan {
	stateFiles := min(max(limit/4, minStateFiles), maxStateFiles)
	tooMany := sort.Search(limit, func(n int) bool { return d.planAt(stateFiles, n).Total() > limit })
	p := d.planAt(stateFiles, max(tooMany-1, minConcurrency))
	// Slow jobs share the rest with idle connections, so that they lower neither flag.
	rest := p.TargetConns - p.Attempts + max(limit-p.Total(), 0)
	// Attempts beyond the default first use the idle connections' half, since those can borrow it back.
	beyondDefault := max(p.Attempts-Default.Attempts, 0)
	p.LongAttempts = max(min(p.Attempts, (rest+beyondDefault)/2, 3*rest/4), 1)
	p.TargetConns = p.Attempts + max(rest, p.LongAttempts+1)
	// Idle connections borrow from attempts up to two thirds of all sockets. That bounds their memory:
	// a pool that never fills gives bench saas a quarter more peak RSS than a pool of 6,000.
	unborrowed := p.TargetConns - p.Attempts - p.LongAttempts
	p.IdleTargetConns = min(max(2*p.TargetConns/3, unborrowed), maxIdleTargetConns)
	p.RaceConns = unborrowed / 2 // so that unreachable receivers cannot displace every idle connection
	return p
}

// Need returns the lowest limit at which storage has its full share and d is not lowered.
func (d Demand) Need() int { return d.planAt(maxStateFiles, unlimited).Total() }

// Limit returns this process's limit of open files. An unknown limit is returned as a very high one.
func Limit() (files int, known bool) {
	limit, known := tcp.OpenFileLimit()
	if !known {
		return unlimited, false
	}
	return int(min(limit, unlimited)), true
}

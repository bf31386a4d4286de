// Package report holds benchmark results, writes them as text, JSON or HTML, and compares them.
//
// A scenario fills a [Report] with one [Round] per measurement of a system under a load. Medians,
// ratios, tables and plots are derived from the rounds and from [Metrics], so a new scenario needs
// no output code.
package report

import "time"

// The systems that a scenario measures, as named in a [Round].
const (
	Engine    = "engine"    // harepost serve, started by the harness
	Against   = "against"   // another build of harepost serve; see Report.Against
	Forwarder = "forwarder" // a baseline that forwards and stores nothing
	LogOnly   = "log-only"  // a forwarder that syncs each request to a log before it responds
	Direct    = "direct"    // the generator's own POST to the receiver
	Cluster   = "cluster"   // three nodes of harepost serve on this machine, started by the harness
	Server    = "server"    // a running server or cluster named by its URL
)

// IsBaseline reports whether system is a forwarder or the direct POST, whose code is fixed.
func IsBaseline(system string) bool {
	return system == Forwarder || system == LogOnly || system == Direct
}

// FormatVersion is the version of the JSON format. It changes only with incompatible changes.
const FormatVersion = 1

// A Report holds the results of one run of a scenario.
type Report struct {
	Format   int       `json:"format"` // FormatVersion
	Scenario string    `json:"scenario"`
	Quick    bool      `json:"quick"` // run with --quick, as a smoke test
	Started  time.Time `json:"started"`
	Command  []string  `json:"command"` // as it was typed
	// Incomplete is the reason why the run ended early, if it did.
	Incomplete string `json:"incomplete,omitempty"`

	Versions Versions `json:"versions"`
	// Against is the other build that was measured, if any.
	Against    *Program  `json:"against,omitempty"`
	Machine    Machine   `json:"machine"`
	Durability string    `json:"durability"` // the guarantee behind a 202
	Settings   []Setting `json:"settings"`   // in display order

	// Ceiling is the generator's rate against a trivial server, if measured. Results near it are
	// limited by the generator.
	Ceiling *Ceiling `json:"ceiling,omitempty"`

	Rounds   []Round   `json:"rounds"` // in the order they ran
	Findings []Finding `json:"findings,omitempty"`
	Notes    []string  `json:"notes,omitempty"` // caveats for the reader
}

// Versions identifies a build.
type Versions struct {
	Harepost string `json:"harepost"`
	Commit   string `json:"commit,omitempty"`
	Go       string `json:"go"`
}

// A Program is a build of harepost.
type Program struct {
	Path string `json:"path"` // as it was typed
	Versions
}

// A Machine describes the host of a run.
type Machine struct {
	CPU         string `json:"cpu"`
	CPUs        int    `json:"cpus"`
	MemoryBytes uint64 `json:"memory_bytes"`
	Kernel      string `json:"kernel"`
	Filesystem  string `json:"filesystem"` // holds the data directories
	Disk        string `json:"disk"`       // block device; if empty, written bytes are not reported
	// LoadAverage is the one-minute load average before the run.
	LoadAverage string `json:"load_average"`
	// LoadPolicy is BatchPolicy if the generator and the receiver had it, or else the error from
	// setting it. It is empty if unknown.
	LoadPolicy string `json:"load_policy,omitempty"`
}

// BatchPolicy is the Linux scheduling policy under which a waking process does not preempt others.
// It lets the generator and the receiver behave more like remote machines.
const BatchPolicy = "SCHED_BATCH"

// A Setting is a parameter of the run.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// A Ceiling is the limit of the generator itself.
type Ceiling struct {
	RequestsPerSecond    float64 `json:"requests_per_second"`
	CPUSecondsPerMillion float64 `json:"cpu_seconds_per_million"` // used by the generator
	Connections          int     `json:"connections"`
}

// A Load is the point of the scenario's axis at which a round was taken:
// {"connections", 256, ""}, {"rate", 2000, "/s"}, {"payload", 65536, "B"}.
type Load struct {
	Axis  string  `json:"axis"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit,omitempty"`
	// Variant distinguishes loads with the same value, such as "alone" and "beside black holes".
	Variant string `json:"variant,omitempty"`
}

// A Round is one measurement of one system under one load.
type Round struct {
	System string `json:"system"`
	Load   Load   `json:"load"`
	Number int    `json:"number"` // counts this system's rounds under this load, from 1

	Values    map[string]float64      `json:"values"`              // by the name of a Metric
	Latencies map[string]Distribution `json:"latencies,omitempty"` // by name: "answer", "arrival", …
	Timeline  []Sample                `json:"timeline,omitempty"`  // in order of time

	Incomplete bool `json:"incomplete,omitempty"` // the run ended during this round
	Overload   bool `json:"overload,omitempty"`   // the scenario overloads the system on purpose

	// FirstFailure is the error of the first failed request, if any.
	FirstFailure string `json:"first_failure,omitempty"`
	// MissingCause is an error that the server has recorded for a missing send, or the reason why the
	// server could not be asked.
	MissingCause string `json:"missing_cause,omitempty"`
}

// A Distribution is a histogram in milliseconds, by its quantiles.
type Distribution struct {
	Count     int64      `json:"count"`
	MeanMS    float64    `json:"mean_ms"`
	MaxMS     float64    `json:"max_ms"`
	Quantiles []Quantile `json:"quantiles"` // ascending; at least 50, 90, 99 and 99.9
	// Buckets are the histogram itself, which [Pool] needs. A report's JSON omits them.
	Buckets []Bucket `json:"buckets,omitempty"`
}

// A Quantile is the value that Percent of a distribution do not exceed.
type Quantile struct {
	Percent float64 `json:"percent"`
	MS      float64 `json:"ms"`
}

// A Sample holds the gauges at one moment of a round, and the rates since the previous sample.
type Sample struct {
	AtMS   int64              `json:"at_ms"`  // since the round's load began
	Values map[string]float64 `json:"values"` // by the name of a Metric
}

// A Finding is a result of the whole scenario, such as the time a backlog took to drain.
type Finding struct {
	Name   string    `json:"name"`
	Value  float64   `json:"value"`
	Unit   string    `json:"unit,omitempty"`
	Better Direction `json:"better,omitempty"`
	// Interval is set if Value is the median of six or more ratios.
	Interval *Interval `json:"interval,omitempty"`
}

// A Direction states whether higher or lower values are better.
type Direction string

// The directions.
const (
	Neither Direction = ""
	Higher  Direction = "higher"
	Lower   Direction = "lower"
)

// A Metric describes the values of one name.
type Metric struct {
	Name   string // in Round.Values and Sample.Values
	Title  string // for display
	Unit   string
	Better Direction
	// Rated metrics are also reported as ratios to the baselines.
	Rated bool
}

// The names of the metrics.
const (
	Accepted         = "accepted"             // sends that got a 202
	Refused          = "refused"              // got a 429 or 503
	Failed           = "failed"               // got any other response, or none
	Unadvised        = "refused_unadvised"    // refused without a Retry-After
	Unsent           = "unsent"               // due in an open loop, but no connection became free
	Repeated         = "repeated"             // sent again on purpose, with the same idempotency key
	Arrived          = "arrived"              // distinct sends that the receiver saw
	Lost             = "lost"                 // accepted, but never arrived
	Duplicates       = "duplicates"           // arrivals beyond a send's first
	Reordered        = "reordered"            // arrived after a later send to the same destination
	Unacknowledged   = "unacknowledged"       // arrived without having got a 202
	Strangers        = "strangers"            // requests that match no send of the round
	AcceptedRate     = "accepted_per_second"  // after the warm-up
	DeliveredRate    = "delivered_per_second" // arrived, after the warm-up
	AttemptRate      = "attempts_per_second"  // seen by the receiver, including failures
	DrainTime        = "drain_ms"             // last arrival after the end of the load
	CPU              = "cpu_us_per_delivery"  // used by the system until it is idle
	GeneratorCPU     = "generator_cpu_us_per_send"
	RSS              = "rss_bytes"
	PeakRSS          = "peak_rss_bytes"
	HeapBytes        = "heap_bytes"               // Go's live heap
	DataBytes        = "data_bytes"               // the log and the state on disk
	StoredBytes      = "stored_bytes_per_message" // in a backup after the round
	WrittenBytes     = "written_bytes"
	WrittenPerByte   = "written_per_payload_byte"
	SyncRate         = "syncs_per_second"
	EntriesPerSync   = "entries_per_sync"      // log entries
	Pending          = "pending"               // accepted and not finished
	Open             = "open_connections"      // counted at the receiver
	GeneratorLateMax = "generator_late_max_ms" // worst lag of an open loop behind its schedule
	RefusedRate      = "refused_by_receiver_per_second"
	Lookups          = "dns_questions" // queries to the receiver's name server
	LookupRate       = "dns_questions_per_second"
	Goroutines       = "goroutines"                  // in the system under test
	Descriptors      = "file_descriptors"            // open in the system under test
	HighestRate      = "highest_rate_per_second"     // that a search found
	LateShare        = "late_percent"                // of the deliveries, by the scenario's deadline
	KeptShare        = "kept_connections_percent"    // of the requests at an HTTPS receiver
	ResumedShare     = "resumed_connections_percent" // the first on a connection that resumed a session
	NewShare         = "new_connections_percent"     // the first after a full handshake
	ReceiverCPU      = "receiver_cpu_us_per_delivery"
	BesideP99        = "beside_arrival_p99_ms" // for another flow through the same engine

	Refused429        = "refused_429"
	Refused503        = "refused_503"
	AskedRate         = "asked_per_second"             // due in an open loop, after the warm-up
	BusyShare         = "connections_busy_percent"     // of those sends, which found no free connection
	FailedConnections = "failed_connections"           // to the server at --url
	LongestPause      = "longest_pause_ms"             // in which the server at --url accepted nothing
	UnderWay          = "under_way"                    // accepted, and not yet arrived when the run ended early
	FailedAtReceiver  = "failed_at_receiver"           // accepted, and failed permanently by --receiver-behaviour
	LimitedShare      = "at_destination_limit_percent" // of the time, with --receiver-behaviour

	// The latencies of the sends that have arrived since the previous sample.
	RecentP99 = "recent_arrival_p99_ms"
	RecentMax = "recent_arrival_max_ms"

	// The states that a server at --url reports for the sends of Lost, or for a sample of them.
	MissingPending = "missing_pending"
	MissingFailed  = "missing_failed"  // no further attempt will be made
	MissingUnknown = "missing_unknown" // no record, or a delivery that the receiver has not seen
)

// Metrics lists all metrics in table order.
var Metrics = []Metric{
	{HighestRate, "highest rate/s", "", Higher, true},
	{DeliveredRate, "delivered/s", "", Higher, true},
	{AcceptedRate, "accepted/s", "", Higher, true},
	{RecentP99, "arrival latency, p99", "ms", Lower, false},
	{RecentMax, "arrival latency, max", "ms", Lower, false},
	{AskedRate, "asked for/s", "", Neither, false},
	{AttemptRate, "attempts/s", "", Neither, false},
	{RefusedRate, "refused by the receiver/s", "", Lower, false},
	{BesideP99, "arrival p99 of the other host", "ms", Lower, false},
	{CPU, "CPU per delivery", "µs", Lower, true},
	{WrittenPerByte, "written per payload byte (whole disk)", "", Lower, false},
	{SyncRate, "syncs/s", "", Neither, false},
	{EntriesPerSync, "entries per sync", "", Neither, false},
	{RSS, "RSS", "B", Lower, false},
	{PeakRSS, "peak RSS", "B", Lower, false},
	{HeapBytes, "Go heap", "B", Lower, false},
	{DataBytes, "data on disk", "B", Lower, false},
	{StoredBytes, "stored per delivery", "B", Lower, true},
	{DrainTime, "drain", "ms", Lower, false},
	{Accepted, "accepted", "", Neither, false},
	{Refused, "refused", "", Neither, false},
	{Refused429, "refused with 429", "", Neither, false},
	{Refused503, "refused with 503", "", Neither, false},
	{Failed, "failed", "", Lower, false},
	{FailedConnections, "failed connections", "", Lower, false},
	{LongestPause, "longest time without a 202", "ms", Lower, false},
	{BusyShare, "waited for a connection", "%", Neither, false},
	{LimitedShare, "time at a destination's limit", "%", Neither, false},
	{Unadvised, "refused without Retry-After", "", Lower, false},
	{Unsent, "due, never sent", "", Lower, false},
	{Repeated, "repeated keys", "", Neither, false},
	{Arrived, "arrived", "", Neither, false},
	{Lost, "lost", "", Lower, false},
	{UnderWay, "still under way", "", Neither, false},
	{FailedAtReceiver, "failed at the receiver", "", Neither, false},
	{MissingPending, "missing, pending", "", Lower, false},
	{MissingFailed, "missing, failed", "", Lower, false},
	{MissingUnknown, "missing, unknown", "", Lower, false},
	{Duplicates, "duplicates", "", Lower, false},
	{Reordered, "reordered", "", Neither, false},
	{Unacknowledged, "arrived without a 202", "", Neither, false},
	{Strangers, "unknown requests", "", Lower, false},
	{Pending, "pending", "", Neither, false},
	{Open, "open connections", "", Neither, false},
	{LateShare, "late", "%", Lower, false},
	{KeptShare, "on kept connections", "%", Higher, false},
	{ResumedShare, "on resumed connections", "%", Neither, false},
	{NewShare, "on new connections", "%", Lower, false},
	{Lookups, "DNS queries", "", Lower, false},
	{LookupRate, "DNS queries/s", "", Lower, false},
	{Goroutines, "goroutines", "", Lower, false},
	{Descriptors, "file descriptors", "", Lower, false},
	{WrittenBytes, "written", "B", Lower, false},
	{ReceiverCPU, "receiver CPU per delivery", "µs", Neither, false},
	{GeneratorCPU, "generator CPU per send", "µs", Neither, false},
	{GeneratorLateMax, "generator's worst lag", "ms", Lower, false},
}

package engine

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/limits/admission"
	"github.com/harepost/harepost/engine/internal/limits/budget"
	"github.com/harepost/harepost/engine/internal/limits/space"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/memory"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/transport"
)

// Egress is the part of [transport.Transport] that the engine uses.
type Egress interface {
	Do(req *transport.Request, res *transport.Result)
	CheckKnown(host string, port uint16) (known bool, err error)
	CheckHost(ctx context.Context, host string, port uint16) error
	CheckRequest(ctx context.Context, req *transport.Request, maxWait time.Duration) *transport.BlockedError
	LookupTXT(ctx context.Context, name string) ([]string, error)
}

// A MemoryBudget divides memory between the engine and its processes for scripts.
type MemoryBudget = memory.Source

// Options configure an Engine. The zero value of a field selects its default.
type Options struct {
	// Transport makes the attempts: a *transport.Transport. The engine uses it and does
	// not close it.
	Transport Egress

	// BacksUp and ShipsLog are for the harepost program, which writes to a backup target. With BacksUp,
	// restored data is a copy until the program has checked there whether its original runs. With
	// ShipsLog, the log is kept until the program has read it. Other programs leave both false.
	BacksUp, ShipsLog bool

	// HasSuccessor is for the harepost program too. A new leader calls it before its first delivery.
	// If it returns true, the engine is a copy until the program has checked whether that successor runs.
	HasSuccessor func(storeID, lineageID string) bool

	// DevLoopback lets every account send to loopback without a verified domain. It is meant for
	// local development only.
	DevLoopback bool

	// ConsoleURL is where browsers reach the console, such as https://example.com/hooks/console. If it
	// is set, log lines, operator events and metrics about an endpoint link to its page.
	ConsoleURL string

	// NamesInMetrics adds the names of applications and the URLs of endpoints to the metrics, which
	// otherwise have only their ids.
	NamesInMetrics bool

	// MaxInFlight bounds the concurrent attempts. Each costs a goroutine and its buffers, about 20
	// KiB. Default 4096.
	MaxInFlight int

	// AdviseInFlight is for the harepost program. It words the step that raises MaxInFlight to a value,
	// and reports whether the limit of open files has set the present one. Other programs leave it nil.
	AdviseInFlight func(value int) (advice string, lacksFiles bool)

	// MaxLongInFlight bounds the further attempts of sends that take more than 30 s. Default
	// MaxInFlight.
	MaxLongInFlight int

	// MaxStreamTime is the timeout of an attempt whose receiver has begun to stream a 2xx, unless the send
	// has named a timeout. Default 15 min.
	MaxStreamTime time.Duration

	// MaxPayloadBytesInFlight bounds the payloads above 16 KiB that attempts hold until their request
	// is written. Further deliveries wait. Default 256 MiB.
	MaxPayloadBytesInFlight int64

	// LaneConcurrency is the upper bound of a lane's adaptive concurrency limit. Default 160: on
	// two cores, a fast lane sometimes fell behind its senders with 128, and the extra wake-ups
	// outweighed the gain with 256.
	LaneConcurrency int

	// BreakerFailures is how many consecutive failures of different deliveries open a breaker. It
	// closes when a probe succeeds. Default 10. A negative value disables breakers.
	BreakerFailures int

	// SendsAtOnce bounds the sends being accepted concurrently. Up to 16 times as many wait for at
	// most a second, and batches for longer; other sends get ErrOverloaded. Default 64 per processor, at least 256.
	SendsAtOnce int

	// RatePerMinute limits the sends of each account. It is both the size and the refill rate of a
	// token bucket. Account.RatePerMinute overrides it. Default 0: no limit.
	RatePerMinute int

	// Events configures the reports to the operator.
	Events EventOptions

	// FanOut configures applications, endpoints and messages.
	FanOut FanOutOptions

	// AdminToken is the token with which the API acts for OperatorAccount, or empty. When
	// it differs from the last leader's, that account's keys are revoked. Default nil: the
	// token is not known, and the keys stay.
	AdminToken *string

	// Keyring encrypts payloads; see package seal. It is required to open encrypted data. Default
	// nil: no encryption.
	Keyring *seal.Keyring

	// IdempotencyWindow is how long a send with the same idempotency key, target, method and body
	// counts as a duplicate. Default 24 h.
	IdempotencyWindow time.Duration

	// RetainFinished is how long delivered and canceled deliveries stay readable. Default 7 days.
	RetainFinished time.Duration

	// RetainDead is how long dead letters stay readable. Default 0: until they are replayed or purged.
	// The dead letter of a message is dropped with that message at the latest.
	RetainDead time.Duration

	// RetainAudit is how long the entries of the audit trail stay readable. Default 365 days.
	RetainAudit time.Duration

	// RetainPayload is how long the body of a delivered or canceled delivery is kept. Without its
	// body, a delivery cannot be replayed. Default 0: as long as the delivery.
	//
	// Setting it costs one more Pebble key per delivery. Bodies of up to 1 KiB are dropped only if
	// it was set on the node that accepted them, at that time.
	RetainPayload time.Duration

	// MaxDataBytes limits the combined size of the log and the state. Above it, the oldest finished
	// deliveries of the largest accounts are dropped early, but dead letters only once they are half of
	// those. If that is not enough, sends get ErrStorageFull. Default 0: no limit.
	MaxDataBytes int64

	// DomainsPerAccount and KeysPerAccount bound an account's domains and API keys. Default 1,000
	// and 100.
	DomainsPerAccount, KeysPerAccount int

	// SettingsPerAccount bounds an account's destinations and flows that have a rate, a quota, a
	// parallelism or a pause. Default 10,000.
	SettingsPerAccount int

	// JobsPerAccount bounds an account's concurrent bulk operations. Default 16.
	JobsPerAccount int

	// DrainTimeout bounds how long Close waits for attempts in flight. Unfinished attempts are
	// repeated after the next start. Default 30 s.
	DrainTimeout time.Duration

	// LogQueueBytes bounds the commands that wait for the log; when it is full,
	// sends get ErrOverloaded. Default 64 MiB.
	LogQueueBytes int64

	// LogSegmentBytes is the size of one log file. Default 64 MiB. This default, and the defaults of
	// LogBytes and of the sizes in State, shrink with a small disk or MaxDataBytes.
	LogSegmentBytes int64

	// LogBytes is the log size at which the state is flushed so that the log can be truncated. It
	// bounds the startup time. Default 512 MiB.
	LogBytes int64

	// State has the options of the state; FS, Durable and Logger are set by the
	// engine.
	State state.Options

	// Memory is the budget of "harepost serve", which the processes for scripts and the default sizes
	// in State follow. Other programs leave it nil.
	Memory MemoryBudget

	// Replica opens a replicated log. Default nil: a single node's log.
	Replica Replica

	// FS holds the engine's files. Default: the operating system's file system.
	FS vfs.FS

	// Now is the system clock. Default time.Now. If it leaps, the engine doubts it for an hour, in
	// which it drops and expires nothing early.
	Now func() time.Time

	// Elapsed is the monotonic clock by which leaps are noticed. A test that steps Now to let time
	// pass steps Elapsed too. Default: the operating system's.
	Elapsed func() time.Duration

	// Failed is called once if the engine fails: the log or the state cannot be written or read, or
	// a command needs damaged data. The process should exit. The next start recovers all
	// acknowledged sends.
	Failed func(error)

	// Tracer records the spans of acceptances and attempts. Default nil: none are recorded, and no
	// traceparent is stored.
	Tracer *Tracer

	Logger *slog.Logger // default slog.Default()
}

// FanOutOptions configure the delivery of messages to endpoints. The zero value of a field selects
// its default.
type FanOutOptions struct {
	// RetrySchedule lists the delays between a message's attempts at one endpoint. An empty list
	// that is not nil means one attempt. Default 5 s, 5 min, 30 min, 2 h, 5 h, 10 h and 10 h.
	RetrySchedule []time.Duration

	// Timeout bounds one attempt. Default 30 s.
	Timeout time.Duration

	// DisableAfter is how long an endpoint may fail before it is disabled. Default 120 h. With a
	// negative value, failures disable no endpoint.
	DisableAfter time.Duration

	// RetainMessages is how long messages and their attempts stay readable. Default 90 days.
	RetainMessages time.Duration

	// Ed25519 makes generated secrets Ed25519 keys instead of HMAC secrets.
	Ed25519 bool

	// EndpointsPerApp bounds the endpoints of one application. Default 1,000.
	EndpointsPerApp int

	// RestrictEndpoints lets an application's endpoint reach only the addresses of a restricted one,
	// unless its URL was approved. It does not apply to inboxes and operational webhooks. Default
	// true, except with Options.DevLoopback.
	RestrictEndpoints *bool

	// BudgetBytes is how much data the customer of one application can cause immediately, and again
	// every 30 days; see WithCustomer. Its tasks get one more attempt every five minutes. Default
	// 256 MiB, or 1/32 of MaxDataBytes if that is less.
	BudgetBytes int64

	// ScriptProgram is the path of a harepost binary of this release, which runs the scripts of
	// endpoints in child processes. Default empty: scripts cannot be set, and their attempts fail.
	ScriptProgram string

	// ScriptProcesses is how many of those processes run well-behaved scripts. Half as many and one
	// more run the others. Default: the number of processors, at most 8.
	ScriptProcesses int
}

// Restricts returns RestrictEndpoints, or its default.
func (o *FanOutOptions) Restricts(devLoopback bool) bool {
	return *cmp.Or(o.RestrictEndpoints, new(!devLoopback))
}

func (o *FanOutOptions) withDefaults() {
	if o.RetrySchedule == nil {
		o.RetrySchedule = []time.Duration{
			5 * time.Second, 5 * time.Minute, 30 * time.Minute, 2 * time.Hour, 5 * time.Hour, 10 * time.Hour, 10 * time.Hour,
		}
	}
	o.Timeout = cmp.Or(o.Timeout, 30*time.Second)
	o.DisableAfter = cmp.Or(o.DisableAfter, 120*time.Hour)
	o.RetainMessages = cmp.Or(o.RetainMessages, 90*24*time.Hour)
	o.ScriptProcesses = cmp.Or(o.ScriptProcesses, script.DefaultChildren())
	o.EndpointsPerApp = cmp.Or(o.EndpointsPerApp, 1000)
}

// MinDataBytes is the smallest MaxDataBytes that suits a server.
const MinDataBytes = space.MinLimitBytes

func (o *Options) withDefaults() {
	o.FanOut.withDefaults()
	o.FanOut.BudgetBytes = cmp.Or(o.FanOut.BudgetBytes, budget.DefaultBytes(o.MaxDataBytes))
	o.MaxInFlight = cmp.Or(o.MaxInFlight, 4096)
	if o.AdviseInFlight == nil {
		o.AdviseInFlight = func(value int) (string, bool) { return fmt.Sprint("set the engine's MaxInFlight to ", value), false }
	}
	o.MaxLongInFlight = cmp.Or(o.MaxLongInFlight, o.MaxInFlight)
	o.MaxStreamTime = cmp.Or(o.MaxStreamTime, delivery.MaxStreamTime)
	o.MaxPayloadBytesInFlight = cmp.Or(o.MaxPayloadBytesInFlight, 256<<20)
	o.LaneConcurrency = cmp.Or(o.LaneConcurrency, 160)
	o.BreakerFailures = cmp.Or(o.BreakerFailures, 10)
	o.SendsAtOnce = cmp.Or(o.SendsAtOnce, admission.DefaultSendsAtOnce())
	o.IdempotencyWindow = cmp.Or(o.IdempotencyWindow, 24*time.Hour)
	o.RetainFinished = cmp.Or(o.RetainFinished, 7*24*time.Hour)
	o.RetainAudit = cmp.Or(o.RetainAudit, 365*24*time.Hour)
	o.DomainsPerAccount = cmp.Or(o.DomainsPerAccount, 1000)
	o.KeysPerAccount = cmp.Or(o.KeysPerAccount, 100)
	o.SettingsPerAccount = cmp.Or(o.SettingsPerAccount, 10_000)
	o.JobsPerAccount = cmp.Or(o.JobsPerAccount, 16)
	o.DrainTimeout = cmp.Or(o.DrainTimeout, 30*time.Second)
	o.LogQueueBytes = cmp.Or(o.LogQueueBytes, 64<<20)
	o.FS = cmp.Or(o.FS, osfile.FS)
	o.Logger = cmp.Or(o.Logger, slog.Default())
}

// fitSizes sets the default sizes of the log, the memtables and the tables. They leave most of MaxDataBytes, or
// of a disk below 4 GiB, for deliveries, and most of a memory budget below 1 GiB. It returns the
// number of bytes to keep free on the disk. dir must exist.
//
// In-memory deliveries get 1/32 of the memory, and at most 128 MiB. A delivery that leaves memory during
// its attempt costs the applier several times as much.
func (o *Options) fitSizes(dir string) (reserve int64) {
	// Smaller memtables cost writes: with payloads of 300 bytes, 8 MiB wrote 3.0 to 5.2 bytes
	// for each byte of payload, and 32 MiB wrote 2.6 to 2.8 (bench throughput --connections 64).
	capacity, memTable := int64(math.MaxInt64), int64(32<<20)
	inMemory := int64(32 << 20)
	if total := cmp.Or(o.Memory, memory.Unlimited).TotalBytes(); total > 0 && total < 1<<30 {
		memTable = max(total/32, 2<<20)
		inMemory, o.State.CacheBytes = memTable, cmp.Or(o.State.CacheBytes, 2*memTable)
	} else if o.Memory != nil { // another program's memory is not the engine's to use
		inMemory = max(memory.SizingBytes(o.Memory)/32, inMemory)
	}
	if o.MaxDataBytes > 0 {
		capacity = o.MaxDataBytes
		// The tables follow the memtables. Each step at the limit rewrites the table in which it cuts, and
		// a compaction holds up to 50 tables twice.
		memTable = min(max(capacity/32, 1<<20), memTable)
	}
	if disk, err := o.FS.GetDiskUsage(dir); err == nil { // some file systems do not report it
		capacity = min(capacity, int64(disk.TotalBytes))
		reserve = min(int64(disk.TotalBytes/space.ReservePart), space.MaxReserve)
		// A compaction rewrites a few memtables and the level below. That must fit the reserve.
		memTable = min(max(reserve/12, 256<<10), memTable)
	}
	o.LogSegmentBytes = cmp.Or(o.LogSegmentBytes, min(max(capacity/32, 1<<20), 64<<20))
	o.LogBytes = cmp.Or(o.LogBytes, min(capacity/4, 512<<20))
	o.State.MemTableBytes = cmp.Or(o.State.MemTableBytes, memTable)
	o.State.BaseLevelBytes = cmp.Or(o.State.BaseLevelBytes, 2*memTable)
	// In-memory deliveries pin log entries, and must not pin more than LogBytes.
	o.State.InMemoryLogBytes = cmp.Or(o.State.InMemoryLogBytes, min(o.LogBytes/2, 128<<20))
	o.State.InMemoryBytes = cmp.Or(o.State.InMemoryBytes, min(o.LogBytes/4, inMemory))
	if inMemory = min(inMemory, o.State.InMemoryBytes); inMemory > 32<<20 { // the state's default allows 65,536 for 32 MiB
		o.State.InMemoryDeliveries = cmp.Or(o.State.InMemoryDeliveries, int(inMemory/512))
	}
	return reserve
}

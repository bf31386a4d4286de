package stages

import (
	"slices"
	"strings"
)

// A rule assigns a function to a stage.
type rule struct {
	stage  Stage
	frame  string // prefix of the function's name
	caller string // prefix of the name of any caller; empty matches all
}

// rules are tried in order for each function of a stack, innermost first. See short for the names.
var rules = []rule{
	// A GC assist hits an arbitrary allocation, so it is not charged to the allocating stage.
	{Runtime, "runtime.gcAssistAlloc", ""},

	// The API's connections. The caller conditions exclude the forwarder's fasthttp client.
	{Answer, "fasthttp.writeResponse", ""},
	{Answer, "fasthttp.(*Response", "fasthttp.(*Server)"}, // ResponseHeader too
	{Answer, "bufio.(*Writer)", "fasthttp.(*Server)"},
	{Answer, "api/internal/conns.(*deadline)", "api/internal/conns.(*Conn).SetWriteDeadline"},
	{Answer, "api/internal/conns.(*Conn).SetWriteDeadline", ""},
	{Answer, "api/internal/sendreq.AppendReceipt", ""},
	{Answer, "api/internal/jsonenc.Write", ""},
	{Answer, "api.setRequestID", ""},
	{ReadRequest, "bufio.(*Reader)", "fasthttp.(*Server)"},
	{ReadRequest, "fasthttp.(*RequestHeader).Read", ""},
	{ReadRequest, "fasthttp.(*Request).parseURI", "fasthttp.(*Server)"},
	{ReadRequest, "fasthttp.(*Server)", ""},
	{ReadRequest, "fasthttp.(*workerPool)", ""},
	{ReadRequest, "api/internal/conns.", ""},
	{ReadRequest, "api.(*connServer).limitBody", ""},

	// The handler. Its calls into the transport are validation.
	{Decode, "engine.(*Engine).Authenticate", ""},
	{Accept, "transport.", "engine.(*Engine).Send"},
	{Accept, "transport.", "engine.(*batch)"},
	{Decode, "transport.", "api."},
	{Accept, "engine.(*Engine).Send", ""},
	{Accept, "engine.(*batch)", ""},
	{Accept, "messages.(*Service).Create", ""},
	{Decode, "api.", ""},

	// The log. Passing a frame to the applier counts as applying.
	{Record, "wal.", "dispatch.(*Dispatcher).record"},
	{Apply, "engine.(*committer).enqueue", ""},
	{Log, "wal.", ""},

	// The applier. Its calls into the scheduler are inner frames and count as Schedule.
	{Apply, "engine.(*committer).runApplier", ""},
	{Apply, "engine.(*committer).startAccepted", ""},
	{Apply, "engine/state.(*State).Apply", ""},
	{Apply, "engine/state/internal/pebbledb.(*DB).drain", ""},

	{Record, "dispatch.(*Dispatcher).record", ""},
	{Schedule, "scheduler.", ""},
	{Schedule, "dispatch.(*Dispatcher)", ""},
	{Schedule, "schedbridge.(*Inspector)", ""},

	{Record, "engine/command.AppendAttempt", ""},
	{Record, "meter.(*Metrics).ObserveAttempt", ""},
	{Background, "transport.(*Transport).sweepIdle", ""},
	{Outbound, "transport.", ""},
	{Outbound, "transport/internal/dnsclient.", ""},
	{Outbound, "dispatch.(*attempter).attempt", ""},

	{Background, "runner.(*Runner).run", ""},
	{Background, "engine/state.(*State).reportDurable", ""},

	// The batcher writes from its own goroutine, so the stack does not show the calling stage.
	{BatchWrite, "internal/tcp.(*Batcher).sendAfterYield", ""},

	// The forwarders.
	{Decode, "forwarder.ReadEnvelope", ""},
	{Log, "forwarder.(*ringLog).writeGroups", ""},
	{Record, "forwarder.(*ringLog).complete", ""},
	{Outbound, "fasthttp.(*HostClient)", ""},
	{Outbound, "forwarder.(*Forwarder).forward", ""},
	{Background, "forwarder.(*connPool).runSweeps", ""},
	{Schedule, "forwarder.(*Forwarder).work", ""},
	{Accept, "forwarder.(*Forwarder)", ""},
}

// roots classify the remaining stacks by their outermost function.
var roots = []rule{
	{Other, "runtime.main", ""},
	{Runtime, "runtime.", ""},
	{Runtime, "internal/runtime/", ""},
	{Background, "pebble", ""},
}

// systemCalls are the functions whose samples count as kernel time.
var systemCalls = []string{
	"internal/runtime/syscall.Syscall6",
	"internal/runtime/syscall/linux.Syscall6",
	"syscall.RawSyscall6",
	"syscall.rawVforkSyscall",
	"syscall.rawSyscallNoError",
	"runtime.futex",
	"runtime.epollwait",
	"runtime.epollctl",
	"runtime.read",
	"runtime.write1",
	"runtime.usleep",
	"runtime.osyield",
	"runtime.madvise",
	"runtime.sysMmap",
	"runtime.sysMunmap",
	"runtime.clone",
	"runtime.tgkill",
	"runtime.rtsigprocmask",
	"runtime.timer_settime",
	"runtime.setitimer",
}

// shorter leaves out the folders of the engine's packages, which differ between releases.
var shorter = strings.NewReplacer(
	"github.com/harepost/harepost/engine/internal/intake/", "",
	"github.com/harepost/harepost/engine/internal/delivery/", "",
	"github.com/harepost/harepost/engine/internal/limits/", "",
	"github.com/harepost/harepost/engine/internal/", "",
	"github.com/harepost/harepost/bench/internal/", "",
	"github.com/harepost/harepost/", "",
	"github.com/valyala/fasthttp.", "fasthttp.",
	"github.com/cockroachdb/pebble/v2", "pebble",
)

// short abbreviates a function name as in the rules.
func short(name string) string { return shorter.Replace(name) }

// classify returns the stage of a stack that is ordered innermost first.
func classify(stack []string) Stage {
	for i, frame := range stack {
		for _, r := range rules {
			if strings.HasPrefix(frame, r.frame) && r.matchesCallers(stack[i+1:]) {
				return r.stage
			}
		}
	}
	if len(stack) > 0 {
		for _, r := range roots {
			if strings.HasPrefix(stack[len(stack)-1], r.frame) {
				return r.stage
			}
		}
	}
	return Other
}

// matchesCallers reports whether callers satisfy the rule's caller condition.
func (r *rule) matchesCallers(callers []string) bool {
	return r.caller == "" || slices.ContainsFunc(callers, func(c string) bool { return strings.HasPrefix(c, r.caller) })
}

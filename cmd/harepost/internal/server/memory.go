package server

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"math"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"golang.org/x/time/rate"

	"github.com/harepost/harepost/internal/memory"
	"github.com/harepost/harepost/internal/script"
)

const (
	minMemoryBytes = 128 << 20

	// memoryInterval is how often the server reads its limit, because the kernel announces no change.
	memoryInterval = 2 * time.Second
)

// startGoBytes is the soft limit that Go has read from GOMEMLIMIT.
var startGoBytes = debug.SetMemoryLimit(-1)

// A memoryWatcher keeps the memory budget current, and reports it.
type memoryWatcher struct {
	budget     *memory.Budget
	opts       memory.Options
	processes  int // --script-processes
	log        *slog.Logger
	shortLogs  rate.Sometimes
	totalBytes int64 // as last logged

	cancel  context.CancelFunc
	running sync.WaitGroup
}

// watchMemory applies the budget until stop is called, and lowers the flags of c that it has no space for.
func watchMemory(c *Config, cgroup memory.Cgroup) *memoryWatcher {
	w := &memoryWatcher{processes: c.ScriptProcesses, log: c.logger, shortLogs: rate.Sometimes{Interval: 10 * time.Minute}}
	w.opts = memory.Options{Cgroup: cgroup, StatedBytes: c.MemoryBudgetBytes, FavorScripts: c.ScriptProcesses > 0}
	if os.Getenv("GOMEMLIMIT") != "" {
		w.opts.MaxGoBytes = startGoBytes
	}
	if c.BackupTo != "" {
		w.opts.OtherChildBytes = checkBytes
	}
	w.budget = memory.NewBudget(w.opts)
	w.report(w.budget.Division())
	c.fitBuffers(w.totalBytes)

	var ctx context.Context
	ctx, w.cancel = context.WithCancel(context.Background())
	w.running.Go(func() {
		for tick := time.Tick(memoryInterval); ; {
			select {
			case <-tick:
				w.report(w.budget.Refresh())
			case <-ctx.Done():
				return
			}
		}
	})
	return w
}

// stop ends the watching, and restores Go's own limit.
func (w *memoryWatcher) stop() {
	w.cancel()
	w.running.Wait()
	debug.SetMemoryLimit(startGoBytes)
}

// scriptPlan returns the processes that the pool of scripts may start.
func (w *memoryWatcher) scriptPlan(d memory.Division) script.Plan {
	if w.processes == 0 {
		return script.Plan{}
	}
	return script.PlanFor(cmp.Or(max(w.processes, 0), script.DefaultChildren()), d.ScriptBytes)
}

// report logs a budget that has changed, and warns of what does not fit.
func (w *memoryWatcher) report(d memory.Division) {
	if d.IsShort() {
		w.shortLogs.Do(func() {
			w.log.Warn("the server needs more memory than its budget leaves, so it may slow down or be killed: raise the memory limit or --memory-budget-bytes",
				"budget_bytes", d.TotalBytes, "needed_bytes", d.NeededBytes, "children_bytes", d.ReservedBytes)
		})
	}
	if d.TotalBytes == w.totalBytes {
		return
	}
	w.totalBytes = d.TotalBytes
	if d.TotalBytes == 0 {
		w.log.Info("the memory limit was removed")
		return
	}
	from, plan := "--memory-budget-bytes", w.scriptPlan(d)
	if d.TotalBytes == d.LimitBytes {
		from = d.LimitFile
	}
	w.log.Info("memory budget", "bytes", d.TotalBytes, "from", from, "go_limit_bytes", d.GoBytes,
		"script_processes", plan.Processes(), "script_processes_bytes", plan.Bytes())
	if w.opts.StatedBytes > d.TotalBytes {
		w.log.Warn("--memory-budget-bytes is above the limit of the container or unit, which applies instead: lower or remove it",
			"flag_bytes", w.opts.StatedBytes, "limit_bytes", d.LimitBytes)
	}
	if own := w.opts.MaxGoBytes; own > d.UsableBytes() && own != math.MaxInt64 {
		w.log.Warn("GOMEMLIMIT is above nine tenths of the memory budget, which apply instead: remove it", "variable_bytes", own, "budget_bytes", d.TotalBytes)
	}
	if plan.Bytes() > d.ScriptBytes {
		w.log.Warn("the memory budget is too small for transformations, so scripts that use their limits can get the server killed: raise the memory limit or --memory-budget-bytes, or set --script-processes=0",
			"needed_bytes", plan.Bytes(), "left_bytes", d.ScriptBytes)
	} else if plan.Proven < w.processes {
		w.log.Warn("--script-processes does not fit the memory budget, so it is lowered: raise the memory limit or --memory-budget-bytes",
			"flag", w.processes, "lowered_to", plan.Proven)
	}
}

func (w *memoryWatcher) writeMetrics(out io.Writer) {
	d := w.budget.Division()
	metrics.WriteGaugeUint64(out, "harepost_memory_budget_bytes", uint64(d.TotalBytes))
	metrics.WriteGaugeUint64(out, "harepost_memory_needed_bytes", uint64(d.NeededBytes))
	metrics.WriteGaugeUint64(out, "harepost_memory_children_bytes", uint64(d.ReservedBytes))
	metrics.WriteGaugeUint64(out, "harepost_script_processes_max", uint64(w.scriptPlan(d).Processes()))
}

// fitBuffers lowers the bounds of the large buffers to their parts of a budget, unless the operator
// has changed them. The defaults are those parts of 2 GiB.
func (c *Config) fitBuffers(budgetBytes int64) {
	const fullBytes = 2 << 30
	if budgetBytes == 0 {
		return
	}
	var lowered []any
	for _, b := range []struct {
		flag           string
		value          *int64
		part, minBytes int64
	}{
		{"max-body-bytes-in-flight", &c.MaxBodyBytes, 8, 2 * c.largestBody()},
		{"max-account-body-bytes-in-flight", &c.MaxAccountBodyBytes, 32, c.largestBody()},
		{"max-payload-bytes-in-flight", &c.MaxPayloadBytes, 8, 1},
		{"max-response-bytes-in-flight", &c.MaxResponseBytes, 32, 16 << 20},
		{"duplicate-filter-bytes", &c.DuplicateFilterBytes, 8, 1},
	} {
		if *b.value == fullBytes/b.part && budgetBytes < fullBytes {
			*b.value = max(budgetBytes/b.part, b.minBytes)
			lowered = append(lowered, b.flag, *b.value)
		}
	}
	if len(lowered) > 0 {
		c.logger.Info("defaults lowered to fit the memory budget", lowered...)
	}
	if sum := c.MaxBodyBytes + c.MaxPayloadBytes + c.MaxResponseBytes + c.DuplicateFilterBytes; sum > budgetBytes/4*3 {
		c.logger.Warn("--max-body-bytes-in-flight, --max-payload-bytes-in-flight, --max-response-bytes-in-flight and --duplicate-filter-bytes allow over three quarters of the memory budget: lower them, or raise it",
			"sum_bytes", sum, "budget_bytes", budgetBytes)
	}
}

// Package memory divides one memory budget between a server and its child processes.
//
// The budget is the memory limit of the process's [Cgroup], or a smaller limit that the operator sets.
// A tenth of the budget is left for the kernel and the program's code. Go's soft memory limit is the
// remainder, minus the memory that the running child processes have reserved. A server without running
// children can therefore use the whole remainder.
//
// The package has no goroutines: its user calls [Budget.Refresh] regularly.
package memory

import (
	"math"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"

	"github.com/prometheus/procfs"
)

// Options configure a Budget.
type Options struct {
	Cgroup      Cgroup
	StatedBytes int64 // 0: none

	// MaxGoBytes is the operator's own soft limit, or 0. With math.MaxInt64 Go gets none.
	MaxGoBytes int64

	// FavorScripts gives scripts all that the server does not need, instead of a fixed part.
	FavorScripts bool

	// OtherChildBytes is what the children that run no scripts may reserve.
	OtherChildBytes int64
}

// A Division is the state of a Budget.
type Division struct {
	TotalBytes int64  // 0: there is no budget
	LimitBytes int64  // of the cgroup, or 0
	LimitFile  string // that has LimitBytes

	NeededBytes   int64 // by the server itself, as measured
	ReservedBytes int64 // by running children
	ScriptBytes   int64 // what the processes for scripts may reserve; math.MaxInt64 without a budget
	GoBytes       int64 // the soft limit; math.MaxInt64 for none
}

// UsableBytes returns what the server and its children may use together.
func (d Division) UsableBytes() int64 { return d.TotalBytes - d.TotalBytes/10 }

// IsShort reports whether the server needs more than its running children leave.
func (d Division) IsShort() bool {
	return d.TotalBytes > 0 && d.NeededBytes+d.ReservedBytes > d.UsableBytes()
}

// divide sets the fields of d that follow from its limit, its need and its reservations.
func (o *Options) divide(d *Division) {
	d.TotalBytes, d.ScriptBytes, d.GoBytes = d.LimitBytes, math.MaxInt64, math.MaxInt64
	if o.StatedBytes > 0 && (d.LimitBytes == 0 || o.StatedBytes < d.LimitBytes) {
		d.TotalBytes = o.StatedBytes
	}
	if usable := d.UsableBytes(); usable > 0 {
		d.ScriptBytes = max(usable-max(d.NeededBytes, d.TotalBytes/4)-o.OtherChildBytes, 0)
		if !o.FavorScripts {
			d.ScriptBytes = min(d.ScriptBytes, d.TotalBytes/16*7)
		}
		// Below the need, Go would spend half of the CPU on collections that free nothing.
		d.GoBytes = min(max(usable-d.ReservedBytes, d.NeededBytes), usable)
	}
	if o.MaxGoBytes > 0 && o.MaxGoBytes < d.GoBytes || o.MaxGoBytes == math.MaxInt64 {
		d.GoBytes = o.MaxGoBytes
	}
}

// A Source is a budget as the engine and its processes for scripts use it. It is safe for concurrent use.
type Source interface {
	// TotalBytes returns the size of the budget, or 0 if there is none.
	TotalBytes() int64
	// ScriptBytes returns what the processes for scripts may reserve. Each job calls it.
	ScriptBytes() int64
	// Reserve takes memory for a child that is about to start, until release is called.
	Reserve(bytes int64) (release func())
}

// SizingBytes returns the memory that default sizes follow: the budget of s, or else the machine's
// memory. It returns 0 if neither is known.
func SizingBytes(s Source) int64 {
	if total := s.TotalBytes(); total > 0 {
		return total
	}
	return MachineBytes()
}

// MachineBytes returns the memory of a Linux machine, and otherwise 0.
func MachineBytes() int64 {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0
	}
	info, err := proc.Meminfo()
	if err != nil || info.MemTotalBytes == nil {
		return 0
	}
	return int64(*info.MemTotalBytes)
}

// Unlimited is the Source without a bound.
var Unlimited Source = (*Budget)(nil)

// A Budget sets Go's soft limit, so a process has one. It is safe for concurrent use. A nil Budget
// has no bound, and must not be refreshed.
type Budget struct {
	opts        Options
	scriptBytes atomic.Int64

	mu       sync.Mutex
	division Division
}

// NewBudget reads the limit, and applies it.
func NewBudget(o Options) *Budget {
	b := &Budget{opts: o}
	b.Refresh()
	return b
}

// Refresh reads the cgroup's limit and the server's need again, and applies them.
func (b *Budget) Refresh() Division {
	limit, file, err := b.opts.Cgroup.Limit()
	return b.update(func(d *Division) {
		if err == nil { // otherwise the last limit stays
			d.LimitBytes, d.LimitFile = limit, file
		}
	})
}

// Division returns the state after the last change.
func (b *Budget) Division() Division {
	if b == nil {
		return Division{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.division
}

// TotalBytes returns that field of the Division.
func (b *Budget) TotalBytes() int64 { return b.Division().TotalBytes }

// ScriptBytes returns that field of the Division, without a lock.
func (b *Budget) ScriptBytes() int64 {
	if b == nil {
		return math.MaxInt64
	}
	return b.scriptBytes.Load()
}

// Reserve takes memory from the server for a child that is about to start. The caller must call
// release when the child has exited.
func (b *Budget) Reserve(bytes int64) (release func()) {
	if b == nil {
		return func() {}
	}
	b.update(func(d *Division) { d.ReservedBytes += bytes })
	return func() { b.update(func(d *Division) { d.ReservedBytes -= bytes }) }
}

func (b *Budget) update(change func(*Division)) Division {
	needed, held := measure()
	b.mu.Lock()
	before := b.division.GoBytes
	b.division.NeededBytes = needed
	change(&b.division)
	b.opts.divide(&b.division)
	d := b.division
	b.scriptBytes.Store(d.ScriptBytes)
	if d.GoBytes != before {
		debug.SetMemoryLimit(d.GoBytes)
	}
	b.mu.Unlock()
	if d.GoBytes < before && d.GoBytes < held {
		debug.FreeOSMemory() // Go would return the difference more slowly than a child can take it
	}
	return d
}

// needStepBytes rounds the need up, so that the division does not change with each collection.
const needStepBytes = 32 << 20

// measure returns the memory in which the server can work, and the memory that it holds.
func measure() (needed, held int64) {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(samples)
	at := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	held = at(0) - at(1)
	besideHeap, live := held-at(2)-at(3), at(4)
	return ((besideHeap+live+live/8)/needStepBytes + 1) * needStepBytes, held
}

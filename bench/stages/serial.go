package stages

import (
	"slices"
	"strings"
	"time"
)

// A section is code that runs on one core at a time: a goroutine, or the holders of a lock.
//
// A function's name is as in short. One that ends in a dot stands for all methods of a type.
type section struct {
	name    string
	inside  []string // functions that run in the section
	outside []string // functions that those call after they have left it
}

// sections are the serial sections of a delivery. They overlap: the applier takes several of the locks.
var sections = []section{
	{name: "applier", inside: []string{"engine.(*committer).runApplier"}},
	{name: "log writer", inside: []string{"wal.(*writer).run", "forwarder.(*ringLog).writeGroups"}},
	{name: "scheduler lock", inside: []string{
		"scheduler.(*Scheduler).", "schedbridge.(*Inspector).", "dispatch.(*Dispatcher).kick",
		"dispatch.(*Dispatcher).Accepted", "dispatch.(*Dispatcher).Recorded", "dispatch.(*Dispatcher).take",
		"dispatch.(*Dispatcher).finishAttempt", "dispatch.(*Dispatcher).finishPage",
	}},
	{name: "log queue lock", inside: []string{
		"wal.(*Log).Append", "wal.(*Log).AppendBatch", "wal.(*Log).appendWait", "wal.(*Log).release", "wal.(*Log).SizeBytes", "wal.(*writer).publish",
	}},
	{name: "state write lock", inside: []string{"engine/state/internal/pebbledb.(*DB).drain"}},
	{name: "in-memory set lock", inside: []string{"engine/state.(*inMemorySet).add", "engine/state.(*inMemorySet).remove"}},
	{name: "admission lock", inside: []string{"admission.(*Gate).Enter", "admission.(*Gate).Leave"}, outside: []string{"admission.(*Gate).wait"}},
	{name: "destination name lock", inside: []string{"destinations.(*laneCache)."}},
	{name: "connection pool lock", inside: []string{"transport.(*pool).trim"}}, // the shards have their own locks
	{name: "DNS cache lock", inside: []string{
		"transport.(*resolver).cachedLocked", "transport.(*resolver).startLocked", "transport.(*resolver).run",
	}, outside: []string{"transport.(*resolver).lookup"}},
	{name: "TLS cache locks", inside: []string{"transport.(*tlsCache)."}},
	{name: "handshake queue lock", inside: []string{"transport.(*cpuQueue)."}},
	{name: "signing key lock", inside: []string{"transport.(*signers).of"}},
}

// lockCalls wait for a lock or wake its next holder, which happens while the lock is not held.
var lockCalls = []string{"sync.(*Mutex).", "sync.(*RWMutex).", "sync.(*Cond).Wait"}

// isAnyOf reports whether a frame is one of the functions.
func isAnyOf(functions []string, frame string) bool {
	return slices.ContainsFunc(functions, func(f string) bool {
		return frame == f || strings.HasSuffix(f, ".") && strings.HasPrefix(frame, f)
	})
}

// contains reports whether a stack, innermost first, is in the section.
func (s *section) contains(stack []string) bool {
	for i, frame := range stack {
		if isAnyOf(s.outside, frame) {
			return false
		}
		if isAnyOf(s.inside, frame) {
			return i == 0 || !isAnyOf(lockCalls, stack[i-1])
		}
	}
	return false
}

// A Serial is the cost of a serial section. US and Rate are 0 unless the CPU per delivery is known.
type Serial struct {
	Section string  `json:"section"`
	Share   float64 `json:"share"` // fraction of all CPU time
	US      float64 `json:"us_per_delivery,omitempty"`
	Rate    float64 `json:"fills_core_per_second,omitempty"` // deliveries at which it fills one core
}

// Serial returns the costs of the serial sections that have samples.
func (c *Column) Serial() (costs []Serial) {
	for _, s := range sections {
		if cost := c.serialOf(s.name); cost.Share > 0 {
			costs = append(costs, cost)
		}
	}
	return costs
}

func (c *Column) serialOf(section string) Serial {
	s := Serial{Section: section, Share: c.part(c.serial[section])}
	if s.US = s.Share * inMicros(c.PerDelivery); s.US > 0 {
		s.Rate = inMicros(time.Second) / s.US
	}
	return s
}

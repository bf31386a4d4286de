package script

import "runtime"

// The sizes of children. On Linux the kernel holds each to its size.
const (
	// OwnBytes is the part of a child's size that it uses before its first job.
	OwnBytes = 16 << 20

	// besideInterpreterBytes covers the copies of a job and its result, and the stack.
	besideInterpreterBytes = 16 << 20

	// A quick child has 24 MiB for its interpreters, compiled scripts and garbage.
	quickChildBytes = 64 << 20
)

// ProcessBytes returns how far a job with these limits may make its child grow. The allocator keeps as
// much freed memory mapped as was ever in use.
func (l *Limits) ProcessBytes() int64 { return 2*int64(l.MemoryBytes) + besideInterpreterBytes }

// memoryFor returns the memory limit of a script with that payload.
func memoryFor(payloadBytes int) int { return baseMemory + memoryPerByte*payloadBytes }

// slowChildBytes returns the size of a child in which a script has its full limit for that payload.
func slowChildBytes(payloadBytes int) int64 {
	return OwnBytes + (&Limits{MemoryBytes: memoryFor(payloadBytes)}).ProcessBytes()
}

// DefaultChildren returns the number of proven children that suits this machine's processors.
func DefaultChildren() int { return min(runtime.GOMAXPROCS(0), 8) }

// A Plan is the number and size of a pool's children.
type Plan struct {
	Proven, Trial, Slow int
	SlowBytes           int64 // of each slow child
}

// usualPayloadBytes is the payload whose full limit matters more than a further child.
const usualPayloadBytes = 2 << 20

// PlanFor returns the plan with the most proven children, up to wanted, that fits into bytes. If none
// fits, it returns the smallest.
func PlanFor(wanted int, bytes int64) Plan {
	for n := wanted; ; n-- {
		p := Plan{Proven: n, Trial: 1, Slow: max(n/2, 1)}
		left := (bytes - p.Bytes()) / int64(p.Slow)
		if left >= slowChildBytes(usualPayloadBytes) || n <= 1 {
			p.SlowBytes = min(max(left&^(1<<20-1), slowChildBytes(0)), slowChildBytes(MaxPayloadBytes))
			return p
		}
	}
}

// Processes returns the number of all children.
func (p Plan) Processes() int { return p.Proven + p.Trial + p.Slow }

// Bytes returns the size of all children.
func (p Plan) Bytes() int64 {
	return int64(p.Proven+p.Trial)*quickChildBytes + int64(p.Slow)*p.SlowBytes
}

// MaxScriptBytes returns the most memory that a script gets, whatever its payload.
func (p Plan) MaxScriptBytes() int { return int(p.SlowBytes-OwnBytes-besideInterpreterBytes) / 2 }

package script

import "sync"

// Barriers is a set of the restrictions that the system puts on a child.
type Barriers byte

// The barriers.
const (
	CallFilter Barriers = 1 << iota
	MemoryLimit

	AllBarriers = CallFilter | MemoryLimit
)

// A confinement records the barriers that children lack.
type confinement struct {
	mu      sync.Mutex
	missing map[*child]Barriers // has no zero entries
}

// note records what a child reports. The entry of one that has exited stays until another child has
// responded, or the condition would come and go with the idle timer.
func (c *confinement) note(from *child, missing Barriers) {
	if from.hasReported { // a script that has broken out could withdraw the report
		return
	}
	from.hasReported = true
	c.mu.Lock()
	defer c.mu.Unlock()
	for old := range c.missing {
		if old.hasExited() {
			delete(c.missing, old)
		}
	}
	if missing != 0 {
		if c.missing == nil {
			c.missing = make(map[*child]Barriers)
		}
		c.missing[from] = missing
	}
}

// MissingBarriers describes each barrier that a child with scripts lacks.
func (p *Pool) MissingBarriers() (names []string) {
	var missing Barriers
	p.confinement.mu.Lock()
	for _, of := range p.confinement.missing {
		missing |= of
	}
	p.confinement.mu.Unlock()
	if missing&CallFilter != 0 {
		names = append(names, "the seccomp filter that keeps them from files and the network")
	}
	if missing&MemoryLimit != 0 {
		names = append(names, "the kernel's limit on their memory")
	}
	return names
}

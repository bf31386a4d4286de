package script

import (
	"slices"
	"sync"
	"time"
)

const (
	maxWait  = 10 * time.Second // for a child
	idleTime = time.Minute      // after which a child exits
)

// A class is a set of children with their waiting jobs. The owners of those jobs take turns.
type class struct {
	mu      sync.Mutex
	free    int      // places that no job has; idle children occupy some of them
	idle    []*child // the most recently used last
	waiting map[uint64][]chan *child
	turns   []uint64 // the owners in waiting
	closed  bool
}

// take waits for a place, and returns its child, or nil if one must be started. Unless it returns
// ErrBusy, the caller must call give.
func (c *class) take(owner uint64, stop <-chan struct{}) (*child, error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil, ErrBusy
	}
	if c.free > 0 {
		defer c.mu.Unlock()
		if c.free--; len(c.idle) == 0 {
			return nil, nil
		}
		taken := c.idle[len(c.idle)-1]
		c.idle = c.idle[:len(c.idle)-1]
		taken.idle.Stop()
		return taken, nil
	}
	turn := make(chan *child, 1)
	if c.waiting[owner] = append(c.waiting[owner], turn); len(c.waiting[owner]) == 1 {
		c.turns = append(c.turns, owner)
	}
	c.mu.Unlock()
	timeout := time.NewTimer(maxWait)
	defer timeout.Stop()
	select {
	case taken := <-turn:
		return taken, nil
	case <-stop:
	case <-timeout.C:
	}
	if !c.leave(owner, turn) {
		c.give(<-turn)
	}
	return nil, ErrBusy
}

// leave removes a waiting job. It reports false if the job has already got its turn.
func (c *class) leave(owner uint64, turn chan *child) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.waiting[owner], turn)
	if i < 0 {
		return false
	}
	if c.waiting[owner] = slices.Delete(c.waiting[owner], i, i+1); len(c.waiting[owner]) == 0 {
		delete(c.waiting, owner)
		c.turns = slices.DeleteFunc(c.turns, func(o uint64) bool { return o == owner })
	}
	return true
}

// give frees a place. kept is its child, or nil if that was stopped.
func (c *class) give(kept *child) {
	c.mu.Lock()
	closed := c.closed
	switch {
	case len(c.turns) > 0:
		owner := c.turns[0]
		queue := c.waiting[owner]
		if c.turns = c.turns[1:]; len(queue) == 1 {
			delete(c.waiting, owner)
		} else {
			c.waiting[owner], c.turns = queue[1:], append(c.turns, owner)
		}
		queue[0] <- kept
		kept = nil
	case kept == nil, closed:
		c.free++
	default:
		c.free, c.idle = c.free+1, append(c.idle, kept)
		if kept.idle == nil {
			kept.idle = time.AfterFunc(idleTime, func() { c.retire(kept) })
		} else {
			kept.idle.Reset(idleTime)
		}
	}
	c.mu.Unlock()
	if closed && kept != nil {
		kept.stop()
	}
}

// retire stops a child if it is idle.
func (c *class) retire(old *child) {
	c.mu.Lock()
	i := slices.Index(c.idle, old)
	if i >= 0 {
		c.idle = slices.Delete(c.idle, i, i+1)
		old.idle.Stop()
	}
	c.mu.Unlock()
	if i >= 0 {
		old.stop()
	}
}

// close stops the idle children. The others stop when their jobs end.
func (c *class) close() {
	c.mu.Lock()
	idle := slices.Clone(c.idle)
	c.closed = true
	c.mu.Unlock()
	for _, old := range idle {
		c.retire(old)
	}
}

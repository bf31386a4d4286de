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

// A call is a job with its limits, and later with its reply.
type call struct {
	job    *Job
	code   uint64 // the hash of the job's code
	limits Limits
	cost   time.Duration // what the script has used lately

	turn chan *child // closed instead, once the call that has the turn has run this one too

	reply Reply
	err   error
}

// A class is a set of children with their waiting calls. The owners of those calls take turns.
type class struct {
	mu      sync.Mutex
	places  int
	free    int      // places that no call has; idle children occupy some of them. Negative after a resize
	idle    []*child // the most recently used last
	waiting map[uint64][]*call
	turns   []uint64 // the owners in waiting
	closed  bool
}

// take waits for a place, and returns its child, or nil if one must be started. The caller must then
// call give. If it reports false, own has a reply or an error instead.
func (c *class) take(own *call, stop <-chan struct{}) (_ *child, ok bool) {
	c.mu.Lock()
	own.err = ErrBusy
	if c.closed {
		c.mu.Unlock()
		return nil, false
	}
	if c.free > 0 {
		defer c.mu.Unlock()
		c.free--
		if len(c.idle) == 0 {
			return nil, true
		}
		taken := c.idle[len(c.idle)-1]
		c.idle = c.idle[:len(c.idle)-1]
		taken.idle.Stop()
		return taken, true
	}
	owner := own.job.Owner
	own.turn = make(chan *child, 1)
	if c.waiting[owner] = append(c.waiting[owner], own); len(c.waiting[owner]) == 1 {
		c.turns = append(c.turns, owner)
	}
	c.mu.Unlock()
	timeout := time.NewTimer(maxWait)
	defer timeout.Stop()
	select {
	case taken, ok := <-own.turn:
		return taken, ok
	case <-stop:
	case <-timeout.C:
	}
	if !c.leave(own) {
		if taken, ok := <-own.turn; ok {
			c.give(taken)
		}
	}
	return nil, false
}

// leave removes a waiting call. It reports false if the call has already got its turn.
func (c *class) leave(own *call) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	owner := own.job.Owner
	i := slices.Index(c.waiting[owner], own)
	if i < 0 {
		return false
	}
	if c.waiting[owner] = slices.Delete(c.waiting[owner], i, i+1); len(c.waiting[owner]) == 0 {
		delete(c.waiting, owner)
		c.turns = slices.DeleteFunc(c.turns, func(o uint64) bool { return o == owner })
	}
	return true
}

// next removes the call whose turn it is. c.mu must be held, and a call must be waiting.
func (c *class) next() *call {
	owner := c.turns[0]
	queue := c.waiting[owner]
	c.turns = c.turns[1:]
	if len(queue) == 1 {
		delete(c.waiting, owner)
	} else {
		c.waiting[owner], c.turns = queue[1:], append(c.turns, owner)
	}
	first := queue[0]
	queue[0] = nil
	return first
}

// The bounds of a batch. In a busy server a goroutine waits for milliseconds to be scheduled, and a
// child that got one job at a time would be idle for that long after each.
const (
	batchTime  = 4 * time.Millisecond
	batchBytes = 128 << 10
	batchCalls = 64
)

// batch returns first, followed by the next waiting calls if all are expected to end soon.
func (c *class) batch(first *call) []*call {
	c.mu.Lock()
	defer c.mu.Unlock()
	calls, cost, bytes := []*call{first}, first.cost, first.job.bytes()
	for len(c.turns) > 0 && len(calls) < batchCalls {
		head := c.waiting[c.turns[0]][0]
		if cost, bytes = cost+head.cost, bytes+head.job.bytes(); cost > batchTime || bytes > batchBytes {
			break
		}
		calls = append(calls, c.next())
	}
	return calls
}

// give frees a place. kept is its child, or nil if that was stopped.
func (c *class) give(kept *child) {
	c.mu.Lock()
	surplus := c.closed || c.free < 0
	switch {
	case len(c.turns) > 0 && c.free >= 0:
		c.next().turn <- kept
		kept = nil
	case kept == nil, surplus:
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
	if surplus && kept != nil {
		kept.dismiss()
	}
}

// resize sets the number of places, and returns the idle children that the caller must retire: those
// without a place, or above maxBytes. Busy children follow when their jobs end.
func (c *class) resize(places int, maxBytes int64) (surplus []*child) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.free, c.places = c.free+places-c.places, places
	for ; c.free > 0 && len(c.turns) > 0; c.free-- {
		c.next().turn <- nil
	}
	for i, one := range c.idle {
		if i < len(c.idle)-c.free || one.bytes > maxBytes {
			surplus = append(surplus, one)
		}
	}
	return surplus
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
		old.dismiss()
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

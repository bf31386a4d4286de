package conns

import (
	"sync"
	"sync/atomic"

	"github.com/VictoriaMetrics/metrics"

	"github.com/harepost/harepost/engine"
)

// A bodyBudget limits the memory of large request bodies, from the request's header to its
// response. Bodies up to SmallBodyBytes are not counted, because every connection may have one.
type bodyBudget struct {
	maxBytes     int64 // for all accounts
	accountBytes int64 // for one account

	refused *metrics.Counter

	mu     sync.Mutex
	held   int64
	heldBy map[engine.AccountID]int64 // has no zero entries
}

func (b *bodyBudget) init(o *Config) {
	b.maxBytes, b.accountBytes = o.BodyBytes, o.AccountBodyBytes
	b.heldBy = map[engine.AccountID]int64{}
}

// reserve reserves n bytes for an account and reports whether they were available.
func (b *bodyBudget) reserve(a engine.AccountID, n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.held+n > b.maxBytes || b.heldBy[a]+n > b.accountBytes {
		return false
	}
	b.held += n
	b.heldBy[a] += n
	return true
}

func (b *bodyBudget) release(a engine.AccountID, n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held -= n
	if b.heldBy[a] -= n; b.heldBy[a] == 0 {
		delete(b.heldBy, a)
	}
}

func (b *bodyBudget) bytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held
}

// A bodyReservation is the memory that the current request's body holds.
type bodyReservation struct {
	owner    engine.AccountID
	reserved atomic.Int64 // bytes held in the bodyBudget
}

// ReserveBody reserves n bytes for the current request's body and reports whether they were
// available.
func (c *Conn) ReserveBody(a engine.AccountID, n int64) bool {
	if !c.tracker.bodies.reserve(a, n) {
		c.tracker.bodies.refused.Inc()
		return false
	}
	if a != Anonymous {
		c.markBusy()
	}
	c.body.owner = a
	c.body.reserved.Store(n)
	return true
}

// ReleaseBody frees the body's reservation, if any. Close calls it too, because fasthttp calls no
// handler when a client disconnects.
func (c *Conn) ReleaseBody() {
	if n := c.body.reserved.Swap(0); n > 0 {
		c.tracker.bodies.release(c.body.owner, n)
	}
}

package api

import (
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
)

// A bodyBudget limits the memory of large request bodies, from the request's header to its response.
// Bodies up to smallBodyBytes are not counted, because every connection may have one.
type bodyBudget struct {
	maxBytes     int64 // for all accounts
	accountBytes int64 // for one account

	refused *metrics.Counter

	mu     sync.Mutex
	held   int64
	heldBy map[engine.AccountID]int64 // has no zero entries
}

func (b *bodyBudget) init(o *Options) {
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

// A body describes the body of the current request. Its exported fields belong to the connection's
// goroutine.
type body struct {
	maxBytes int           // the limit
	tooLarge *problem      // the error for a body above the limit; nil selects the default
	timeout  time.Duration // time allowed for reading it; 0 means the server's read timeout

	owner    engine.AccountID
	reserved atomic.Int64 // bytes held in the bodyBudget
}

// reserve reserves n bytes for the current request's body and reports whether they were available.
func (c *conn) reserve(a engine.AccountID, n int64) bool {
	if !c.conns.bodies.reserve(a, n) {
		c.conns.bodies.refused.Inc()
		return false
	}
	if a != strangers {
		c.markBusy()
	}
	c.body.owner = a
	c.body.reserved.Store(n)
	return true
}

// releaseBody frees the body's reservation, if any. Close calls it too, because fasthttp calls no
// handler when a client disconnects.
func (c *conn) releaseBody() {
	if n := c.body.reserved.Swap(0); n > 0 {
		c.conns.bodies.release(c.body.owner, n)
	}
}

// connOf returns the connection that a server's request came by. fasthttp hands
// out no more than the head between a head and its body; but that head is a part
// of its RequestCtx, which knows the connection. A header of any other origin
// must not come here: see setHTTP for who calls.
func connOf(h *fasthttp.RequestHeader) *conn {
	c, _ := contextOf(h).Conn().(*conn)
	return c
}

// contextOf returns the RequestCtx that contains h, under the same condition as connOf.
func contextOf(h *fasthttp.RequestHeader) *fasthttp.RequestCtx {
	const offset = unsafe.Offsetof(fasthttp.RequestCtx{}.Request) + unsafe.Offsetof(fasthttp.Request{}.Header)
	return (*fasthttp.RequestCtx)(unsafe.Add(unsafe.Pointer(h), -int(offset)))
}

package conns

import (
	"container/list"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

const (
	// responseWait is how long a request waits for memory for its response.
	responseWait = 5 * time.Second
	// While requests wait for its memory, a client must read responsePieceBytes
	// within responseStall.
	responseStall      = 2 * time.Second
	responsePieceBytes = 64 << 10

	// appResponseShare divides the budget into an application's share. By default that is 2 MiB, so
	// that a portal works beside the download of one full page.
	appResponseShare = 32
)

var errResponsesFull = &problem.Problem{
	Status:  fasthttp.StatusServiceUnavailable,
	Message: "overloaded",
	Detail: "too many large responses are unread for this account or on this server (the server's --max-response-bytes-in-flight); " +
		"nothing was done: try again later",
	RetryAfter: time.Second,
}

// errCustomerResponses is a 429, because a 5xx would count as the server's fault.
var errCustomerResponses = &problem.Problem{
	Status:  fasthttp.StatusTooManyRequests,
	Message: "share is used up",
	Detail: "too many large responses are unread for this application, or for all applications together; " +
		"read each response before sending more requests",
	RetryAfter: time.Second,
}

// A responseBudget bounds the memory of responses that are being built or written.
//
// A request whose response may be large reserves an estimate before its handler runs, and waits
// while the budget or its payer's share is used up. The real size then replaces the estimate,
// even above the limit, because a request that took effect must get its response. Requests without
// a valid key share the payer Anonymous.
type responseBudget struct {
	refused, refusedCustomers, disconnected *metrics.Counter

	mu          sync.Mutex
	wait, stall time.Duration
	held        ledger
	queues      map[Payer]*list.List // of *responseWaiter, oldest first; not empty
}

// A reservation is the part of the budget that one connection holds.
type reservation struct {
	payer Payer        // guarded by the budget's mu
	bytes atomic.Int64 // written under the budget's mu

	pieceBegan atomic.Int64 // start of the current write, in nanoseconds since epoch; 0 if none
	stalled    atomic.Bool  // the client was disconnected for not reading
}

// A responseWaiter is a request that waits for a reservation.
type responseWaiter struct {
	reservation *reservation
	bytes       int64
	granted     chan struct{}
}

func (b *responseBudget) init(o *Config) {
	b.held = newLedger(o.ResponseBytes, max(o.ResponseBytes/4, 1), o.ResponseBytes/appResponseShare, 1)
	b.wait, b.stall = responseWait, responseStall
	b.queues = map[Payer]*list.List{}
}

// reserve waits until r, which is empty, holds n bytes. It reports false if the wait
// times out or stop is closed.
func (b *responseBudget) reserve(r *reservation, p Payer, n int64, stop <-chan struct{}) bool {
	b.mu.Lock()
	r.payer = p
	if b.hasSpaceLocked(p) {
		b.setLocked(r, n)
		b.mu.Unlock()
		return true
	}
	if b.queues[p] == nil {
		b.queues[p] = list.New()
	}
	w := &responseWaiter{r, n, make(chan struct{})}
	element := b.queues[p].PushBack(w)
	timeout := time.NewTimer(b.wait)
	defer timeout.Stop()
	b.mu.Unlock()

	select {
	case <-w.granted:
	case <-timeout.C:
	case <-stop:
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case <-w.granted:
		return true
	default:
		b.dequeueLocked(p, element)
		return false
	}
}

// resize makes r hold n bytes, without waiting. If r is empty, they count for p.
func (b *responseBudget) resize(r *reservation, p Payer, n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.bytes.Load() == 0 {
		r.payer = p
	}
	b.setLocked(r, n)
	// The requests that queued up behind a stalled client are probably its own, so the
	// newest goes first. That lets a scrape of /metrics pass thousands of unread ones.
	next := (*list.List).Front
	if r.stalled.Load() {
		next = (*list.List).Back
	}
	for waiting, queue := range b.queues { // in random order, which is fair to payers
		for queue.Len() > 0 && b.hasSpaceLocked(waiting) {
			w := b.dequeueLocked(waiting, next(queue))
			b.setLocked(w.reservation, w.bytes)
			close(w.granted)
		}
	}
}

// release empties r. It takes no lock if r is empty.
func (b *responseBudget) release(r *reservation) {
	if r.bytes.Load() > 0 {
		b.resize(r, Anonymous, 0)
	}
}

func (b *responseBudget) hasSpaceLocked(p Payer) bool { return b.held.free(p) > 0 }

func (b *responseBudget) setLocked(r *reservation, n int64) { b.held.add(r.payer, n-r.bytes.Swap(n)) }

func (b *responseBudget) dequeueLocked(p Payer, element *list.Element) *responseWaiter {
	w := b.queues[p].Remove(element).(*responseWaiter)
	if b.queues[p].Len() == 0 {
		delete(b.queues, p)
	}
	return w
}

func (b *responseBudget) bytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held.total
}

// blocksOthers reports whether r's client has stopped reading while requests wait for
// its memory.
func (b *responseBudget) blocksOthers(r *reservation, now int64) bool {
	began := r.pieceBegan.Load()
	if began == 0 {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Duration(now-began) < b.stall {
		return false
	}
	for waiter := range b.queues {
		if b.held.blocks(r.payer, waiter) {
			return true
		}
	}
	return false
}

// disconnectIfStalled closes the socket of a client whose unread response blocks others.
func (c *Conn) disconnectIfStalled(now int64) {
	if c.tracker.responses.blocksOthers(&c.response, now) {
		c.disconnectStalled()
	}
}

// disconnectStalled resets the connection, so that the kernel drops its unsent bytes too.
func (c *Conn) disconnectStalled() {
	if c.response.stalled.Swap(true) {
		return
	}
	c.tracker.responses.disconnected.Inc()
	if t, ok := c.socket.(*net.TCPConn); ok {
		t.SetLinger(0) // fails only if it is closed
	}
	c.socket.Close()
}

// Write writes a large response in pieces, so that the deadline loop sees its progress.
func (c *Conn) Write(p []byte) (n int, err error) {
	if c.closed.Load() { // fasthttp still writes an error after the server for a long head has responded
		return 0, net.ErrClosed
	}
	if c.response.bytes.Load() == 0 {
		n, err = c.Conn.Write(p)
	} else {
		for written := 0; n < len(p) && err == nil; n += written {
			c.response.pieceBegan.Store(int64(time.Since(epoch)))
			written, err = c.Conn.Write(p[n:min(n+responsePieceBytes, len(p))])
		}
		c.response.pieceBegan.Store(0)
	}
	if err != nil && errors.Is(err, os.ErrDeadlineExceeded) {
		c.disconnectStalled()
	}
	return n, err
}

// countResponse replaces the connection's estimate by the size of its finished response.
func (c *Conn) countResponse(resp *fasthttp.Response) {
	var body []byte
	if !resp.IsBodyStream() {
		body = resp.Body()
	}
	if cap(body) > KeptBytes { // fasthttp would keep its buffer for as long as the connection
		resp.ReleaseBody(KeptBytes)
		resp.SetBodyRaw(body)
	}
	if len(body) <= SmallBodyBytes || &body[0] == c.shared {
		c.tracker.responses.release(&c.response)
		return
	}
	c.tracker.responses.resize(&c.response, c.payer, int64(len(body)))
}

// ShareResponse exempts a static body from the response budget, because it takes no memory of the
// connection. c may be nil.
func (c *Conn) ShareResponse(body []byte) {
	if c != nil {
		c.shared = &body[0]
	}
}

// HasReservedResponse reports whether memory is reserved for the current response.
func (c *Conn) HasReservedResponse() bool { return c.response.bytes.Load() > 0 }

// ReserveResponse waits until p can reserve n bytes for the current response.
func (c *Conn) ReserveResponse(p Payer, n int64) error {
	b := &c.tracker.responses
	b.release(&c.response) // or requests that need more could wait for each other
	if !c.keyed.Load() {
		c.markIdle(keylessGrace) // it can be displaced while it waits
	}
	switch {
	case b.reserve(&c.response, p, n, c.waits.Done()) && c.markBusy():
		return nil
	case p.IsCustomer():
		b.refusedCustomers.Inc()
		return errCustomerResponses
	}
	b.refused.Inc()
	return errResponsesFull
}

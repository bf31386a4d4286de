//go:build !portable

package tcp

import (
	"bytes"
	"runtime"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

const (
	// batchWrites is the number of writes at which a batch is sent immediately.
	batchWrites = 32
	// MaxBatchedBytes is the size of the largest write that is copied into a batch.
	MaxBatchedBytes = 4 << 10
)

// A Batcher collects small writes of many connections and sends them back to back.
//
// Sending one message between the handling of two requests runs the kernel's TCP code with
// cold CPU caches. Sending many in a row saves a busy server 5 to 10 % of its CPU time.
//
// There is no timer. A batch is sent when it is full, or by a short-lived goroutine that first
// lets the other runnable goroutines add their writes. The zero value is ready to use.
type Batcher struct {
	mu        sync.Mutex // taken after a connection's queuedWrite.mu
	open      *batch     // nil if no write is queued
	scheduled bool       // a goroutine is going to send the open batch
	run       func()     // sendAfterYield; a field, so that starting it allocates nothing
}

// A batch holds the connections with a queued write, and the bytes of those writes.
type batch struct {
	conns []*Conn
	data  []byte
}

var batches = sync.Pool{New: func() any { return new(batch) }}

// queuedWrite is a connection's write that has returned but may not be in the socket yet.
type queuedWrite struct {
	// For the next Write; owned by the writing goroutine.
	batcher   *Batcher
	isRequest bool

	unchecked atomic.Bool // a request is queued, and the socket has not been found empty yet
	withheld  atomic.Bool // see Conn.Withheld

	mu       sync.Mutex
	transfer                  // p is the queued bytes, nil if there are none
	control  func(fd uintptr) // checkAndSend
	peeked   [1]byte
	rest     chan struct{} // closed when the bytes that did not fit the socket are written
}

// BatchResponse lets the next Write return before its bytes are in the socket; b sends them.
// Later writes stay in order. If sending fails, the connection is closed.
func (c *Conn) BatchResponse(b *Batcher) { c.queued.batcher, c.queued.isRequest = b, false }

// BatchRequest is BatchResponse for a request of at most MaxBatchedBytes.
//
// The request is sent only if the peer has neither closed the connection nor sent unread bytes.
// Otherwise the connection is closed, and Withheld reports true. Read returns nothing before
// that check, so it cannot mistake earlier bytes for the response.
func (c *Conn) BatchRequest(b *Batcher) { c.queued.batcher, c.queued.isRequest = b, true }

// Withheld reports whether the check of BatchRequest failed, so that nothing was sent.
func (c *Conn) Withheld() bool { return c.queued.withheld.Load() }

// Flush returns when the last batched write is in the socket, or has failed.
func (c *Conn) Flush() {
	if rest := c.sendQueued(); rest != nil {
		<-rest
	}
}

// CloseWrite sends a batched write, then shuts down the writing side.
func (c *Conn) CloseWrite() error {
	c.Flush()
	return c.TCPConn.CloseWrite()
}

// Close sends as much of a batched write as fits the socket, then closes it.
func (c *Conn) Close() error {
	rest := c.sendQueued()
	err := c.TCPConn.Close()
	if rest != nil {
		<-rest
	}
	return err
}

// add queues a copy of p for c, which has no other queued write.
func (b *Batcher) add(c *Conn, p []byte) {
	c.queued.mu.Lock()
	b.mu.Lock()
	if b.open == nil {
		b.open = batches.Get().(*batch)
	}
	open := b.open
	open.conns = append(open.conns, c)
	open.data = append(open.data, p...)
	c.queued.p, c.queued.rest = open.data[len(open.data)-len(p):], nil
	c.queued.unchecked.Store(c.queued.isRequest)
	full := len(open.conns) == batchWrites
	if full {
		b.open = nil
	} else if !b.scheduled {
		b.scheduleLocked()
	}
	b.mu.Unlock()
	c.queued.mu.Unlock()
	if full {
		open.send()
	}
}

func (b *Batcher) scheduleLocked() {
	if b.run == nil {
		b.run = b.sendAfterYield
	}
	b.scheduled = true
	go b.run() // never waits for a peer, so it ends by itself
}

func (b *Batcher) sendAfterYield() {
	runtime.Gosched()
	b.mu.Lock()
	open := b.open
	b.open, b.scheduled = nil, false
	b.mu.Unlock()
	if open != nil {
		open.send()
	}
}

// send sends the writes and recycles the batch.
func (b *batch) send() {
	for _, c := range b.conns {
		c.sendQueued()
	}
	clear(b.conns)
	b.conns, b.data = b.conns[:0], b.data[:0]
	batches.Put(b)
}

// sendQueued sends the queued write, if there is one, without waiting for the peer.
// Bytes that do not fit the socket get their own goroutine, which closes rest when it ends.
func (c *Conn) sendQueued() (rest <-chan struct{}) {
	q := &c.queued
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.p == nil {
		return q.rest
	}
	q.n, q.errno = 0, 0
	switch err := c.raw.Control(q.control); {
	case err != nil: // closed already
	case q.errno == unix.EAGAIN:
		q.rest = make(chan struct{})
		go c.writeRest(bytes.Clone(q.p[q.n:]), q.rest)
	case q.errno != 0, q.withheld.Load():
		c.TCPConn.Close() // wakes the reader
	}
	q.p = nil
	return q.rest
}

// checkAndSend sends the queued bytes, unless they are a request and the socket is not empty.
func (q *queuedWrite) checkAndSend(fd uintptr) {
	if q.unchecked.Load() {
		if _, errno := receive(fd, q.peeked[:], unix.MSG_PEEK); errno != unix.EAGAIN {
			q.withheld.Store(true)
			return
		}
		q.unchecked.Store(false) // before sending: a reader that sees true waits for the poller
	}
	q.send(fd)
}

// writeRest writes p within the connection's write deadline, then closes done.
func (c *Conn) writeRest(p []byte, done chan<- struct{}) {
	defer close(done)
	if _, err := c.TCPConn.Write(p); err != nil {
		c.TCPConn.Close()
	}
}

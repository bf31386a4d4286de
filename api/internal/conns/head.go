package conns

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"slices"
	"time"
)

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (n int, err error) {
	if c.readBuffer == nil {
		c.readBuffer = p
		n, err = c.readFirst(p)
	} else {
		n, err = c.read(p)
	}
	c.filled = 0
	c.reads++
	if start := len(c.readBuffer) - len(p); start >= 0 && len(p) > 0 && &p[0] == &c.readBuffer[start] {
		c.filled = start + n
	}
	return n, err
}

// Reads returns how often Read has been called.
func (c *Conn) Reads() int { return c.reads }

// readFirst keeps a new connection idle until its first byte. fasthttp would give it only the time for
// one request, and then respond with 408, but load balancers open connections in advance.
func (c *Conn) readFirst(p []byte) (int, error) {
	if c.spare || c.tracker.idleTimeout == 0 {
		return c.read(p)
	}
	if err := c.SetReadDeadline(time.Now().Add(c.tracker.idleTimeout)); err != nil {
		return 0, err
	}
	n, err := c.read(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return n, io.EOF
	}
	return n, cmp.Or(err, c.SetReadDeadline(time.Now().Add(c.tracker.readTimeout)))
}

func (c *Conn) read(p []byte) (int, error) {
	if len(c.unread) > 0 {
		n := copy(p, c.unread)
		c.unread = c.unread[n:]
		return n, nil
	}
	c.unread = nil // frees its buffer
	n, err := c.Conn.Read(p)
	c.body.hasLastChunk = bytes.HasSuffix(p[:n], []byte("\r\n0\r\n\r\n"))
	if c.body.isListed.Load() {
		c.body.arrived.Add(int64(n))
	}
	return n, err
}

// RequestStart returns what fasthttp has read of the current request, until it begins with the body. A
// bufio.Reader moves its unread bytes to the front before each read, so they start its buffer. The result
// is empty for a long head, and for a head that was read together with an earlier request.
func (c *Conn) RequestStart() []byte { return c.readBuffer[:c.filled] }

// ReadBuffer returns the argument of the first Read, which is the whole buffer of fasthttp's
// bufio.Reader. When fasthttp reports that a head does not fit, the buffer holds the head's start.
//
// fasthttp has no other way to get those bytes back. Recording them would cost each request a copy,
// and each connection a second buffer.
func (c *Conn) ReadBuffer() []byte { return c.readBuffer }

// Unread makes the next reads return b, which must stay unchanged until it is read.
func (c *Conn) Unread(b []byte) { c.unread = append(slices.Clip(b), c.unread...) }

// ReserveHead reserves n bytes of the body budget for a long head, and reports whether they were
// available. The head has not been parsed yet, so Anonymous pays.
func (c *Conn) ReserveHead(n int64) (release func(), ok bool) {
	b := &c.tracker.bodies
	if !b.reserve(Anonymous, n) {
		b.refused.Inc()
		return nil, false
	}
	return func() { b.release(Anonymous, n) }, true
}

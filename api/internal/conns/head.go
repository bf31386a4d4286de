package conns

import "bytes"

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	if c.readBuffer == nil {
		c.readBuffer = p
	}
	if len(c.unread) > 0 {
		n := copy(p, c.unread)
		c.unread = c.unread[n:]
		return n, nil
	}
	n, err := c.Conn.Read(p)
	c.body.hasLastChunk = bytes.HasSuffix(p[:n], []byte("\r\n0\r\n\r\n"))
	if c.body.isListed.Load() {
		c.body.arrived.Add(int64(n))
	}
	return n, err
}

// ReadBuffer returns the argument of the first Read, which is the whole buffer of fasthttp's
// bufio.Reader. When fasthttp reports that a head does not fit, the buffer holds the head's start.
//
// fasthttp has no other way to get those bytes back. Recording them would cost each request a copy,
// and each connection a second buffer.
func (c *Conn) ReadBuffer() []byte { return c.readBuffer }

// Unread makes the next reads return b, which must stay unchanged until c is closed.
func (c *Conn) Unread(b []byte) { c.unread = b }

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

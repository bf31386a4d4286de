package transport

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"
	"unicode/utf8"
)

const (
	firstRead    = 4 << 10  // buffer size while waiting for a response
	readerBytes  = 16 << 10 // buffer size while reading the response
	joinedBytes  = 8 << 10  // head and body up to this are one write
	keptBuffer   = 16 << 10 // a larger buffer is not pooled
	maxBodyBytes = 64 << 10 // limit on response body bytes read
	maxKeptBytes = 4 << 10  // limit on response body bytes kept
	framingBytes = 64 << 10 // limit on chunk framing and trailers
	headLeft     = 2 << 20  // limit on all interim and final heads after the first read

	// maxMessageKeptBytes replaces maxKeptBytes for the response to a message.
	maxMessageKeptBytes = 20_000

	// earlyResponseWait is how long to wait for a response after writing the request failed.
	earlyResponseWait = 100 * time.Millisecond
)

// An exchange is the working memory of one request and response. While it waits
// for the target it holds only buf, and takes the larger reader with the first byte
// of the response: ten thousand slow targets cost 4 KiB each.
type exchange struct {
	buf  []byte // the request head, then the response's first bytes, then its body
	vec  [2][]byte
	bufs net.Buffers
	src  source
	br   *bufio.Reader // nil until the response begins
	head responseHead
	body responseBody

	responded bool // a byte of the response has arrived
}

var exchanges = sync.Pool{New: func() any {
	return &exchange{buf: make([]byte, 0, firstRead)}
}}

var readers = sync.Pool{New: func() any {
	return bufio.NewReaderSize(nil, readerBytes)
}}

// release clears x and returns it to its pool.
func (x *exchange) release() {
	x.body, x.responded = responseBody{}, false
	if x.br != nil {
		x.br.Reset(nil)
		readers.Put(x.br)
		x.br = nil
	}
	x.src = source{}
	if cap(x.buf) > keptBuffer {
		x.buf = make([]byte, 0, firstRead)
	}
	exchanges.Put(x)
}

// A source returns the bytes of the first read, and then reads from the connection. It
// keeps the connection's error.
type source struct {
	conn  net.Conn
	first []byte
	left  int // bytes that may still be read
	err   error
}

var errResponseTooLong = errors.New("transport: response is too long")

func (s *source) Read(p []byte) (int, error) {
	if len(s.first) > 0 {
		n := copy(p, s.first)
		s.first = s.first[n:]
		return n, nil
	}
	if s.left <= 0 {
		return 0, errResponseTooLong
	}
	n, err := s.conn.Read(p[:min(len(p), s.left)])
	s.left -= n
	if err != nil {
		s.err = err
	}
	return n, err
}

// run sends req on c and reads the response into res. keep reports whether c may
// carry another request.
func (x *exchange) run(t *Transport, c *conn, req *Request, res *Result, deadline time.Time) (keep bool, f *fault) {
	if c.http2 != nil {
		return x.runHTTP2(t, c, req, res, deadline)
	}
	if err := c.endBy(deadline, deadline.Sub(res.Started)); err != nil {
		return false, faultReset
	}
	signed := res.Started
	if !c.reused { // the dial may have been slow
		signed = time.Now()
	}
	x.buf = appendHead(x.buf[:0], req, c.dest, t.options.UserAgent, t.signers, signed)
	if c.forwarded {
		x.buf = t.options.Proxy.absoluteForm(x.buf, req.Method, c.dest)
	}
	if c.busy && !c.batch(&t.writes, len(x.buf)+len(bodyOf(req))) {
		return false, faultStale
	}
	began, sentBefore := time.Now(), c.socket.sent
	joined, err := x.write(c, bodyOf(req))
	if err != nil {
		f := x.readEarlyResponse(c, req, res, err, deadline, t.options.BodyDuration)
		if f == nil && c.isIdleTimeout(res.Status, c.socket.sent-sentBefore) {
			res.forgetResponse()
			return false, faultUnsolicited
		}
		return false, f
	}
	written := began // one write of a few KiB goes into the socket's buffer
	if !joined {
		written = time.Now()
		if req.Written != nil {
			req.Written()
		}
	}
	if f := x.readFirst(c); f != nil {
		return false, f
	}
	first := time.Now()
	res.Timing.FirstByte = first.Sub(written)
	if c.reused && c.unsolicited(first.Sub(began), c.socket.sent-sentBefore) {
		return false, faultUnsolicited
	}
	if f := x.readHead(req); f != nil {
		return false, f
	}
	if c.isIdleTimeout(x.head.status, c.socket.sent-sentBefore) {
		return false, faultUnsolicited
	}
	if x.head.announces {
		c.announced = announcedIdle(x.head.idleSeconds)
	}
	now := first
	if x.src.left < headLeft { // the head came in more than one piece
		now = time.Now()
	}
	res.Latency = now.Sub(res.Started)
	if f := classify(&x.head, req, res, now); f != nil {
		return false, f
	}
	whole := x.readBody(c, req, res, now, deadline, t.options.BodyDuration)
	return whole && x.reusable(), nil
}

// write sends the head in x.buf and the body. joined reports that they were small
// enough for one write. The body is not changed.
func (x *exchange) write(c *conn, body []byte) (joined bool, err error) {
	if len(x.buf)+len(body) <= joinedBytes {
		x.buf = append(x.buf, body...)
		_, err := c.Write(x.buf)
		return true, err
	}
	if c.tls != nil {
		if _, err := c.tls.Write(x.buf); err != nil {
			return false, err
		}
		_, err := c.tls.Write(body)
		return false, err
	}
	x.vec = [2][]byte{x.buf, body}
	x.bufs = x.vec[:]
	err = c.socket.writeBoth(&x.bufs)
	x.vec, x.bufs = [2][]byte{}, nil
	return false, err
}

// readFirst waits for the response and reads its first bytes.
func (x *exchange) readFirst(c *conn) *fault {
	n, err := c.Read(x.buf[:min(cap(x.buf), firstRead)])
	if n == 0 {
		return readFault(err, faultReset)
	}
	x.responded = true
	x.src = source{conn: c.Conn, first: x.buf[:n], left: headLeft}
	if err != nil {
		x.src.err = err
	}
	return nil
}

// readHead reads the final response head, skipping interim responses.
func (x *exchange) readHead(req *Request) *fault {
	x.br = readers.Get().(*bufio.Reader)
	x.br.Reset(&x.src)
	if first, _ := x.br.Peek(1); len(first) > 0 { // other protocols may never send a line ending
		if first, _ = x.br.Peek(x.br.Buffered()); !beginsLikeHTTP(first) {
			if looksLikeHTTP2(first) {
				return faultHTTP2
			}
			return faultGarbage
		}
	}
	err := x.head.read(x.br, req.Method)
	switch {
	case err == nil:
		return nil
	case err == errHeadTooLarge:
		return faultHeadTooLarge
	case err == errStatusLine:
		return faultStatusLine
	case x.src.err != nil:
		return readFault(x.src.err, faultResetInHead)
	}
	return faultHead
}

// readEarlyResponse looks for a response after the request could not be written to its
// end: a target that responds 413 and closes has rejected it, and the connection is not
// just lost. A 2xx does not count, because the target has not received the whole request.
func (x *exchange) readEarlyResponse(c *conn, req *Request, res *Result, writeErr error, deadline time.Time, bodyTime time.Duration) *fault {
	if timedOut(writeErr) {
		return faultTimeoutWrite
	}
	now := time.Now()
	if window := now.Add(earlyResponseWait); window.Before(deadline) {
		c.readBy(window)
	}
	if x.readFirst(c) != nil || x.readHead(req) != nil {
		return faultResetInRequest
	}
	now = time.Now()
	res.Latency = now.Sub(res.Started)
	if f := classify(&x.head, req, res, now); f != nil {
		return f
	}
	if res.Outcome == Delivered {
		res.forgetResponse()
		return faultResetInRequest
	}
	x.readBody(c, req, res, now, deadline, bodyTime)
	return nil
}

// readBody reads the response body up to maxBodyBytes, the deadline and bodyTime, and
// reports whether it reached the end, so that the connection can be used again. It
// keeps the beginning as keptBytes decides. The outcome does not depend on it.
func (x *exchange) readBody(c *conn, req *Request, res *Result, now, deadline time.Time, bodyTime time.Duration) (whole bool) {
	x.body = x.head.body(x.br)
	kept := keptBytes(req, res)
	limit, length := maxBodyBytes, x.head.length
	if length > maxBodyBytes { // the connection cannot be used again
		if kept == 0 {
			return false
		}
		limit = kept
	}
	if length < 0 || int64(x.br.Buffered()) < min(length, int64(limit)) {
		if end := now.Add(bodyTime); end.Before(deadline) {
			c.readBy(end)
		}
	}
	x.src.left = maxBodyBytes + framingBytes
	whole, total := x.drain(res, kept, limit)
	if kept > 0 {
		res.BodyTruncated = !whole || total > len(res.Body)
		x.finishBody(res, kept)
	}
	return whole
}

// keptBytes returns how much of the response body the result keeps.
func keptBytes(req *Request, res *Result) int {
	switch {
	case req.MessageID != "":
		return maxMessageKeptBytes
	case res.Outcome != Delivered:
		return maxKeptBytes
	}
	return 0
}

// drain reads at most limit bytes of the body and keeps the first kept of them.
func (x *exchange) drain(res *Result, kept, limit int) (whole bool, total int) {
	// The reader has taken everything out of buf, so buf is free.
	buf := x.buf[:cap(x.buf)]
	for {
		n, err := x.body.Read(buf[:min(len(buf), limit-total+1)])
		total += n
		if space := kept - len(res.Body); n > 0 && space > 0 {
			res.Body = append(res.Body, buf[:min(n, space)]...)
		}
		if err != nil {
			return err == io.EOF, total
		}
		if total > limit {
			return false, total
		}
	}
}

// finishBody decompresses the kept part of the body, converts it to UTF-8 and truncates it at a
// character boundary.
func (x *exchange) finishBody(res *Result, limit int) {
	if x.head.encoding != notEncoded && len(res.Body) > 0 {
		text, more := decompress(res.Body, x.head.encoding, limit)
		res.Body, res.BodyTruncated = text, res.BodyTruncated || more
	}
	if res.BodyTruncated {
		res.Body = trimPartialRune(res.Body)
	}
	if !utf8.Valid(res.Body) {
		text, more := toUTF8(res.Body, headerValue(res.Headers, "Content-Type"), limit, !res.BodyTruncated)
		res.Body, res.BodyTruncated = text, res.BodyTruncated || more
	}
}

// reusable reports whether the target allows keep-alive and sent nothing after the response. Extra
// bytes would be mistaken for the next response.
func (x *exchange) reusable() bool {
	return !x.head.close && !x.body.ambiguous && x.br.Buffered() == 0 && len(x.src.first) == 0 && x.src.err == nil
}

// readFault maps an error from reading the response to a fault. It returns closed if the target
// closed the connection.
func readFault(err error, closed *fault) *fault {
	var alert tls.AlertError
	var op *net.OpError
	switch {
	case timedOut(err):
		return faultTimeoutRead
	case err == nil, errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), reset(err):
		return closed
	case errors.As(err, &alert), errors.As(err, &op) && op.Op == "remote error":
		return faultTLSAlert
	case errors.As(err, &op) && op.Op == "local error":
		return faultTLS
	}
	return closed
}

package api

import (
	"bytes"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
)

// Single sign-on gives a request tens of KiB of cookies and tokens, but fasthttp needs a whole head
// in its read buffer, and most connections never need such a buffer. So a head that overflows it is
// read to its end, and the connection moves to a second fasthttp.Server with a larger one. That
// server responds to this request and closes the connection. Its memory counts as a large body of
// an anonymous client.

const (
	// defaultHeadBytes leaves space for a follower's headers in the 64 KiB that a cluster port reads.
	defaultHeadBytes = 60 << 10

	// maxLongHeadLines bounds fasthttp's memory for each header, which far exceeds a short line.
	maxLongHeadLines = 128

	// longHeadCopies counts connServer.longHead, the read buffer, and fasthttp's raw and parsed headers.
	longHeadCopies = 4
)

var (
	errLongHead = errors.New("the request line and headers exceed a limit")

	errLongHeadsFull = &problem.Problem{
		Status:     fasthttp.StatusServiceUnavailable,
		Message:    "overloaded",
		Detail:     "too many requests with large headers are in progress; this request was not read, so retry it later",
		RetryAfter: time.Second,
	}
)

// headTooLarge returns the error for a head beyond the limits.
func (s *Server) headTooLarge() *problem.Problem {
	detail := "the request line and headers together must not exceed " + strconv.Itoa(s.o.headBytes) + " bytes"
	if s.o.headBytes > s.o.ReadBufferBytes {
		detail += " and " + strconv.Itoa(maxLongHeadLines) + " lines, nor the URL " + strconv.Itoa(s.o.ReadBufferBytes) + " bytes"
	}
	return &problem.Problem{
		Status:  fasthttp.StatusRequestHeaderFieldsTooLarge,
		Message: "request head is too large",
		Detail:  detail + "; in a browser, delete this site's cookies",
	}
}

// serveLongHead serves a request whose head has filled the read buffer, and closes the connection.
// If it cannot, it returns the error to respond with.
func (cs *connServer) serveLongHead() *problem.Problem {
	start := bytes.TrimLeft(cs.conn.ReadBuffer(), "\r\n") // empty lines may precede a request
	line, _, wholeLine := bytes.Cut(start, []byte("\n"))
	_, target, _ := bytes.Cut(line, []byte(" "))
	target, _, _ = bytes.Cut(target, []byte(" "))
	target, _ = cs.withoutSubPath(target)
	cs.head.dialect = cs.router.DialectOf(target)
	if !wholeLine || cs.http.ReadBufferSize >= cs.o.headBytes {
		return cs.headTooLarge()
	}
	release, ok := cs.conn.ReserveHead(longHeadCopies * int64(cs.o.headBytes))
	if !ok {
		return errLongHeadsFull
	}
	defer release()
	long, ok := cs.longServers.Get().(*connServer)
	if !ok {
		long = cs.newLongServer()
	}
	defer cs.longServers.Put(long)
	n, err := cs.readLongHead(long.longHead, start)
	if err != nil {
		return cs.readProblem(err)
	}
	cs.conn.Unread(long.longHead[:n])
	long.run(cs.conn)
	return nil
}

// readLongHead copies the start of a head to buf and reads the rest. It returns the number of bytes
// in buf, which may go beyond the head.
func (cs *connServer) readLongHead(buf, start []byte) (int, error) {
	const blankLine = "\r\n\r\n"
	cs.head.timeout = min(cs.o.ReadTimeout, bodyGrace) // a slow client must not hold its reservation for long
	if err := cs.conn.SetReadDeadline(time.Now().Add(cs.head.timeout)); err != nil {
		return 0, err
	}
	n := copy(buf, start)
	for searched := 0; ; {
		if i := bytes.Index(buf[searched:n], []byte(blankLine)); i >= 0 {
			if bytes.Count(buf[:searched+i], []byte("\n")) >= maxLongHeadLines {
				return 0, errLongHead
			}
			return n, nil
		}
		if n == len(buf) {
			return 0, errLongHead
		}
		searched = max(0, n-len(blankLine))
		more, err := cs.conn.Read(buf[n:])
		n += more
		if more == 0 && err != nil {
			return 0, err
		}
	}
}

// newLongServer returns a server for one request with a long head on each connection.
func (s *Server) newLongServer() *connServer {
	long := s.newConnServer()
	long.longHead = make([]byte, s.o.headBytes)
	long.http.ReadBufferSize = s.o.headBytes
	long.http.HeaderReceived = func(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
		h.SetConnectionClose()
		long.longHeader = h
		return long.limitBody(h)
	}
	long.http.ErrorHandler = func(ctx *fasthttp.RequestCtx, err error) {
		long.longHeader = &ctx.Request.Header
		long.serveError(ctx, err)
	}
	long.http.ConnState = func(c net.Conn, state fasthttp.ConnState) {
		conns.TrackState(c, state)
		// fasthttp would keep the largest value that each position of a head has ever had.
		if state == fasthttp.StateClosed && long.longHeader != nil {
			*long.longHeader = fasthttp.RequestHeader{}
		}
	}
	return long
}

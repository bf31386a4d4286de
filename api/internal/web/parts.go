package web

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"time"

	"github.com/valyala/fasthttp"
)

// A long response of lines is made of parts, and each part is a request of its own. The node that has the client's
// connection makes those requests, and streams their bodies. So a stream passes a follower and outlasts a
// failover, ends when its key is revoked, and holds nothing of the store while its reader is slow.
const (
	headerNextPart  = "X-Harepost-Next-Part"  // of a part's response: the parameters that change for the next
	headerLaterPart = "X-Harepost-Later-Part" // of the request of each part but the first
)

// laterPart is the key of a user value, which marks a request that this node has made. The value is the last part.
type laterPart struct{}

// ContinueWith makes the response a part, after which the request is repeated with these parameters.
func (c *Call) ContinueWith(parameters url.Values) {
	c.HTTP.Response.Header.Set(headerNextPart, parameters.Encode())
}

// IsLaterPart reports whether the call continues a response.
func (c *Call) IsLaterPart() bool { return len(c.HTTP.Request.Header.Peek(headerLaterPart)) > 0 }

// PartBuffer returns an empty slice for the response's body, which may reuse the memory of the last part.
func (c *Call) PartBuffer() []byte {
	last, _ := c.HTTP.UserValue(laterPart{}).([]byte)
	return last[:0]
}

// InParts is the Route.Outer of a handler that may call ContinueWith. If a later part fails, its error is the
// stream's last line, with its status, and the connection is closed before the last chunk.
func InParts(c *Call, handle Handler) error {
	if c.Forwarded || c.HTTP.UserValue(laterPart{}) != nil {
		return handle(c)
	}
	c.HTTP.Request.Header.Del(headerLaterPart)
	if err := handle(c); err != nil {
		return err
	}
	s := &partStream{env: c.Env, conn: c.HTTP.Conn()}
	s.part.Init(&c.HTTP.Request, c.HTTP.RemoteAddr(), nil)
	s.take(&c.HTTP.Response)
	if s.end == nil && !c.HTTP.IsHead() {
		s.unread = bytes.Clone(s.unread) // the response releases its body
		c.HTTP.Response.Header.Del(headerNextPart)
		c.Stream(io.NopCloser(s))
	}
	return nil
}

var errPartFailed = errors.New("a part of the response has failed")

// A partStream reads the parts of a response.
type partStream struct {
	env    *Env
	conn   net.Conn
	part   fasthttp.RequestCtx // has the next request
	last   []byte              // the stream's own memory, with the last part
	unread []byte
	end    error // what follows unread; nil for another part
}

// take reads the response of a part, and prepares the next request.
func (s *partStream) take(resp *fasthttp.Response) {
	s.unread = resp.Body()
	next, _ := url.ParseQuery(string(resp.Header.Peek(headerNextPart))) // ContinueWith has encoded it
	switch {
	case resp.StatusCode() != fasthttp.StatusOK:
		s.unread, s.end = fmt.Appendf(nil, `{"status":%d,%s`, resp.StatusCode(), bytes.TrimPrefix(s.unread, []byte("{"))), errPartFailed
	case len(next) == 0:
		s.end = io.EOF
	}
	uri := s.part.URI()
	for name := range next {
		uri.QueryArgs().Set(name, next.Get(name))
	}
	s.part.Request.SetRequestURI(string(uri.PathOriginal()) + "?" + uri.QueryArgs().String())
}

// Read extends the write deadline, which thus applies to a client that stops reading.
func (s *partStream) Read(p []byte) (int, error) {
	for len(s.unread) == 0 {
		if s.end != nil {
			return 0, s.end
		}
		s.part.Response.Reset()
		s.part.SetUserValue(laterPart{}, s.last)
		s.part.Request.Header.Set(headerLaterPart, "true")
		s.env.Serve(&s.part)
		s.take(&s.part.Response)
		s.last = append(s.last[:0], s.unread...)
		s.unread = s.last
	}
	n := copy(p, s.unread)
	s.unread = s.unread[n:]
	return n, s.conn.SetWriteDeadline(time.Now().Add(s.env.WriteTimeout))
}

package api

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
)

// A connServer serves one connection at a time. Its fields belong to that connection's goroutine.
//
// fasthttp's HeaderReceived, the only hook that runs before a body is allocated, is not given the
// connection. So each connection has a fasthttp.Server of its own, whose hooks are these methods.
type connServer struct {
	*Server
	http fasthttp.Server
	conn *conns.Conn
	head requestHead
	last *fasthttp.Request // the request that was served last; see limitBody

	readsAtTrailer int // the connection's reads when a doubtful chunked body had ended, or 0; see checkTrailer

	// These are set on a server for long heads.
	longHead   []byte                  // space for the head
	longHeader *fasthttp.RequestHeader // the head that was parsed last
}

// A requestHead is what is known of a request before its body is read. fasthttp forgets the
// headers if that fails.
type requestHead struct {
	dialect  *web.Dialect            // nil until the headers have been read, or have filled the buffer
	limit    web.BodyLimit           // the limit of the body
	declared int                     // the body's size for the error, or chunked
	refusal  *problem.Problem        // the error for exceeding the limit, if its size is not the reason
	kept     *fasthttp.RequestHeader // a copy, for web.BodyLimit.KeepsHead
	timeout  time.Duration           // for reading the body, or a long head; 0 means Options.ReadTimeout

	isChunked, mayBeHidden bool // see checkTrailer

	sendRoute *web.Route // the route of a large body, if it accepts sends or messages
}

// newConnServer configures fasthttp, which has no timeouts by default.
func (s *Server) newConnServer() *connServer {
	cs := &connServer{Server: s}
	cs.http = fasthttp.Server{
		Handler:                      cs.serveRequest,
		ErrorHandler:                 cs.serveError,
		HeaderReceived:               cs.limitBody,
		ExpectHandler:                cs.expect,
		ConnState:                    conns.TrackState,
		Logger:                       printfLogger{s.env.Log},
		MaxRequestsPerConn:           s.o.RequestsPerConn,
		ReadBufferSize:               s.o.ReadBufferBytes,
		WriteBufferSize:              4 << 10,
		ReadTimeout:                  s.o.ReadTimeout,
		WriteTimeout:                 s.o.WriteTimeout,
		IdleTimeout:                  s.o.IdleTimeout,
		MaxRequestBodySize:           s.o.RequestBytes,
		NoDefaultServerHeader:        true,
		NoDefaultContentType:         true, // every response with a body sets its own
		SecureErrorLogMessage:        true,
		DisablePreParseMultipartForm: true,
		LazyRequestTime:              true, // the handler reads the clock itself
	}
	return cs
}

// serveConn serves a connection until it is closed. The servers are pooled with their buffers.
func (s *Server) serveConn(c *conns.Conn) {
	cs, ok := s.connServers.Get().(*connServer)
	if !ok {
		cs = s.newConnServer()
	}
	cs.run(c)
	s.connServers.Put(cs)
}

func (cs *connServer) run(c *conns.Conn) {
	cs.conn = c
	if err := cs.http.ServeConn(c); err != nil && err != net.ErrClosed {
		cs.http.Logger.Printf("connection from %s: %v", c.RemoteAddr(), err)
	}
	cs.conn, cs.head, cs.readsAtTrailer = nil, requestHead{}, 0
}

func (cs *connServer) serveRequest(ctx *fasthttp.RequestCtx) {
	if p := cs.checkTrailer(&ctx.Request.Header); p != nil {
		ctx.SetConnectionClose()
		cs.refuseUnread(ctx, nil, p)
		return
	}
	cs.head, cs.last = requestHead{}, &ctx.Request
	cs.serve(ctx)
}

// renewWriteDeadline is for a response that does not come from the handler: 100 Continue, or an error.
// fasthttp writes those under the previous response's deadline, which an idle connection has outlived.
func (cs *connServer) renewWriteDeadline() {
	cs.conn.SetWriteDeadline(time.Now().Add(cs.o.WriteTimeout)) // fails only if the socket is closed
}

// printfLogger adapts slog to fasthttp. The messages concern single connections.
type printfLogger struct{ log *slog.Logger }

// Printf logs a message up to its first quotation. Despite SecureErrorLogMessage, fasthttp quotes
// the malformed part of a request, which can have a key.
func (l printfLogger) Printf(format string, args ...any) {
	message, _, _ := strings.Cut(fmt.Sprintf(format, args...), ` "`)
	l.log.Debug("http: " + message)
}

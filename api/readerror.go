package api

import (
	"bytes"
	"cmp"
	"errors"
	"net"
	"regexp"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/conns"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
)

// serveError responds to a request that could not be read. fasthttp then closes the connection,
// which lingers so that a reset cannot overtake the response.
func (cs *connServer) serveError(ctx *fasthttp.RequestCtx, err error) {
	// The trailer of a chunked body can fill the buffer too.
	if _, full := errors.AsType[*fasthttp.ErrSmallBuffer](err); !full || cs.head.dialect != nil {
		cs.refuseUnread(ctx, nil, cs.readProblem(err))
	} else if p := cs.serveLongHead(); p != nil {
		cs.refuseUnread(ctx, nil, p)
	}
}

// refuseUnread responds to a request whose body has not been read. r may be nil.
func (cs *connServer) refuseUnread(ctx *fasthttp.RequestCtx, r *web.Resource, p *problem.Problem) {
	cs.renewWriteDeadline()
	if cs.head.kept != nil {
		cs.head.kept.CopyTo(&ctx.Request.Header)
	}
	setRequestID(ctx)
	ctx.Request.ReleaseBody(conns.KeptBytes) // fasthttp would keep it with the context
	cs.conn.ReleaseBody()
	if p.Status != fasthttp.StatusRequestTimeout {
		cs.conn.Linger()
	}
	if h := &cs.head; h.sendRoute != nil && h.limit.Payer.Account != 0 {
		cs.env.NoteUnread(ctx, h.limit.Payer.Account, h.sendRoute, p)
	}
	p.SetHeaders(ctx)
	cmp.Or(cs.head.dialect, cs.router.DialectOf(nil)).WriteError(ctx, p, p)
	cs.metrics.observe(r, p.Status, 0)
}

// readProblem returns the error for a request that could not be read.
func (cs *connServer) readProblem(err error) *problem.Problem {
	var small *fasthttp.ErrSmallBuffer
	var netErr net.Error
	switch {
	case errors.Is(err, fasthttp.ErrBodyTooLarge):
		return cmp.Or(cs.head.refusal, cs.head.limit.TooLarge(cs.head.declared))
	case errors.As(err, &small), errors.Is(err, errLongHead):
		return cs.headTooLarge()
	case errors.As(err, &netErr) && netErr.Timeout():
		if cs.conn.Refusal() != nil {
			return cs.conn.Refusal()
		}
		return &problem.Problem{
			Status:  fasthttp.StatusRequestTimeout,
			Message: "request took too long to arrive",
			Detail:  "the whole request must arrive within " + cmp.Or(cs.head.timeout, cs.o.ReadTimeout).String(),
		}
	}
	// Hide err, whose text would echo the client's bytes.
	if cs.head.dialect != nil {
		return malformedHTTP("its URL is invalid, its body ends too early, or its chunks are not framed correctly")
	}
	return malformedHTTP(explainHead(cs.conn.RequestStart()))
}

func malformedHTTP(detail string) *problem.Problem {
	return &problem.Problem{Status: fasthttp.StatusBadRequest, Message: "malformed HTTP request", Detail: detail}
}

// strayLineEnd matches a carriage return or a line feed without the other.
var strayLineEnd = regexp.MustCompile(`\r[^\n]|[^\r]\n`)

// explainHead names the likely cause of a head that cannot be parsed, without quoting it.
func explainHead(start []byte) string {
	has := func(prefix string) bool { return bytes.HasPrefix(start, []byte(prefix)) }
	head := bytes.SplitAfterN(start, []byte("\r\n\r\n"), 2)[0]
	switch {
	case has("PROXY "), has("\r\n\r\n\x00\r\nQUIT\n"):
		return "it begins with the PROXY protocol, which this server does not read: turn that off at the load balancer, as by removing HAProxy's send-proxy"
	case has("\x16\x03"):
		return "it is a TLS handshake, but this port serves plain HTTP: use http://"
	case has("PRI * HTTP/2"):
		return "it is HTTP/2, but this server speaks HTTP/1.1"
	case strayLineEnd.Match(head):
		return "its URL or a header contains a carriage return or a line feed: remove it from the end of the key or the URL, where a file with Windows line ends leaves one"
	}
	return "its first line or a header is not valid HTTP/1.1: check for spaces or control characters in the URL, and for one Host and a valid Content-Length"
}

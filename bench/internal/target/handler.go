package target

import (
	"context"
	"crypto/tls"
	"io"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/mark"
	"github.com/harepost/harepost/internal/wake"
)

// handle serves one request. It shares CPUs with the measured system, so the common case only reads
// the mark, sets a bit and takes one lock.
func (r *Receiver) handle(ctx *fasthttp.RequestCtx) {
	m, ok := mark.Read(ctx.PostBody())
	if ok && m.Run != r.options.Run {
		m, ok = mark.Parse(ctx.Request.Header.Peek(mark.Header))
	}
	conn := endpointConnOf(ctx.Conn())
	if r.options.FanOut {
		m.Sequence += uint32(conn.lane)
	}
	b, err := r.behaviours.of(ctx.RequestURI())
	if err != nil {
		r.strangers.Add(1)
		ctx.Error(err.Error(), fasthttp.StatusBadRequest)
		return
	}
	m.Sequence += uint32(b.offset)
	if !ok || m.Run != r.options.Run || m.Sequence >= mark.MaxSends {
		r.strangers.Add(1)
		return
	}
	if r.reach != nil {
		r.reach.begin(m, conn.lane, clock.Now())
		defer r.reach.end(conn.lane)
	}
	if ctx.ConnRequestNum() == 1 {
		r.countConnection(ctx.TLSConnectionState())
	}
	if conn.keepAlive != "" {
		ctx.Response.Header.Set(fasthttp.HeaderKeepAlive, conn.keepAlive)
	}
	if override := conn.endpoint.override.Load(); override != nil {
		b = override
	}
	if b.isPlain() {
		r.accept(m, conn)
		return
	}
	r.behave(ctx, b, m, conn)
}

// countConnection counts the first request on a connection. state is nil without TLS.
func (r *Receiver) countConnection(state *tls.ConnectionState) {
	if state != nil && state.DidResume {
		r.resumed.Add(1)
	} else {
		r.fresh.Add(1)
	}
}

// accept records a request that gets a 200.
func (r *Receiver) accept(m mark.Mark, conn *endpointConn) {
	at := clock.Now()
	if !r.seen.Add(m.Sequence) {
		r.stats.duplicate(m, at)
		return
	}
	r.stats.arrived(m, at, r.overtaken(conn.lane, m.Sequence))
}

// overtaken reports whether the destination has seen a later send before.
func (r *Receiver) overtaken(lane int, sequence uint32) bool {
	newest := &r.newest[lane]
	for {
		old := newest.Load()
		if sequence < old {
			return true
		}
		if newest.CompareAndSwap(old, sequence+1) {
			return false
		}
	}
}

// behave serves a request that may fail or be delayed.
func (r *Receiver) behave(ctx *fasthttp.RequestCtx, b *behaviour, m mark.Mark, conn *endpointConn) {
	d := dice{seed: r.options.Seed, sequence: m.Sequence}
	if b.fails() {
		d.arrival = r.numbers.next(m.Sequence)
	}
	how, turn := b.outcome(d), time.Duration(0)
	if how == outcomeOK && b.capacity != nil {
		how, turn = b.capacity.take(clock.Now())
	}
	if how == outcomeOK {
		r.accept(m, conn)
	} else {
		r.stats.failed(m, clock.Now(), how)
	}
	if turn > 0 {
		r.wait(turn)
	}
	if how != outcomeHole && b.delay.middle > 0 {
		r.wait(b.delay.draw(d))
	}
	r.respond(ctx, b, how, conn)
}

// wait returns after d, or when the receiver closes.
func (r *Receiver) wait(d time.Duration) { _ = wake.After(r.closing, d) }

// park discards a connection's input until the peer, the endpoint or the receiver closes it.
func (r *Receiver) park(conn *endpointConn) {
	defer conn.Close()
	defer r.parked.Add(-1)
	if r.parked.Add(1) > int64(r.options.ParkedConns) {
		return
	}
	defer context.AfterFunc(r.closing, func() { _ = conn.Close() })()
	var discard [64]byte
	for err := error(nil); err == nil; {
		_, err = conn.Read(discard[:])
	}
}

// halfResponse is a response that is cut off in its header.
const halfResponse = "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Le"

// respond carries out an outcome. fasthttp sees a parked or reset connection as closed, and ignores
// the failure to write its response.
func (r *Receiver) respond(ctx *fasthttp.RequestCtx, b *behaviour, how outcome, conn *endpointConn) {
	switch {
	case how == outcomeOK:
		if b.drip.bytes > 0 {
			ctx.SetBodyStream(&dripBody{receiver: r, drip: b.drip}, -1)
		}
	case how == outcomeHole:
		r.park(conn)
	case how == outcomeReset:
		conn.reset()
	case how == outcomeHalf:
		_, _ = ctx.Conn().Write([]byte(halfResponse)) // the client may have disconnected
		conn.reset()
	default:
		ctx.SetStatusCode(int(how))
		if b.retryAfter > 0 {
			ctx.Response.Header.Set(fasthttp.HeaderRetryAfter, strconv.Itoa(b.retryAfter))
		}
	}
}

// dripBody is a response body that yields one byte per Read. fasthttp sends each as a chunk.
type dripBody struct {
	receiver *Receiver
	drip     drip
	sent     int
}

func (d *dripBody) Read(p []byte) (int, error) {
	if d.sent == d.drip.bytes {
		return 0, io.EOF
	}
	d.receiver.wait(d.drip.pause)
	d.sent++
	p[0] = '.'
	return 1, nil
}

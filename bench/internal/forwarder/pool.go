package forwarder

import (
	"bufio"
	"bytes"
	"container/list"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/internal/descriptors"
	"github.com/harepost/harepost/internal/memory"
	"github.com/harepost/harepost/internal/tcp"
)

// These follow the server's transport.
const (
	maxIdle       = 5 * time.Minute
	sweepInterval = 5 * time.Second
	attemptWait   = 15 * time.Second
	maxAttempts   = 8
)

// dialsPerCPU bounds the connections being opened. Without a bound, handshakes delay the requests in
// flight, so that later ones find no idle connection and start more handshakes.
const dialsPerCPU = 16

// ServerLimits returns how many attempts a server with default flags makes concurrently, and how
// many idle connections it keeps, under this process's limit of open files.
func ServerLimits() (attempts, idleConns int) {
	files, _ := descriptors.Limit()
	wanted := descriptors.AttemptsFor(runtime.GOMAXPROCS(0), memory.MachineBytes())
	plan := descriptors.Default.RaisedTo(wanted, files).Plan(files)
	return plan.Attempts, plan.IdleTargetConns
}

// A connPool delivers to endpoints over kept TLS connections. fasthttp's client cannot do that as the
// server does: it has no bound across hosts, ignores Keep-Alive, and keeps closed sockets.
type connPool struct {
	resolver string         // HOST:PORT
	roots    *x509.CertPool // nil: the system's
	maxConns int            // idle ones
	now      func() time.Time
	dialing  chan struct{} // a semaphore; see dialsPerCPU

	mu   sync.Mutex // guards idle, also of each host
	idle list.List  // of *conn; the newest is last
}

// A conn is a connection to a host.
type conn struct {
	host   *host
	socket *tcp.Conn
	tls    *tls.Conn

	// Set while it is idle.
	place   *list.Element
	expires time.Time
}

// readers lends a buffer to each request, so that an idle connection holds none.
var readers = sync.Pool{New: func() any { return bufio.NewReader(nil) }}

// deliver writes request until it gets a 2xx. It repeats it immediately, and on a new connection if
// there was no response. response is scratch space.
func (p *connPool) deliver(h *host, request []byte, response *fasthttp.Response) (err error) {
	reuse := true
	for range maxAttempts {
		err = p.post(h, reuse, request, response)
		if reuse = err == nil; reuse {
			if response.StatusCode()/100 == 2 {
				return nil
			}
			err = fmt.Errorf("status %d", response.StatusCode())
		}
	}
	return err
}

// post makes one request, with reuse on an idle connection if there is one.
func (p *connPool) post(h *host, reuse bool, request []byte, response *fasthttp.Response) error {
	c, err := p.connect(h, reuse)
	if err != nil {
		return err
	}
	if err = c.exchange(request, response); err != nil || response.ConnectionClose() {
		c.close()
		return err
	}
	p.put(c, idleTime(response.Header.Peek(fasthttp.HeaderKeepAlive)))
	return nil
}

// connect returns a new connection to h, or with reuse an idle one if there is one.
func (p *connPool) connect(h *host, reuse bool) (*conn, error) {
	if reuse {
		if c := p.get(h); c != nil {
			return c, nil
		}
	}
	p.dialing <- struct{}{}
	defer func() { <-p.dialing }()
	if reuse { // a connection may have become idle during the wait
		if c := p.get(h); c != nil {
			return c, nil
		}
	}
	return h.dial(p.resolver, p.roots, p.now())
}

func (c *conn) exchange(request []byte, response *fasthttp.Response) error {
	if err := c.socket.SetDeadline(time.Now().Add(attemptWait)); err != nil {
		return err
	}
	if _, err := c.tls.Write(request); err != nil {
		return err
	}
	r := readers.Get().(*bufio.Reader)
	defer readers.Put(r)
	r.Reset(c.tls)
	if err := response.Read(r); err != nil {
		return err
	}
	return c.socket.SetDeadline(time.Time{}) // or its timer would fire while c is idle
}

// idleTime returns how long to keep a connection after a response with that Keep-Alive header.
func idleTime(keepAlive []byte) time.Duration {
	_, value, ok := bytes.Cut(keepAlive, []byte("timeout="))
	if !ok {
		return maxIdle
	}
	value, _, _ = bytes.Cut(value, []byte(","))
	seconds, _ := strconv.ParseUint(string(value), 10, 16) // 0 if malformed, the maximum if too large
	timeout := time.Duration(seconds) * time.Second
	return min(timeout-min(timeout/4, time.Second), maxIdle)
}

// isUsable reports whether the idle connection c has neither expired nor been closed by its receiver.
func (c *conn) isUsable(now time.Time) bool {
	if !now.Before(c.expires) {
		return false
	}
	var peeked error
	err := c.socket.Control(func(fd uintptr) { _, peeked = tcp.ReceiveNow(fd, make([]byte, 1), true) })
	return err == nil && peeked == tcp.ErrWouldBlock
}

// close closes the socket, without the cost of a TLS alert.
func (c *conn) close() { _ = c.socket.Close() }

// get returns the newest usable connection to h, or nil.
func (p *connPool) get(h *host) *conn {
	for {
		p.mu.Lock()
		if len(h.idle) == 0 {
			p.mu.Unlock()
			return nil
		}
		c := h.idle[len(h.idle)-1]
		p.removeLocked(c)
		p.mu.Unlock()
		if c.isUsable(p.now()) {
			return c
		}
		c.close()
	}
}

// put keeps c for the idle time. A full pool closes its least recently used connection.
func (p *connPool) put(c *conn, idle time.Duration) {
	c.expires = p.now().Add(idle)
	p.mu.Lock()
	c.place, c.host.idle = p.idle.PushBack(c), append(c.host.idle, c)
	if p.idle.Len() > p.maxConns {
		oldest := p.idle.Front().Value.(*conn)
		p.removeLocked(oldest)
		defer oldest.close()
	}
	p.mu.Unlock()
}

func (p *connPool) removeLocked(c *conn) {
	p.idle.Remove(c.place)
	at := slices.Index(c.host.idle, c)
	c.host.idle = slices.Delete(c.host.idle, at, at+1)
}

// sweep closes the idle connections that are of no use at now, so that they displace no others.
func (p *connPool) sweep(now time.Time) {
	var unusable []*conn
	p.mu.Lock()
	for place := p.idle.Front(); place != nil; {
		c := place.Value.(*conn)
		place = place.Next()
		if !c.isUsable(now) {
			p.removeLocked(c)
			unusable = append(unusable, c)
		}
	}
	p.mu.Unlock()
	for _, c := range unusable {
		c.close()
	}
}

// runSweeps sweeps until stop is closed, and then closes all idle connections.
func (p *connPool) runSweeps(stop <-chan struct{}) {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			p.sweep(p.now())
		case <-stop:
			p.sweep(p.now().Add(maxIdle))
			return
		}
	}
}

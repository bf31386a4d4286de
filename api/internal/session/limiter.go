package session

import (
	"bytes"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

// Limits on failed sign-ins. The users behind a proxy share a peer address, and one user's mistakes
// should not lock out the others. X-Forwarded-For tells them apart, but any peer can make that
// header up, so the peer has a limit too.
const (
	limitPeriod    = time.Minute
	clientFailures = 10
	peerFailures   = 100
	maxCounters    = 4096 // of each kind; the least recently used is dropped
)

// A Client is the source of a sign-in.
type Client struct {
	peer      netip.Prefix // the other end of the connection
	forwarded netip.Prefix // the last address in X-Forwarded-For, if any
}

// ClientOf returns the source of a request.
func ClientOf(ctx *fasthttp.RequestCtx) Client {
	peer, _ := netip.AddrFromSlice(ctx.RemoteIP())
	list := bytes.Join(ctx.Request.Header.PeekAll(fasthttp.HeaderXForwardedFor), []byte(","))
	forwarded, _ := netip.ParseAddr(string(bytes.TrimSpace(list[bytes.LastIndexByte(list, ',')+1:])))
	return Client{network(peer), network(forwarded)}
}

// network returns an IPv4 address as it is, and the /64 of an IPv6 address.
func network(a netip.Addr) netip.Prefix {
	a = a.Unmap()
	p, _ := a.Prefix(min(a.BitLen(), 64)) // zero for the zero address
	return p
}

// A Limiter limits failed sign-ins. It is safe for concurrent use.
type Limiter struct {
	mu             sync.Mutex // also guards the counters
	clients, peers *simplelru.LRU[Client, *counter]
}

// A counter counts the failures of one period.
type counter struct {
	failures int
	end      time.Time
}

// NewLimiter returns a limiter that has seen no failure.
func NewLimiter() *Limiter {
	clients, _ := simplelru.NewLRU[Client, *counter](maxCounters, nil) // fails only for a size below 1
	peers, _ := simplelru.NewLRU[Client, *counter](maxCounters, nil)
	return &Limiter{clients: clients, peers: peers}
}

// Admit counts an attempt as failed, or refuses it. Counting in advance keeps concurrent attempts
// within the limit. The caller calls refund unless the key was wrong.
func (l *Limiter) Admit(c Client, now time.Time) (refund func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	peer := currentCounter(l.peers, Client{peer: c.peer}, now)
	if peer.failures >= peerFailures {
		return nil, tooManyFailures(peer.end.Sub(now))
	}
	client := currentCounter(l.clients, c, now)
	if client.failures >= clientFailures {
		return nil, tooManyFailures(client.end.Sub(now))
	}
	peer.failures++
	client.failures++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		peer.failures--
		client.failures--
	}, nil
}

// currentCounter returns a client's counter, and begins a period if the last one has ended.
func currentCounter(counters *simplelru.LRU[Client, *counter], c Client, now time.Time) *counter {
	n, ok := counters.Get(c)
	if !ok || !now.Before(n.end) {
		n = &counter{end: now.Add(limitPeriod)}
		counters.Add(c, n)
	}
	return n
}

func tooManyFailures(wait time.Duration) error {
	return &problem.Problem{
		Status:     fasthttp.StatusTooManyRequests,
		Message:    "too many failed sign-ins",
		Detail:     "wait a minute, then try again",
		RetryAfter: wait,
	}
}

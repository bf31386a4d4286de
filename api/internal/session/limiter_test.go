package session

import (
	"fmt"
	"net"
	"testing"

	"github.com/valyala/fasthttp"
)

func client(peer, forwardedFor string) Client {
	var ctx fasthttp.RequestCtx
	ctx.SetRemoteAddr(&net.TCPAddr{IP: net.ParseIP(peer)})
	ctx.Request.Header.Set("X-Forwarded-For", forwardedFor)
	return ClientOf(&ctx)
}

func TestLimiterAdmitsFailuresByClientAndPeer(t *testing.T) {
	const attempts = maxCounters + 1
	f := func(name string, want int, source func(i int) Client) {
		t.Helper()
		l, admitted := NewLimiter(), 0
		for i := range attempts {
			if _, err := l.Admit(source(i), start); err == nil {
				admitted++
			}
		}
		if admitted != want || max(l.clients.Len(), l.peers.Len()) > maxCounters {
			t.Errorf("%s: %d admitted, want %d; %d and %d counters", name, admitted, want, l.clients.Len(), l.peers.Len())
		}
		if _, err := l.Admit(source(0), start.Add(limitPeriod)); err != nil {
			t.Errorf("%s: in the next period: %v", name, err)
		}
	}
	subnet := func(i int) string { return fmt.Sprintf("2001:db8:%x::1", i) }
	f("one /64", clientFailures, func(i int) Client { return client(fmt.Sprintf("2001:db8::%x", i), "") })
	f("two addresses", 2*clientFailures, func(i int) Client { return client(fmt.Sprint("192.0.2.", i%2), "") })
	f("one user of a proxy", clientFailures, func(i int) Client { return client("192.0.2.1", subnet(i)+", 192.0.2.9") })
	f("many users of a proxy", peerFailures, func(i int) Client { return client("192.0.2.1", subnet(i)) })
	f("many peers", attempts, func(i int) Client { return client(subnet(i), "") })
}

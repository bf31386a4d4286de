package peernet

import (
	"context"
	"net"
	"testing"

	"github.com/miekg/dns"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

func TestPeerIsReachedAtItsLastAddressWhileDNSFails(t *testing.T) {
	names := harnesstest.NameServer(t)
	must.NoError(t, names.SetType("n2.example.net", "A", "127.0.0.1"))
	from, to := listenAs(t, "", "n1", nil), listenAs(t, "", "n2", nil)
	echo(t, to.HTTPListener())
	from.resolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, names.Addr())
	}}
	_, port, _ := net.SplitHostPort(to.Addr().String())
	for _, fault := range []func(){
		func() {},
		func() { names.Fail("n2.example.net", dns.RcodeServerFailure) },
		func() { names.Handle(func(dns.ResponseWriter, *dns.Msg) bool { return true }) }, // no answer
	} {
		fault()
		c, err := from.DialHTTP(t.Context(), "n2.example.net.:"+port)
		must.NoError(t, err)
		c.Close()
	}
}

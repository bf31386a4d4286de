package server

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/transport"
)

// An addressListener implements only Addr.
type addressListener struct {
	net.Listener
	addr net.TCPAddr
}

func (l *addressListener) Addr() net.Addr { return &l.addr }

func TestAnnounceWarnsOfPlainHTTPBeyondLoopback(t *testing.T) {
	files := cmdtest.NewMountedSecret(t)
	certPEM, keyPEM, _ := cmdtest.NewAuthority(t).Pair()
	files.Put(certPEM, keyPEM)
	cert, err := openCertificate(files.Cert, files.Key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	everywhere, loopback := &addressListener{addr: net.TCPAddr{IP: net.IPv4zero}}, &addressListener{addr: net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	for _, c := range []struct {
		name      string
		listeners listeners
		want      bool
	}{
		{"every address", listeners{tcp: everywhere}, true},
		{"every address with TLS", listeners{tcp: everywhere, cert: cert}, false},
		{"loopback", listeners{tcp: loopback}, false},
		{"a Unix socket", listeners{unix: loopback}, false},
	} {
		var logs bytes.Buffer
		srv := &Server{log: slog.New(slog.NewTextHandler(&logs, nil)), listeners: c.listeners}
		srv.announce()
		if got := strings.Contains(logs.String(), "the API uses plain HTTP on a non-loopback address"); got != c.want {
			t.Errorf("%s: warned %v, want %v:\n%s", c.name, got, c.want, logs.String())
		}
	}
}

// At startup the server logs which proxy it uses, and that it ignores proxy environment variables.
func TestAnnounceProxy(t *testing.T) {
	proxy, err := transport.ParseProxy("http://u:secret@proxy:3128")
	if err != nil {
		t.Fatal(err)
	}
	socks, err := transport.ParseProxy("socks5h://u:secret@proxy:1080")
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		proxy    *transport.Proxy
		resolves bool
		variable string
		want     []string // in the log, nothing else
	}{
		{nil, false, "", nil},
		{nil, false, "HTTPS_PROXY", []string{"set --egress-proxy", "HTTPS_PROXY"}},
		{nil, false, "http_proxy", []string{"set --egress-proxy", "http_proxy"}},
		{proxy, false, "HTTPS_PROXY", []string{"through the egress proxy", "http://proxy:3128"}},
		{proxy, true, "", []string{"through the egress proxy", "the server cannot check"}},
		{proxy, false, "no_proxy", []string{"set --egress-proxy-bypass", "variable=no_proxy"}},
		{socks, false, "", []string{"socks5h://proxy:1080", "add --egress-proxy-dns"}},
	} {
		var log strings.Builder
		srv := &Server{log: slog.New(slog.NewTextHandler(&log, nil))}
		srv.cfg.egressProxy, srv.cfg.EgressProxyDNS = tc.proxy, tc.resolves
		srv.announceProxy(func(name string) string {
			if name == tc.variable {
				return "http://u:secret@proxy:3128"
			}
			return ""
		})
		for _, want := range tc.want {
			if !strings.Contains(log.String(), want) {
				t.Errorf("%+v: logged %q, want %q", tc, log.String(), want)
			}
		}
		if tc.want == nil && log.Len() > 0 || strings.Contains(log.String(), "secret") {
			t.Errorf("%+v: logged %q", tc, log.String())
		}
	}
}

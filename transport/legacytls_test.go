package transport

import (
	"bufio"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"math/big"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func withLegacyTLS(o *Options) { o.LegacyTLS = true }

// Outdated TLS needs both the operator's flag and the receiver's refusal of anything better.
func TestOutdatedTLSIsNamedAndNeedsTheOption(t *testing.T) {
	ca := newAuthority(t)
	key, err := rsa.GenerateKey(rand.Reader, 1024) // quick to make
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(2), IPAddresses: []net.IP{{127, 0, 0, 1}}, NotAfter: time.Now().Add(time.Hour)}
	cert := tls.Certificate{Certificate: [][]byte{sign(t, template, ca.cert, &key.PublicKey, ca.key).Raw}, PrivateKey: key}
	for _, tc := range []struct {
		version, suite uint16
		want           string
	}{
		{tls.VersionTLS12, tls.TLS_RSA_WITH_AES_128_GCM_SHA256, "RSA key exchange (TLS_RSA_WITH_AES_128_GCM_SHA256)"},
		{tls.VersionTLS12, tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256, "CBC with SHA-2 (TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256)"},
		{tls.VersionTLS12, tls.TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA, "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA"},
		{tls.VersionTLS11, tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA, "TLS 1.1"},
		{tls.VersionTLS10, tls.TLS_RSA_WITH_AES_128_CBC_SHA, "TLS 1.0"},
	} {
		var conns, requests atomic.Int32
		config := &tls.Config{MinVersion: tc.version, MaxVersion: tc.version, CipherSuites: []uint16{tc.suite}, Certificates: []tls.Certificate{cert}}
		serve := ca.secure(config, func(c *tls.Conn) {
			requests.Add(1)
			responding(always(reply(200, "", "Connection: close")))(c)
		})
		req := overTLS(to(receiver(t, func(c net.Conn) { conns.Add(1); serve(c) }), "POST", "/", "{}"))
		req.Timeout = time.Minute
		want := "tls_failure: the target needs " + tc.want + ", which is outdated: have it updated, or start the server with --egress-legacy-tls"
		if res := do(open(t, trust(ca)), req); res.Error() != want || requests.Load() != 0 {
			t.Errorf("got %q, want %q", res.Error(), want)
		}
		if res := do(open(t, trust(newAuthority(t)), withLegacyTLS), req); !strings.Contains(res.Detail, "not a trusted authority") {
			t.Errorf("%s from an unknown authority: %q", tc.want, res.Error())
		}
		conns.Store(0)
		tr := open(t, trust(ca), withLegacyTLS)
		for range 2 {
			if res := do(tr, req); res.Outcome != Delivered {
				t.Errorf("%s with the option: %s", tc.want, res.Error())
			}
		}
		if conns.Load() != 3 {
			t.Errorf("%s: %d connections for two requests, want one that is refused and two more", tc.want, conns.Load())
		}
	}
}

func TestGoodReceiverIsOfferedNoOutdatedTLS(t *testing.T) {
	ca := newAuthority(t)
	config := &tls.Config{Certificates: []tls.Certificate{ca.issue(nil, "127.0.0.1")}}
	config.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		for _, suite := range h.CipherSuites {
			if what := outdated(slices.Min(h.SupportedVersions), suite); what != "" {
				return nil, errors.New(what)
			}
		}
		if !slices.Contains(h.SupportedCurves, tls.X25519MLKEM768) {
			return nil, errors.New("no post-quantum key share")
		}
		return nil, nil
	}
	addr := receiver(t, ca.secure(config, func(c *tls.Conn) { responding(always(reply(200, "")))(c) }))
	if res := do(open(t, trust(ca), withLegacyTLS), overTLS(to(addr, "POST", "/", "{}"))); res.Outcome != Delivered {
		t.Error(res.Error())
	}
}

// The post-quantum key share makes a ClientHello longer than a packet, and some firewalls then reset.
func TestReceiverThatRefusesALongHelloIsReached(t *testing.T) {
	ca := newAuthority(t)
	config := &tls.Config{Certificates: []tls.Certificate{ca.issue(nil, "127.0.0.1")}}
	config.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(h.SupportedCurves, tls.X25519MLKEM768) {
			resetting(h.Conn)
		}
		return nil, nil
	}
	addr := receiver(t, ca.secure(config, func(c *tls.Conn) { responding(always(reply(200, "")))(c) }))
	tr := open(t, trust(ca))
	if res := do(tr, overTLS(to(addr, "POST", "/", "{}"))); res.Outcome != Delivered {
		t.Error(res.Error())
	}
	if q := tr.dialer.protocols.quirks(destination{host: "127.0.0.1", port: addr.Port(), tls: true}, time.Now()); q != 0 {
		t.Errorf("one refusal has lowered later offers: %b", q)
	}
}

// droppingFirewall passes a connection to serve unless its first record is longer than maxBytes.
func droppingFirewall(maxBytes int, dropped *atomic.Int32, serve func(net.Conn)) func(net.Conn) {
	return func(c net.Conn) {
		r := bufio.NewReader(c)
		if head, err := r.Peek(5); err == nil && int(binary.BigEndian.Uint16(head[3:])) <= maxBytes {
			serve(peekedConn{c, r})
			return
		}
		dropped.Add(1)
		discard(c)
	}
}

type peekedConn struct {
	net.Conn
	r *bufio.Reader
}

func (c peekedConn) Read(p []byte) (int, error) { return c.r.Read(p) }

func TestReceiverBehindAFirewallThatDropsALongHelloIsReached(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	config := &tls.Config{Certificates: []tls.Certificate{ca.issue(nil, "127.0.0.1")}}
	serve := ca.secure(config, func(c *tls.Conn) { responding(always(reply(200, "", "Connection: close")))(c) })
	var dropped atomic.Int32
	req := overTLS(to(receiver(t, droppingFirewall(1200, &dropped, serve)), "POST", "/", "{}"))
	var tr *Transport
	for req.Timeout = 100 * time.Millisecond; ; req.Timeout *= 2 { // a busy machine needs longer
		tr = open(t, trust(ca))
		if res := do(tr, req); res.Outcome == Delivered {
			t.Fatal("the first long hello has not had the whole timeout, which a slow host needs")
		}
		if res := do(tr, req); res.Outcome == Delivered {
			break
		} else if req.Timeout > 3*time.Second {
			t.Fatal(res.Error())
		}
	}
	before := dropped.Load()
	req.Timeout = patience
	if res := do(tr, req); res.Outcome != Delivered || dropped.Load() != before {
		t.Errorf("the next connection: %q, after %d more long hellos", res.Error(), dropped.Load()-before)
	}
}

func TestSilenceAfterEveryHelloAdvisesNoLongerTimeoutAndIsNotRemembered(t *testing.T) {
	t.Parallel()
	tr, addr := open(t), receiver(t, discard)
	for range 2 { // the second also tries the short hello
		res := timeOut(t, tr, overTLS(to(addr, "POST", "/", "{}")), faultTLSSilent)
		if res.Code != CodeTimeout || res.TimedOut || !strings.Contains(res.Detail, "firewall") {
			t.Errorf("got %q; blames the timeout: %t", res.Error(), res.TimedOut)
		}
	}
	if q := tr.dialer.protocols.quirks(destination{host: "127.0.0.1", port: addr.Port(), tls: true}, time.Now()); q != 0 {
		t.Errorf("silence has lowered later offers: %b", q)
	}
}

func TestQuirksExpireSeparately(t *testing.T) {
	s, d, now := newProtocolSet(), destination{host: "a.example"}, time.Now()
	s.addQuirks(d, legacyTLS, now)
	s.addQuirks(d, renegotiates, now.Add(time.Minute))
	s.set(d, onlyHTTP1, now.Add(2*time.Minute))
	for after, want := range map[time.Duration]quirks{-1: legacyTLS | renegotiates, 0: renegotiates, time.Minute: 0} {
		if got := s.quirks(d, now.Add(protocolMemory+after)); got != want {
			t.Errorf("%s after the first has ended: %b, want %b", after, got, want)
		}
	}
}

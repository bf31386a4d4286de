package transport

import (
	"bufio"
	"crypto/tls"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/net/http2"
)

// A server that selects HTTP/2 when offered it, and otherwise nothing, gets the request once.
func TestGuessOfHTTP1IsCorrectedInTheSameAttempt(t *testing.T) {
	for name, refuse := range map[string]string{
		"closes":         "",
		"sends SETTINGS": "\x00\x00\x00\x04\x00\x00\x00\x00\x00",
		"writes a 403":   "HTTP/1.0 403 Forbidden\r\n\r\nMissing ALPN Protocol, expected `h2` to be available.",
	} {
		t.Run(name, func(t *testing.T) {
			ca, got := newAuthority(t), make(chan seen, 2)
			config := &tls.Config{Certificates: []tls.Certificate{ca.issue(nil, "127.0.0.1")}, NextProtos: []string{"h2"}}
			addr := receiver(t, ca.secure(config, func(c *tls.Conn) {
				if c.ConnectionState().NegotiatedProtocol == "h2" {
					//lint:ignore SA1019 Its replacement cannot serve a single connection.
					new(http2.Server).ServeConn(c, &http2.ServeConnOpts{Handler: remember(got)})
					return
				}
				readRequest(bufio.NewReader(c))
				io.WriteString(c, refuse)
			}))
			body := strings.Repeat("x", 100<<10)
			req := overTLS(to(addr, "POST", "/", body))
			req.Written = func() { req.Body = nil }
			if res := do(open(t, trust(ca)), req); res.Outcome != Delivered || !res.Timing.Resent {
				t.Fatalf("%+v", res)
			}
			if s := <-got; s.body != body || len(got) > 0 {
				t.Errorf("a body of %d bytes arrived, and %d more requests", len(s.body), len(got))
			}
		})
	}
}

func TestServerWithoutALPNGetsEachRequestOnce(t *testing.T) {
	for _, tc := range []struct {
		response   string // none: the server closes the connection
		want       Code
		handshakes int32 // for two attempts
	}{
		{reply(200, "", "Connection: close"), "", 2},
		{reply(500, "", "Connection: close"), CodeHTTPStatus, 2},
		{reply(403, "", "Connection: close"), CodeHTTPStatus, 3},
		{"", CodeConnectionReset, 3},
	} {
		ca := newAuthority(t)
		var handshakes, requests atomic.Int32
		config := &tls.Config{Certificates: []tls.Certificate{ca.issue(nil, "127.0.0.1")}, NextProtos: []string{}}
		config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { handshakes.Add(1); return nil, nil }
		addr := receiver(t, ca.secure(config, func(c *tls.Conn) {
			if _, _, err := readRequest(bufio.NewReader(c)); err == nil {
				requests.Add(1)
				io.WriteString(c, tc.response)
			}
		}))
		tr := open(t, trust(ca))
		for range 2 {
			if res := do(tr, overTLS(to(addr, "POST", "/", "{}"))); res.Code != tc.want || res.Timing.Resent {
				t.Errorf("%q: %+v", tc.response, res)
			}
		}
		if handshakes.Load() != tc.handshakes || requests.Load() != 2 {
			t.Errorf("%q: %d handshakes and %d requests, want %d and 2", tc.response, handshakes.Load(), requests.Load(), tc.handshakes)
		}
	}
}

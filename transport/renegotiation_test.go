package transport

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// A renegotiator is OpenSSL's test server, because crypto/tls cannot begin a renegotiation. It
// serves one connection at a time, prints what arrives, and sends what the test types.
type renegotiator struct {
	*testing.T
	tr     *Transport
	req    *Request
	input  io.Writer
	output *bufio.Scanner
}

func newRenegotiator(t *testing.T) *renegotiator {
	harnesstest.Need(t, "openssl")
	ca, file := newAuthority(t), filepath.Join(t.TempDir(), "server.pem")
	cert := ca.issue(nil, "127.0.0.1")
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	must.NoError(t, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]})
	must.NoError(t, os.WriteFile(file, append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))

	server := exec.CommandContext(t.Context(), "openssl", "s_server", "-accept", "127.0.0.1:0", "-tls1_2", "-alpn", "http/1.1", "-state", "-cert", file)
	input, err := server.StdinPipe()
	must.NoError(t, err)
	output, err := server.StdoutPipe()
	must.NoError(t, err)
	server.Stderr = server.Stdout
	must.NoError(t, server.Start())
	t.Cleanup(func() { server.Wait() })

	s := &renegotiator{T: t, tr: open(t, trust(ca)), input: input, output: bufio.NewScanner(output)}
	s.req = overTLS(to(netip.MustParseAddrPort(s.await("ACCEPT ")), "POST", "/", "the body\n"))
	s.req.Timeout = time.Minute
	return s
}

// await skips the server's output up to text, and returns the rest of its line.
func (s *renegotiator) await(text string) string {
	s.Helper()
	for s.output.Scan() {
		if _, rest, ok := strings.Cut(s.output.Text(), text); ok {
			return rest
		}
	}
	s.Fatalf("openssl has ended without %q", text)
	return ""
}

// request begins an attempt, and returns when the server has the request.
func (s *renegotiator) request() <-chan *Result {
	done := make(chan *Result, 1)
	go func() { done <- do(s.tr, s.req) }()
	s.await("the body")
	return done
}

func (s *renegotiator) askToRenegotiate() { io.WriteString(s.input, "r\n") }

func (s *renegotiator) renegotiate() {
	s.askToRenegotiate()
	s.await("write finished")
}

func (s *renegotiator) respond(done <-chan *Result, headers ...string) *Result {
	s.Helper()
	io.WriteString(s.input, reply(200, "", headers...))
	res := <-done
	if res.Outcome != Delivered {
		s.Fatalf("%+v", res)
	}
	return res
}

func TestRenegotiationsAreBoundedForEachRequest(t *testing.T) {
	s := newRenegotiator(t)
	for i := range 2 {
		done := s.request()
		for range maxRenegotiations {
			s.renegotiate()
		}
		if res := s.respond(done); res.Timing.Reused != (i > 0) {
			t.Errorf("request %d: %+v", i, res.Timing)
		}
	}
	done := s.request()
	for range maxRenegotiations {
		s.renegotiate()
	}
	s.askToRenegotiate()
	if res := <-done; res.Detail != faultRenegotiations.detail || res.Timing.Resent {
		t.Errorf("%+v", res)
	}
	wantIdle(t, s.tr.handshakes.cpu)
}

func TestRenegotiationOfAResumedSessionIsResent(t *testing.T) {
	s := newRenegotiator(t)
	s.respond(s.request(), "Connection: close")
	done := s.request()
	s.askToRenegotiate()
	s.await("the body")
	s.renegotiate()
	if res := s.respond(done, "Connection: close"); !res.Timing.Resent {
		t.Errorf("%+v", res.Timing)
	}
	if n := s.tr.handshakes.identity.Load().sessions.bytes; n != 0 {
		t.Errorf("%d bytes of sessions would cause the next resend", n)
	}
}

// The test replaces the certificate that crypto/tls remembers, while the server sends the same again.
func TestRenegotiationCannotChangeTheCertificate(t *testing.T) {
	s := newRenegotiator(t)
	s.respond(s.request())
	idleFor(t, s.tr, s.req, 0).tls.ConnectionState().PeerCertificates[0] = newAuthority(t).cert
	done := s.request()
	s.askToRenegotiate()
	if res := <-done; res.Detail != faultCertificateChanged.detail {
		t.Errorf("%+v", res)
	}
	wantIdle(t, s.tr.handshakes.cpu)
}

func TestIdleConnectionIsReplacedInsteadOfRenegotiated(t *testing.T) {
	s := newRenegotiator(t)
	s.respond(s.request())
	c := idleFor(t, s.tr, s.req, 0)
	s.askToRenegotiate()
	s.await("write hello request")
	for _, err := c.socket.peek(); err != nil; _, err = c.socket.peek() {
		runtime.Gosched()
	}
	if res := s.respond(s.request()); res.Timing.Reused || res.Timing.Resent {
		t.Errorf("%+v", res.Timing)
	}
}

// The queue's clock makes the wait last four seconds.
func TestRenegotiationWaitsForTheCPU(t *testing.T) {
	const wait = 4 * time.Second
	s := newRenegotiator(t)
	q := onePlace(s.tr)
	q.since = func(time.Time) time.Duration { return wait }
	s.respond(s.request())
	called, other := time.Now(), q.user(7)
	other.begin()
	done := s.request()
	s.askToRenegotiate()
	for !q.crowded(s.req.tenant(), 1) {
		if runtime.Gosched(); len(done) > 0 {
			t.Fatalf("the renegotiation did not wait: %+v", <-done)
		}
	}
	other.end()
	s.await("write finished")
	if res := s.respond(done); res.Started.Before(called.Add(wait)) {
		t.Errorf("the attempt's start, on which its latency rests, includes the wait: %+v", res)
	}
	wantIdle(t, q)
}

func TestRequiredClientCertificateIsNamed(t *testing.T) {
	ca := newAuthority(t)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for _, body := range [][]byte{nil, beyondBuffers} {
			s := newSite(t, ca, &tls.Config{MaxVersion: version, ClientAuth: tls.RequireAnyClientCert})
			req := s.request("127.0.0.1")
			req.Body, req.Timeout = body, time.Minute
			if res := do(s.tr, req); res.Detail != faultClientCertificate.detail {
				t.Errorf("%s, %d bytes: %s", tls.VersionName(version), len(body), res.Error())
			}
		}
		newSite(t, ca, &tls.Config{MaxVersion: version, ClientAuth: tls.RequestClientCert}).wantDelivery("127.0.0.1")
	}
}

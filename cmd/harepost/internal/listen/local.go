package listen

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/internal/weburl"
)

// probeWait is how long a connection must stay open to show that the local server is up.
const probeWait = 100 * time.Millisecond

var (
	startsWithPort   = regexp.MustCompile(`^:?(\d+([/?]|$))`)
	startsWithScheme = regexp.MustCompile(`^\w+:/`)
)

// newLocalForwarder returns the forwarder for --forward-to, whose scheme and host are optional.
func newLocalForwarder(text string, skipVerify bool) (*forwarder, error) {
	whole := startsWithPort.ReplaceAllString(text, "localhost:$1")
	if !startsWithScheme.MatchString(whole) {
		whole = "http://" + whole
	}
	f, err := newForwarder(whole)
	if err != nil || f.to.Hostname() == "" {
		return nil, exit.Usagef("--forward-to %q is not like localhost:3000/hook, 3000 or https://localhost:3000/hook, with no user name and no #", weburl.Mask(text))
	}
	if port, err := strconv.ParseUint(f.port(), 10, 16); err != nil || port == 0 {
		return nil, exit.Usagef("--forward-to has the port %s, which must be from 1 to 65535", f.port())
	}
	f.client.Timeout = 0 // a handler may stand at a breakpoint
	if skipVerify {
		t := f.client.Transport.(*http.Transport)
		t.TLSClientConfig, t.ForceAttemptHTTP2 = &tls.Config{InsecureSkipVerify: true}, true // a config alone turns HTTP/2 off
	}
	return f, nil
}

// probe returns an error unless the local server is up, and sends it nothing. Connecting is not enough:
// the published port of a restarting container accepts connections, and then closes them.
func (f *forwarder) probe(ctx context.Context) error {
	d := net.Dialer{Timeout: forwardTimeout}
	conn, err := d.DialContext(ctx, "tcp", net.JoinHostPort(f.to.Hostname(), f.port()))
	if err != nil {
		return err
	}
	defer conn.Close()
	if err = conn.SetReadDeadline(time.Now().Add(probeWait)); err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	return errors.New("it closes new connections")
}

// isUnreached reports whether a request failed before it had a connection.
func isUnreached(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "dial"
}

// checkTLS returns an error with advice if err is a TLS error with which every message would fail.
func (f *forwarder) checkTLS(err error) error {
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return exit.Usagef("%s is not trusted: %w (for a self-signed certificate, add --skip-verify)", f.to, err)
	}
	if errors.Is(err, errSpeaksTLS) {
		return exit.Usagef("%s uses TLS: begin --forward-to with https://", f.to.Host)
	}
	if _, isPlain := errors.AsType[tls.RecordHeaderError](err); isPlain || errors.Is(err, http.ErrSchemeMismatch) {
		return exit.Usagef("%s does not use TLS: begin --forward-to with http://", f.to.Host)
	}
	return nil
}

package e2e

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/test/cmdtest"
)

func TestServeSpeaksTLS(t *testing.T) {
	t.Parallel()
	ca := cmdtest.NewAuthority(t)
	files := cmdtest.NewMountedSecret(t)
	cert, key, first := ca.Pair()
	files.Put(cert, key)
	s := startServer(t, "--dev", "--tls-cert", files.Cert, "--tls-key", files.Key)
	if !strings.HasPrefix(s.URL, "https://") {
		t.Fatalf("unexpected server URL %s", s.URL)
	}
	address := strings.TrimPrefix(s.URL, "https://")
	dial := func(o *tls.Config) (tls.ConnectionState, error) {
		o.RootCAs = ca.Pool()
		conn, err := tls.Dial("tcp", address, o)
		if err != nil {
			return tls.ConnectionState{}, err
		}
		defer conn.Close()
		return conn.ConnectionState(), nil
	}
	state, err := dial(&tls.Config{NextProtos: []string{"h2", "http/1.1"}})
	if err != nil || state.Version != tls.VersionTLS13 || state.NegotiatedProtocol != "http/1.1" {
		t.Errorf("version %x, protocol %q, %v; want TLS 1.3 and http/1.1", state.Version, state.NegotiatedProtocol, err)
	}
	if state, err := dial(&tls.Config{MaxVersion: tls.VersionTLS12}); err != nil || state.Version != tls.VersionTLS12 {
		t.Errorf("TLS 1.2: version %x, %v", state.Version, err)
	}
	if _, err := dial(&tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}); err == nil {
		t.Error("TLS 1.1 was accepted")
	}
	if _, err := dial(&tls.Config{NextProtos: []string{"h2"}}); err == nil {
		t.Error("h2 alone was accepted")
	}

	caFile := filepath.Join(t.TempDir(), "ca.pem")
	cmdtest.WriteFile(t, caFile, ca.PEM)
	u := newUser(t, s.URL, s.devKey())
	u.prints("is not trusted|HAREPOST_CA_FILE", exitTemporary, "domains", "list")
	u.env = append(u.env, "HAREPOST_CA_FILE="+caFile)
	u.prints("DOMAIN", exitOK, "domains", "list")
	u.prints("acme", exitOK, "apps", "create", "Acme", "--uid", "acme")
	u.prints(s.URL+"/console/portal", exitOK, "apps", "portal", "acme")
	u.prints(s.URL+"/in/", exitOK, "inboxes", "create", "stripe", "--provider", "stripe")

	// New connections use a new pair, without a restart.
	newCert, newKey, second := ca.Pair()
	files.Put(newCert, newKey)
	cmdtest.Eventually(t, "second", func() string {
		state, err := dial(&tls.Config{})
		switch {
		case err != nil:
			return err.Error()
		case state.PeerCertificates[0].SerialNumber.String() == second:
			return "second"
		case state.PeerCertificates[0].SerialNumber.String() != first:
			t.Fatalf("unknown certificate %s", state.PeerCertificates[0].SerialNumber)
		}
		return "first"
	})
	metrics := u.get(ca, s.URL+"/metrics")
	if !strings.Contains(metrics, "harepost_tls_certificate_not_after_timestamp_seconds") {
		t.Error("no metric reports the certificate's expiry")
	}

	// Plain HTTP gets no response, and does no harm.
	if resp, err := http.Get("http://" + address + "/healthz"); err == nil {
		resp.Body.Close()
		if resp.StatusCode == http.StatusOK {
			t.Error("a TLS listener responded to plain HTTP")
		}
	}
	u.run(exitOK, "domains", "list")
	s.stop()
}

// get fetches a URL from a server whose certificate is signed by ca.
func (u user) get(ca *cmdtest.Authority, url string) string {
	u.t.Helper()
	c := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}, DisableKeepAlives: true}}
	resp, err := c.Get(url)
	if err != nil {
		u.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		u.t.Fatal(err)
	}
	checkDocumented(u.t, http.MethodGet, resp.Request.URL.RequestURI(), resp, text)
	return string(text)
}

// A connection counts toward the limit even before its handshake. At the limit such a connection is
// evicted; if the existing connection is busy, the new one gets a 503 over TLS.
func TestTLSConnectionsAreLimited(t *testing.T) {
	t.Parallel()
	ca := cmdtest.NewAuthority(t)
	files := cmdtest.NewMountedSecret(t)
	cert, key, _ := ca.Pair()
	files.Put(cert, key)
	s := startServer(t, "--dev", "--tls-cert", files.Cert, "--tls-key", files.Key, "--max-connections", "1")
	address := strings.TrimPrefix(s.URL, "https://")
	silent, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	var busy *tls.Conn
	cmdtest.Eventually(t, "100 Continue", func() string {
		c, err := tls.Dial("tcp", address, &tls.Config{RootCAs: ca.Pool()})
		if err != nil {
			return err.Error()
		}
		t.Cleanup(func() { c.Close() })
		busy = c
		io.WriteString(c, "POST /v1/send/batch HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 16000000\r\n"+
			"Authorization: Bearer "+s.devKey()+"\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			return err.Error()
		}
		resp.Body.Close()
		return resp.Status
	})
	// An http.Client would report a response that does not wait for the request as an error.
	above, err := tls.Dial("tcp", address, &tls.Config{RootCAs: ca.Pool()})
	if err != nil {
		t.Fatal(err)
	}
	defer above.Close()
	resp, err := http.ReadResponse(bufio.NewReader(above), nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	if err != nil {
		t.Fatal(err)
	}
	checkDocumented(t, http.MethodGet, "/healthz", resp, text)
	if resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == "" {
		t.Errorf("above the limit: %d, Retry-After %q", resp.StatusCode, resp.Header.Get("Retry-After"))
	}
	busy.Close()
	c := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}, DisableKeepAlives: true}}
	cmdtest.Eventually(t, "200", func() string {
		resp, err := c.Get(s.URL + "/healthz")
		if err != nil {
			return err.Error()
		}
		resp.Body.Close()
		return resp.Status
	})
}

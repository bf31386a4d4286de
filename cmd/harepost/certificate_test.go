package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// writeFile writes a file that only its owner can read, or fails the test.
func writeFile(t *testing.T, name string, text []byte) {
	t.Helper()
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// A mountedSecret imitates a Kubernetes secret volume: each file is a symlink through a directory
// symlink, which an update replaces.
type mountedSecret struct {
	t         *testing.T
	dir       string
	cert, key string
	versions  int
}

// newMountedSecret creates an empty volume in a temporary directory.
func newMountedSecret(t *testing.T) *mountedSecret {
	dir := t.TempDir()
	m := &mountedSecret{t: t, dir: dir, cert: filepath.Join(dir, "tls.crt"), key: filepath.Join(dir, "tls.key")}
	for _, name := range []string{"tls.crt", "tls.key"} {
		if err := os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

// put replaces both files atomically.
func (m *mountedSecret) put(cert, key []byte) {
	m.t.Helper()
	m.versions++
	version := "..v" + string(rune('0'+m.versions))
	if err := os.Mkdir(filepath.Join(m.dir, version), 0o700); err != nil {
		m.t.Fatal(err)
	}
	writeFile(m.t, filepath.Join(m.dir, version, "tls.crt"), cert)
	writeFile(m.t, filepath.Join(m.dir, version, "tls.key"), key)
	link := filepath.Join(m.dir, "..data_new")
	if err := os.Symlink(version, link); err != nil {
		m.t.Fatal(err)
	}
	if err := os.Rename(link, filepath.Join(m.dir, "..data")); err != nil {
		m.t.Fatal(err)
	}
}

// The files are read at most once a second. A pair that cannot be used changes nothing, and is
// logged once.
func TestCertificateReloadsChangedFiles(t *testing.T) {
	ca := newAuthority(t)
	files := newMountedSecret(t)
	cert, key, first := ca.pair()
	files.put(cert, key)
	var logs bytes.Buffer
	c, err := openCertificate(files.cert, files.key, slog.New(slog.NewTextHandler(&logs, nil)))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	c.now = func() time.Time { return now }
	check := func(why string, want string, logged int) {
		t.Helper()
		if got := c.get().Leaf.SerialNumber.String(); got != want {
			t.Errorf("%s: certificate %s, want %s", why, got, want)
		}
		if got := strings.Count(logs.String(), "stays in use"); got != logged {
			t.Errorf("%s: %d errors in the log, want %d:\n%s", why, got, logged, logs.String())
		}
	}
	check("at first", first, 0)

	newCert, newKey, second := ca.pair()
	files.put(newCert, newKey)
	check("within the same second", first, 0)
	now = now.Add(certificateCheckInterval)
	check("a second later", second, 0)

	files.put(cert, newKey)
	for range 3 {
		now = now.Add(certificateCheckInterval)
		check("a key that does not match", second, 1)
	}
	files.put([]byte("broken"), newKey)
	for range 3 {
		now = now.Add(certificateCheckInterval)
		check("no certificate", second, 2)
	}
	if err := os.Remove(files.cert); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		now = now.Add(certificateCheckInterval)
		check("no file", second, 3)
	}
	writeFile(t, files.cert, cert)
	writeFile(t, files.key, key) // in place, through the link
	now = now.Add(certificateCheckInterval)
	check("whole again", first, 3)
	if strings.Contains(logs.String(), "PRIVATE") {
		t.Error("the key is in the log")
	}
}

// pemForms returns variants of a PEM text in which encoding/pem skips the first block or all
// blocks.
func pemForms(text string) map[string]string {
	return map[string]string{
		"as written":          text,
		"a mark at the start": "\ufeff" + text,
		"UTF-16":              utf16Text(text),
		"CRLF":                strings.ReplaceAll(text, "\n", "\r\n"),
		"CR":                  strings.ReplaceAll(text, "\n", "\r"),
		"indented":            "  " + strings.ReplaceAll(text, "\n", "\n  "),
		"empty lines":         "\n" + strings.ReplaceAll(text, "\n", "\n\n"),
	}
}

func TestCAFileIsReadInEveryForm(t *testing.T) {
	t.Parallel()
	first, second := newAuthority(t), newAuthority(t)
	forms := pemForms(string(first.pem) + string(second.pem))
	forms["DER"] = string(first.cert.Raw) + string(second.cert.Raw)
	file := filepath.Join(t.TempDir(), "ca.pem")
	for form, text := range forms {
		writeFile(t, file, []byte(text))
		roots, err := readCAs("--egress-ca", file)
		if err != nil {
			t.Errorf("%s: %v", form, err)
			continue
		}
		for i, ca := range []*authority{first, second} {
			if _, err := ca.cert.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
				t.Errorf("%s: certificate %d: %v", form, i+1, err)
			}
		}
	}
}

func TestCertificateAndKeyAreReadInEveryForm(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	cert, key, _ := ca.pair()
	chains, keys := pemForms(string(cert)+string(ca.pem)), pemForms(string(key))
	dir := t.TempDir()
	certFile, keyFile := filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	for form, chain := range chains {
		writeFile(t, certFile, []byte(chain))
		writeFile(t, keyFile, []byte(keys[form]))
		c, err := openCertificate(certFile, keyFile, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Errorf("%s: %v", form, err)
		} else if n := len(c.current.Load().Certificate); n != 2 {
			t.Errorf("%s: %d certificates in the chain, want 2", form, n)
		}
	}
}

func TestServeSpeaksTLS(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	files := newMountedSecret(t)
	cert, key, first := ca.pair()
	files.put(cert, key)
	s := startServer(t, "--dev", "--tls-cert", files.cert, "--tls-key", files.key)
	if !strings.HasPrefix(s.URL, "https://") {
		t.Fatalf("unexpected server URL %s", s.URL)
	}
	address := strings.TrimPrefix(s.URL, "https://")
	dial := func(o *tls.Config) (tls.ConnectionState, error) {
		o.RootCAs = ca.pool()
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
	writeFile(t, caFile, ca.pem)
	u := newUser(t, s.URL, s.devKey())
	u.prints("is not trusted|HAREPOST_CA_FILE", exitNotNow, "domains", "list")
	u.env = append(u.env, "HAREPOST_CA_FILE="+caFile)
	u.prints("DOMAIN", exitOK, "domains", "list")

	// New connections use a new pair, without a restart.
	newCert, newKey, second := ca.pair()
	files.put(newCert, newKey)
	eventually(t, "second", func() string {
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
func (u user) get(ca *authority, url string) string {
	u.t.Helper()
	c := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.pool()}, DisableKeepAlives: true}}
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
	ca := newAuthority(t)
	files := newMountedSecret(t)
	cert, key, _ := ca.pair()
	files.put(cert, key)
	s := startServer(t, "--dev", "--tls-cert", files.cert, "--tls-key", files.key, "--max-connections", "1")
	address := strings.TrimPrefix(s.URL, "https://")
	silent, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	var busy *tls.Conn
	eventually(t, "100 Continue", func() string {
		c, err := tls.Dial("tcp", address, &tls.Config{RootCAs: ca.pool()})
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
	above, err := tls.Dial("tcp", address, &tls.Config{RootCAs: ca.pool()})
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
	c := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.pool()}, DisableKeepAlives: true}}
	eventually(t, "200", func() string {
		resp, err := c.Get(s.URL + "/healthz")
		if err != nil {
			return err.Error()
		}
		resp.Body.Close()
		return resp.Status
	})
}

func TestTLSHandshakeTimesOut(t *testing.T) {
	ca := newAuthority(t)
	files := newMountedSecret(t)
	text, key, _ := ca.pair()
	files.put(text, key)
	cert, err := openCertificate(files.cert, files.key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		began := time.Now()
		conn := &tlsConn{Conn: tls.Server(near, cert.config())}
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			t.Error("a byte was read from a client that sent none")
		}
		if took := time.Since(began); took != handshakeTimeout {
			t.Errorf("the handshake timed out after %s, want %s", took, handshakeTimeout)
		}
	})
}

// An addressListener implements only Addr.
type addressListener struct {
	net.Listener
	addr net.TCPAddr
}

func (l *addressListener) Addr() net.Addr { return &l.addr }

func TestAnnounceWarnsOfPlainHTTPBeyondLoopback(t *testing.T) {
	files := newMountedSecret(t)
	certPEM, keyPEM, _ := newAuthority(t).pair()
	files.put(certPEM, keyPEM)
	cert, err := openCertificate(files.cert, files.key, slog.New(slog.DiscardHandler))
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
		p := &program{log: slog.New(slog.NewTextHandler(&logs, nil)), listeners: c.listeners}
		p.announce()
		if got := strings.Contains(logs.String(), "the API uses plain HTTP on a non-loopback address"); got != c.want {
			t.Errorf("%s: warned %v, want %v:\n%s", c.name, got, c.want, logs.String())
		}
	}
}

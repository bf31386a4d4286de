package peernet

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/textfile"
)

// nodeDomain is the suffix of the DNS name that identifies a node in its certificate, as in
// n1.harepost.internal. The name is never resolved.
const nodeDomain = ".harepost.internal"

// maxNodeID is the length of a DNS label.
const maxNodeID = 63

// ValidNodeID returns an error unless id is a lower-case DNS label.
func ValidNodeID(id string) error {
	ok := id != "" && len(id) <= maxNodeID && id[0] != '-' && id[len(id)-1] != '-'
	for _, c := range []byte(id) {
		ok = ok && (c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '-')
	}
	if !ok {
		return fmt.Errorf("raftstore: %q is not a valid node id: give 1 to %d of a-z, 0-9 and '-', not '-' at either end", id, maxNodeID)
	}
	return nil
}

// nodeIDOf returns the node id in a certificate. It requires exactly one name in nodeDomain,
// because the holder of two could pose as either node.
func nodeIDOf(chain []*x509.Certificate) (string, error) {
	if len(chain) == 0 {
		return "", errors.New("no certificate")
	}
	found := ""
	for _, name := range chain[0].DNSNames {
		id, ok := strings.CutSuffix(name, nodeDomain)
		if !ok {
			continue
		}
		if err := ValidNodeID(id); err != nil {
			return "", fmt.Errorf("the certificate's name %s: %w", name, err)
		}
		if found != "" && found != id {
			return "", fmt.Errorf("the certificate is for two nodes, %q and %q", found, id)
		}
		found = id
	}
	if found == "" {
		return "", fmt.Errorf("the certificate names no node: it needs an alternative name like n1%s, but has %q", nodeDomain, chain[0].DNSNames)
	}
	return found, nil
}

// A wrongNodeError reports a certificate for an unexpected node.
type wrongNodeError struct{ got, want string }

func (e *wrongNodeError) Error() string {
	return fmt.Sprintf("the certificate is for node %q and not for %q", e.got, e.want)
}

// ClusterTLSFiles names a node's PEM files: its certificate with any intermediates, its key, and
// the CA's certificates.
type ClusterTLSFiles struct{ Cert, Key, CA string }

// reloadInterval is the minimum time between reads of the files. pemBytes bounds each file.
const (
	reloadInterval = time.Second
	pemBytes       = 1 << 20
)

// ClusterTLS holds a node's credentials for mutual TLS. Each node has a certificate from the
// cluster's CA for client and server use, with the name <id>.harepost.internal. Any holder of such
// a certificate can connect, so the CA should sign nothing else.
//
// A handshake rereads the files at most once a second; there is no watcher goroutine. If the new
// content is unusable (partly replaced, expired, or for another node), the old credentials stay in
// use. That is logged once per content, but retried, because a certificate may not be valid yet.
// Established connections are not affected.
type ClusterTLS struct {
	files ClusterTLSFiles
	id    string // the node of the first certificate; replacements must match
	log   *slog.Logger
	now   func() time.Time

	current atomic.Pointer[credentials]
	checked atomic.Int64 // time of the last read, in Unix nanoseconds

	mu        sync.Mutex        // held by the handshake that reads the files
	used      [sha256.Size]byte // digest of the files in use
	seen      [sha256.Size]byte // digest of the files read last
	readError string            // why the last read failed, or ""

	warnAt time.Time // earliest time of the next expiry warning; owned by WarnOfEnd
}

// credentials is one parsed version of the files.
type credentials struct {
	id     string
	cert   tls.Certificate
	roots  *x509.CertPool
	expiry time.Time // expiry of the certificate or of its CA, whichever is first
}

// LoadClusterTLS reads and validates the files. Later reloads are reported to log, or to
// slog.Default() if log is nil.
func LoadClusterTLS(files ClusterTLSFiles, log *slog.Logger) (*ClusterTLS, error) {
	return loadClusterTLS(files, log, time.Now)
}

func loadClusterTLS(files ClusterTLSFiles, log *slog.Logger, now func() time.Time) (*ClusterTLS, error) {
	log = cmp.Or(log, slog.Default())
	t := &ClusterTLS{files: files, log: log, now: now}
	t.checked.Store(now().UnixNano())
	texts, err := t.read()
	if err != nil {
		return nil, err
	}
	id, err := t.parse(texts)
	if err != nil {
		return nil, fmt.Errorf("raftstore: --cluster-cert %s, --cluster-key %s, --cluster-ca %s: %w", files.Cert, files.Key, files.CA, err)
	}
	t.id, t.used = id.id, texts.digest()
	t.current.Store(id)
	return t, nil
}

// NodeID returns the node that the certificate is for.
func (t *ClusterTLS) NodeID() string { return t.id }

// NotAfter returns when the current certificate or its CA expires, whichever is first.
func (t *ClusterTLS) NotAfter() time.Time { return t.current.Load().expiry }

// Expiry warnings start expiryWarningPeriod before the expiry and repeat every warnEvery.
const (
	expiryWarningPeriod = 14 * 24 * time.Hour
	warnEvery           = 24 * time.Hour
)

// WarnOfEnd logs a warning, at most once a day, if the certificate or its CA expires soon or has
// expired. It must not be called concurrently.
func (t *ClusterTLS) WarnOfEnd() {
	now := t.now()
	soon := func() bool { return now.Add(expiryWarningPeriod).After(t.NotAfter()) }
	if !soon() {
		return
	}
	// The files may have been replaced since the last handshake.
	t.reloadIfDue()
	if !soon() || now.Before(t.warnAt) {
		return
	}
	t.warnAt = now.Add(warnEvery)
	t.log.Warn("the cluster certificate or its CA expires soon or has expired, after which other nodes refuse this node: replace the files, no restart is needed",
		"node", t.id, "cert", t.files.Cert, "ca", t.files.CA, "not_after", t.NotAfter())
}

// server returns the configuration for one accepted connection.
func (t *ClusterTLS) server() *tls.Config {
	id := t.get()
	c := t.config(id)
	c.ClientAuth = tls.RequireAndVerifyClientCert
	c.ClientCAs = id.roots
	c.VerifyConnection = func(s tls.ConnectionState) error {
		_, err := nodeIDOf(s.PeerCertificates)
		return err
	}
	// A ticket arrives after the handshake and would make an idle connection look unusable.
	c.SessionTicketsDisabled = true
	return c
}

// client returns the configuration for one connection to the node want, or to any node if want is
// empty.
//
// crypto/tls can only verify a server whose name is known in advance. So its check is disabled, and
// VerifyConnection verifies the chain, the key usage and the node id instead.
func (t *ClusterTLS) client(want string) *tls.Config {
	id := t.get()
	c := t.config(id)
	c.InsecureSkipVerify = true
	// By default crypto/tls withholds a certificate that the server would reject. Send it anyway,
	// so that the server can log which node it refused.
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &id.cert, nil }
	c.VerifyConnection = func(s tls.ConnectionState) error {
		if _, err := t.verify(s.PeerCertificates, id.roots, x509.ExtKeyUsageServerAuth); err != nil {
			return err
		}
		got, err := nodeIDOf(s.PeerCertificates)
		if err == nil && want != "" && got != want {
			err = &wrongNodeError{got: got, want: want}
		}
		return err
	}
	return c
}

func (t *ClusterTLS) config(id *credentials) *tls.Config {
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{id.cert},
		NextProtos:   []string{"harepost-cluster"},
		Time:         t.now,
	}
}

// verify checks that chain is currently valid for usage under roots, and returns when it expires.
func (t *ClusterTLS) verify(chain []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) (expiry time.Time, err error) {
	if len(chain) == 0 {
		return expiry, errors.New("no certificate")
	}
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	paths, err := chain[0].Verify(x509.VerifyOptions{
		Roots:         roots,
		Intermediates: intermediates,
		CurrentTime:   t.now(),
		KeyUsages:     []x509.ExtKeyUsage{usage},
	})
	if err != nil {
		return expiry, &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	for _, path := range paths { // the longest-lived path counts
		first := path[0].NotAfter
		for _, c := range path {
			if c.NotAfter.Before(first) {
				first = c.NotAfter
			}
		}
		if first.After(expiry) {
			expiry = first
		}
	}
	return expiry, nil
}

// get returns the current credentials.
func (t *ClusterTLS) get() *credentials {
	t.reloadIfDue()
	return t.current.Load()
}

// reloadIfDue rereads the files after reloadInterval. It does not wait for a concurrent reload.
func (t *ClusterTLS) reloadIfDue() {
	now := t.now().UnixNano()
	if now-t.checked.Load() < int64(reloadInterval) || !t.mu.TryLock() {
		return
	}
	defer t.mu.Unlock()
	t.checked.Store(now)
	t.load()
}

// Reload reads the files immediately. If they cannot be used, it logs why and keeps the old ones.
func (t *ClusterTLS) Reload() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.readError, t.seen = "", t.used // a known fault is logged again
	t.load()
}

// load reads the files and uses them if they are new and valid. The caller holds mu.
func (t *ClusterTLS) load() {
	texts, err := t.read()
	if err != nil {
		if t.readError != err.Error() {
			t.log.Error("the cluster certificate cannot be read, the old one stays in use", "error", err)
		}
		t.readError = err.Error()
		return
	}
	t.readError = ""
	sum := texts.digest()
	fresh := sum != t.seen
	t.seen = sum
	if sum == t.used {
		return
	}
	id, err := t.parse(texts)
	if err == nil && id.id != t.id {
		err = &wrongNodeError{got: id.id, want: t.id}
	}
	if err != nil {
		if fresh {
			t.log.Error("the new cluster certificate cannot be used, the old one stays in use",
				"cert", t.files.Cert, "key", t.files.Key, "ca", t.files.CA, "error", err)
		}
		return
	}
	t.used = sum
	t.current.Store(id)
	t.log.Info("the cluster certificate was replaced", "node", t.id, "cert", t.files.Cert, "not_after", t.NotAfter())
}

// parse parses the files and checks that other nodes would accept the certificate from both a
// client and a server.
func (t *ClusterTLS) parse(texts pemTexts) (*credentials, error) {
	pair, err := tls.X509KeyPair(texts.cert, texts.key)
	if err != nil {
		return nil, err
	}
	chain := make([]*x509.Certificate, len(pair.Certificate))
	for i, der := range pair.Certificate {
		if chain[i], err = x509.ParseCertificate(der); err != nil {
			return nil, err
		}
	}
	pair.Leaf = chain[0]
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(texts.ca) {
		return nil, errors.New("the CA's file has no certificate")
	}
	id, err := nodeIDOf(chain)
	if err != nil {
		return nil, err
	}
	var expiry time.Time // the same for both usages
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if expiry, err = t.verify(chain, roots, usage); err != nil {
			return nil, fmt.Errorf("the certificate of node %q: %w", id, err)
		}
	}
	return &credentials{id: id, cert: pair, roots: roots, expiry: expiry}, nil
}

// pemTexts holds the contents of the three files.
type pemTexts struct{ cert, key, ca []byte }

func (t *ClusterTLS) read() (texts pemTexts, err error) {
	for _, f := range []struct {
		flag, name string
		text       *[]byte
	}{
		{"--cluster-cert", t.files.Cert, &texts.cert},
		{"--cluster-key", t.files.Key, &texts.key},
		{"--cluster-ca", t.files.CA, &texts.ca},
	} {
		if *f.text, err = textfile.ReadPEM(f.name, pemBytes); err != nil {
			return texts, fmt.Errorf("raftstore: %s: %w", f.flag, err)
		}
	}
	return texts, nil
}

// digest identifies the contents, so that changes are detected without retaining the key's text.
func (p pemTexts) digest() [sha256.Size]byte {
	var sums [][]byte
	for _, text := range [][]byte{p.cert, p.key, p.ca} {
		sum := sha256.Sum256(text)
		sums = append(sums, sum[:])
	}
	return sha256.Sum256(bytes.Join(sums, nil))
}

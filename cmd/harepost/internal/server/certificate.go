package server

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/textfile"
)

// certificateCheckInterval is the minimum interval between checks of the files.
const certificateCheckInterval = time.Second

// maxCertificateBytes limits the size of the certificate file and of the key file.
const maxCertificateBytes = 1 << 20

// A certificate holds --tls-cert and --tls-key, and reloads them when they change.
//
// Handshakes check the files at most once a second, so no goroutine is needed. They compare
// contents rather than modification times, which also detects the symlink swaps of Kubernetes.
//
// If the new pair is invalid, for example because only one file has been replaced so far, the old
// pair stays in use. Each invalid pair is logged once.
type certificate struct {
	certFile, keyFile string
	log               *slog.Logger
	now               func() time.Time

	current atomic.Pointer[tls.Certificate]
	checked atomic.Int64 // time of the last check, in Unix nanoseconds

	mu        sync.Mutex // held by the handshake that reads the files
	seen      [sha256.Size]byte
	readError string // why the last read failed, or ""
}

// openCertificate loads the initial pair, which must be valid.
func openCertificate(certFile, keyFile string, log *slog.Logger) (*certificate, error) {
	c := &certificate{certFile: certFile, keyFile: keyFile, log: log, now: time.Now}
	c.checked.Store(c.now().UnixNano())
	cert, key, err := c.read()
	if err != nil {
		return nil, err
	}
	pair, err := parsePair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("--tls-cert %s, --tls-key %s: %w", certFile, keyFile, err)
	}
	c.seen = digest(cert, key)
	c.current.Store(pair)
	return c, nil
}

// config returns the listener's configuration: TLS 1.2 or later, and HTTP/1.1 only.
func (c *certificate) config() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.get(), nil },
	}
}

// get returns the pair to use now.
func (c *certificate) get() *tls.Certificate {
	c.checkFiles()
	return c.current.Load()
}

// notAfter returns the expiry time of the current certificate.
func (c *certificate) notAfter() time.Time { return c.current.Load().Leaf.NotAfter }

// checkFiles reloads the files if a check is due. It does not wait for a concurrent check.
func (c *certificate) checkFiles() {
	now := c.now().UnixNano()
	if now-c.checked.Load() < int64(certificateCheckInterval) || !c.mu.TryLock() {
		return
	}
	defer c.mu.Unlock()
	c.checked.Store(now)
	c.load()
}

// reload reads the files immediately, and logs the result even if they are unchanged.
func (c *certificate) reload() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readError, c.seen = "", [sha256.Size]byte{}
	c.load()
}

// load reads the files and uses them if they are new and valid. The caller holds mu.
func (c *certificate) load() {
	cert, key, err := c.read()
	if err != nil {
		if c.readError != err.Error() {
			c.log.Error("the TLS certificate cannot be read, the old one stays in use: check --tls-cert and --tls-key", "error", err)
		}
		c.readError = err.Error()
		return
	}
	c.readError = ""
	sum := digest(cert, key)
	if sum == c.seen {
		return
	}
	c.seen = sum
	pair, err := parsePair(cert, key)
	if err != nil {
		c.log.Error("the new TLS certificate cannot be used, the old one stays in use: check that both files are valid and match",
			"cert", c.certFile, "key", c.keyFile, "error", err)
		return
	}
	c.current.Store(pair)
	c.log.Info("the TLS certificate was replaced", "cert", c.certFile, "not_after", c.notAfter())
}

func (c *certificate) read() (cert, key []byte, err error) {
	if cert, err = textfile.ReadPEM(c.certFile, maxCertificateBytes); err != nil {
		return nil, nil, fmt.Errorf("--tls-cert: %w", err)
	}
	if key, err = textfile.ReadPEM(c.keyFile, maxCertificateBytes); err != nil {
		return nil, nil, fmt.Errorf("--tls-key: %w", err)
	}
	return cert, key, nil
}

// parsePair parses a certificate and its key. The result's Leaf is never nil.
func parsePair(cert, key []byte) (*tls.Certificate, error) {
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	if pair.Leaf == nil {
		return nil, errors.New("no certificate")
	}
	return &pair, nil
}

// digest hashes both files, to detect changes without retaining the key's text.
func digest(cert, key []byte) [sha256.Size]byte {
	a, b := sha256.Sum256(cert), sha256.Sum256(key)
	return sha256.Sum256(bytes.Join([][]byte{a[:], b[:]}, nil))
}

package peernet

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/harepost/harepost/internal/syserr"
)

// Handshake errors.
var (
	errPeerHasTLS   = errors.New("it speaks TLS, and this node has no certificates (--cluster-cert, --cluster-key, --cluster-ca)")
	errServerHasTLS = errors.New("it wants TLS, and this node has no certificates (--cluster-cert, --cluster-key, --cluster-ca)")
	errNotANode     = errors.New("it does not speak the cluster protocol")
	errPeerLacksTLS = errors.New("it does not speak TLS: check that it has cluster certificates")
	errNotServing   = errors.New("internal HTTP is not served any more")
	errQueueFull    = errors.New("too many connections wait to be accepted")
)

// logRefused logs a failed handshake from ip.
func (l *StreamLayer) logRefused(ip netip.Addr, err error) {
	switch {
	case errors.Is(err, io.EOF):
		return // a port probe, such as a health check
	case errors.Is(err, errNotServing):
		return // shutting down; the dialer reports the error
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = fmt.Errorf("it did not finish within %s", l.o.HandshakeTimeout)
	}
	l.log.warn("refused "+ip.String(), "a connection of another node was refused",
		"node", l.o.NodeID, "from", ip, "claims", claimed(err), "error", err)
}

// claimed returns the node id in a rejected certificate.
func claimed(err error) string {
	if e, ok := errors.AsType[*wrongNodeError](err); ok {
		return e.got
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		id, _ := nodeIDOf(e.UnverifiedCertificates) // empty after an error
		return id
	}
	return ""
}

// explainDial adds the likely cause to an error of the client's handshake.
func (l *StreamLayer) explainDial(p *peerConn, err error) error {
	var record tls.RecordHeaderError
	var op *net.OpError
	switch {
	case errors.As(err, &record):
		return errPeerLacksTLS
	case errors.As(err, &op) && op.Op == "remote error":
		return fmt.Errorf("it refused this node's certificate (node %q, expires %s): %w",
			l.o.TLS.NodeID(), l.o.TLS.NotAfter().UTC().Format(time.RFC3339), err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), syserr.Is(err, syscall.ECONNRESET), syserr.Is(err, syscall.EPIPE):
		return fmt.Errorf("it closed the connection in the handshake, its log may say why: %w", err)
	}
	if id := claimed(err); id != "" && !strings.Contains(err.Error(), id) {
		return fmt.Errorf("the certificate of node %q: %w", id, err)
	}
	return err
}

// A limitedLog rate-limits warnings that peers can trigger. It logs each kind once per logInterval,
// with the number of suppressed warnings.
type limitedLog struct {
	log *slog.Logger
	now func() time.Time

	mu    sync.Mutex
	kinds map[string]*logKind // at most maxLogKinds, plus one shared by all further kinds
}

const (
	logInterval = 30 * time.Second
	maxLogKinds = 128
)

type logKind struct {
	loggedAt   time.Time
	suppressed int // since loggedAt
}

func newLimitedLog(log *slog.Logger) *limitedLog {
	return &limitedLog{log: log, now: time.Now, kinds: make(map[string]*logKind)}
}

func (r *limitedLog) warn(kind, text string, args ...any) {
	suppressed, ok := r.allow(kind)
	if !ok {
		return
	}
	if suppressed > 0 {
		args = append(args, "left_out", suppressed)
	}
	r.log.Warn(text, args...)
}

// allow reports whether to log kind now, and how many warnings of that kind were suppressed.
func (r *limitedLog) allow(kind string) (suppressed int, ok bool) {
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	k := r.kinds[kind]
	if k == nil && len(r.kinds) >= maxLogKinds {
		for name, k := range r.kinds {
			if now.Sub(k.loggedAt) >= logInterval {
				delete(r.kinds, name)
			}
		}
		if len(r.kinds) >= maxLogKinds {
			kind = ""
			k = r.kinds[kind]
		}
	}
	if k == nil {
		r.kinds[kind] = &logKind{loggedAt: now}
		return 0, true
	}
	if now.Sub(k.loggedAt) < logInterval {
		k.suppressed++
		return 0, false
	}
	suppressed = k.suppressed
	k.loggedAt, k.suppressed = now, 0
	return suppressed, true
}

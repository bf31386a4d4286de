package conns

import (
	"net"
	"syscall"
	"time"

	"github.com/harepost/harepost/internal/syserr"
)

type listener struct {
	net.Listener
	tracker *Tracker
}

// Accept returns the next admitted connection. It retries temporary errors: fasthttp stops serving
// at any error other than a timeout, so a brief shortage of file descriptors would stop the server.
func (l *listener) Accept() (net.Conn, error) {
	wait := time.Duration(0)
	for {
		nc, err := l.Listener.Accept()
		switch {
		case err == nil:
			wait = 0
			if c := l.tracker.Admit(nc); c != nil {
				return c, nil
			}
		case !isTemporary(err):
			return nil, err
		default:
			wait = min(max(2*wait, 5*time.Millisecond), time.Second)
			l.tracker.log.Warn("cannot accept a connection; if this repeats, check the open file limit (ulimit -n) and free memory", "error", err, "retry_in", wait)
			if !l.tracker.pause(wait) {
				return nil, net.ErrClosed
			}
		}
	}
}

// isTemporary reports whether the listener is still usable after an error from Accept.
func isTemporary(err error) bool {
	for _, errno := range []syscall.Errno{
		syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.ECONNABORTED, syscall.EINTR, syscall.EPERM,
	} {
		if syserr.Is(err, errno) {
			return true
		}
	}
	return false
}

// pause sleeps for d. It returns false if the server stops first.
func (tr *Tracker) pause(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-tr.stopping:
		return false
	}
}

package transport

import (
	"sync"
	"time"
)

const (
	ackWait = time.Second // the longest time before the first look at a request's acknowledgements

	// ackSlack allows for the kernel's coarse clock, and for the end of the previous response.
	ackSlack = 50 * time.Millisecond

	// silentTimeouts is how many retransmission timeouts in a row mean that a connection is gone.
	// The kernel derives them from the round-trip time, so a long path gets more time.
	silentTimeouts = 2
)

// ackState is the kernel's knowledge of a connection's acknowledgements.
type ackState struct {
	bytes     uint64        // acknowledged so far
	sinceLast time.Duration // since the peer's last segment
	timeouts  int           // retransmission timeouts in a row; probes of a zero window are none
}

// An ackWatch closes a kept connection on which nothing of a request is acknowledged, as happens
// when a firewall has forgotten it. The receiver's kernel acknowledges a request however slow the
// receiver is, so a slow response is never affected.
//
// TCP_USER_TIMEOUT would be simpler, but it also ends connections to a receiver that reads slowly.
//
// Each connection has its own ackWatch, so an attempt shares the lock only with the watch's timer.
type ackWatch struct {
	mu        sync.Mutex
	timer     *time.Timer
	armed     bool      // the timer is running
	backedOff bool      // it may be set to more than ackWait
	since     time.Time // when the request began; zero if there is none
	silent    bool
}

// start watches s for a request that began at since.
func (w *ackWatch) start(s *socket, since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since = since
	if w.timer == nil {
		w.timer = time.AfterFunc(ackWait, func() { w.check(s) })
	} else if !w.armed {
		w.timer.Reset(ackWait)
	}
	w.armed = true
}

// stop ends the watch, and reports whether it has closed the connection. A busy connection leaves
// its timer running for the next request, because stopping and starting it costs 1 % of a send.
func (w *ackWatch) stop(busy bool) (silent bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.since = (time.Time{})
	if w.armed && (!busy || w.backedOff) {
		w.armed, w.backedOff = false, false
		w.timer.Stop()
	}
	return w.silent
}

func (w *ackWatch) check(s *socket) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.armed = !w.since.IsZero(); !w.armed {
		return
	}
	waited := time.Since(w.since)
	switch state, ok := s.acks(); {
	case !ok, state.sinceLast+ackSlack < waited: // the peer is there
		w.armed = false
	case state.timeouts < silentTimeouts:
		w.backedOff = true
		w.timer.Reset(max(waited, ackWait) / 4) // a slow response costs few checks
	default:
		w.silent = true
		s.SetLinger(0) // or the kernel would continue to send the request
		s.Close()
	}
}

package conns

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/harepost/harepost/internal/syserr"
)

const (
	// firstRequestGrace is how long a shutdown waits for a new connection's first request.
	firstRequestGrace = 5 * time.Second
	// shutdownInterval is how often a shutdown closes the connections that are between requests.
	shutdownInterval = 10 * time.Millisecond
)

// Serve calls serve on a new goroutine for each connection that it admits from ln, until ln is
// closed. serve must close the connection. Serve waits out temporary errors, so that a brief
// shortage of file descriptors does not stop the server.
func (tr *Tracker) Serve(ln net.Listener, serve func(*Conn)) error {
	tr.accepting.Add(1)
	defer tr.accepting.Add(-1)
	tr.addListener(ln)
	wait := time.Duration(0)
	for {
		nc, err := ln.Accept()
		switch {
		case err == nil:
			wait = 0
			tr.start(nc, serve)
		case tr.stopped(), errors.Is(err, net.ErrClosed), errors.Is(err, io.EOF):
			return nil
		case !isTemporary(err):
			return err
		default:
			wait = min(max(2*wait, 5*time.Millisecond), time.Second)
			tr.log.Warn("cannot accept a connection; if this repeats, check the open file limit (ulimit -n) and free memory", "error", err, "retry_in", wait)
			select {
			case <-time.After(wait):
			case <-tr.stopping:
				return nil
			}
		}
	}
}

// addListener registers ln for Stop. After Stop, it closes ln.
func (tr *Tracker) addListener(ln net.Listener) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.stopped() {
		ln.Close()
		return
	}
	tr.startLoop.Do(func() {
		tr.lastTick.Store(int64(time.Since(epoch)))
		tr.loop.Go(tr.runDeadlineLoop)
	})
	tr.listeners = append(tr.listeners, ln)
}

func (tr *Tracker) closeListeners() {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.closeListenersLocked()
}

func (tr *Tracker) closeListenersLocked() {
	for _, ln := range tr.listeners {
		ln.Close()
	}
	tr.listeners = nil
}

func (tr *Tracker) start(nc net.Conn, serve func(*Conn)) {
	tr.serving.Add(1) // before Admit, so that Shutdown sees every connection that Stop did not refuse
	c := tr.Admit(nc)
	if c == nil {
		tr.serving.Add(-1)
		return
	}
	go func() {
		defer tr.serving.Add(-1)
		serve(c)
	}()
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
	netErr, ok := errors.AsType[net.Error](err)
	return ok && netErr.Timeout()
}

// Shutdown calls Stop, and closes each connection when it is between requests. It returns when all
// have been served, or with ctx's error.
func (tr *Tracker) Shutdown(ctx context.Context) error {
	tick := time.Tick(shutdownInterval)
	tr.closeListeners()
	for tr.accepting.Load() > 0 && ctx.Err() == nil { // Stop would drop a connection that was just accepted
		<-tick
		tr.closeListeners()
	}
	tr.Stop()
	for tr.serving.Load() > 0 {
		now := int64(time.Since(epoch))
		for _, c := range tr.appendOpen(nil) {
			c.closeIfUnused(now)
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// closeIfUnused closes c if it is between requests. A request that fasthttp has just begun to read
// then has no effect, because its response could not be sent.
func (c *Conn) closeIfUnused(now int64) {
	if from := c.closableFrom.Load(); from <= now && c.closableFrom.CompareAndSwap(from, connDisplaced) {
		c.Close()
	}
}

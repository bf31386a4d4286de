package server

import (
	"context"
	"time"
)

const (
	// keepAliveGrace is the shortest time in which responses have "Connection: close". A busy client uses
	// up its keep-alive connections meanwhile. If the server closed them, a request could cross the close.
	keepAliveGrace = 200 * time.Millisecond

	// acceptGrace is the time for the last connections to complete their handshake and be accepted.
	acceptGrace = 50 * time.Millisecond

	// minDrain is the minimum time that attempts get to finish.
	minDrain = 10 * time.Millisecond

	// closeGrace is how long the engine may take to close after the drain timeout. Unfinished attempts
	// could run for another 30 s, longer than a supervisor would wait.
	closeGrace = 2 * time.Second
)

// drain turns readiness off, waits for load balancers to notice, transfers leadership, and lets the
// running attempts finish. Only then does it stop accepting connections, because many senders never
// repeat a refused request. Close closes the engine.
func (srv *Server) drain(served <-chan error) error {
	srv.log.Info("draining", "delay", srv.cfg.DrainDelay, "timeout", srv.cfg.DrainTimeout)
	srv.api.Drain()
	graceEnd := time.Now().Add(min(keepAliveGrace, srv.requestDrain()))
	if err := srv.keepServing(srv.cfg.DrainDelay); err != nil {
		return err
	}
	began := time.Now()
	stayEnd := began
	if srv.transferLeadership() {
		stay := srv.stayAfterTransfer(time.Since(began))
		srv.log.Info("staying as a follower while the other nodes finish the election", "duration", stay)
		stayEnd = time.Now().Add(stay)
	}
	areFinished := srv.finishAttempts()
	if err := srv.keepServing(max(time.Until(graceEnd), time.Until(stayEnd))); err != nil {
		return err
	}
	srv.finishRequests(served)
	srv.drained = time.Since(began)
	if !areFinished { // one that still connects cannot be interrupted, and nothing is accepted while Close waits
		srv.drained = srv.cfg.DrainTimeout
	}
	return nil
}

// keepServing waits for d. If the storage fails, it returns that failure immediately.
func (srv *Server) keepServing(d time.Duration) error {
	select {
	case <-time.After(d):
		return srv.storageFailureOr(nil)
	case err := <-srv.failed:
		return srv.storageFailed(err)
	}
}

// stayAfterTransfer returns how long a former leader keeps running, if its transfer took elapsed.
// Its vote may have elected the successor while the third node still syncs its own vote. Until that node
// responds, the successor has a majority only with this one, and would step down without it.
// The last requests keep their share of --drain-timeout.
func (srv *Server) stayAfterTransfer(elapsed time.Duration) time.Duration {
	remaining := max(srv.cfg.DrainTimeout-srv.requestDrain()-elapsed, 0)
	return min(2*srv.cfg.ElectionTimeout, remaining)
}

// finishAttempts stops the start of attempts, and reports whether the running ones have ended in time.
// Sends are still accepted.
func (srv *Server) finishAttempts() bool {
	ctx, cancel := context.WithTimeout(context.Background(), max(srv.cfg.DrainTimeout-srv.requestDrain()-srv.transferBudget(), minDrain))
	defer cancel()
	srv.log.Info("waiting for the running attempts")
	return srv.engine.Quiesce(ctx) == nil // closing the engine logs the attempts that remain
}

// finishRequests closes the listeners, and waits for the open requests.
func (srv *Server) finishRequests(served <-chan error) {
	srv.acceptLastConnections()
	ctx, cancel := context.WithTimeout(context.Background(), srv.requestDrain())
	defer cancel()
	if err := srv.api.Shutdown(ctx); err != nil {
		// Those clients get no response and will retry. Accepted sends are already durable.
		srv.log.Warn("some requests did not finish before shutdown: consider a longer --drain-timeout", "error", err)
	}
	for range srv.listeners.all() {
		<-served
	}
}

// acceptLastConnections refuses new connections, and gives the API time to accept the others. Closing a
// port resets those that still wait in the kernel. A balancer has sent its request on them, so it cannot
// take that to another node, as it does after a refusal. A socket of systemd keeps them for the next start.
func (srv *Server) acceptLastConnections() {
	for _, ln := range srv.listeners.own {
		if err := refuseNew(ln); err != nil {
			srv.log.Info("a connection that arrives while the port closes may be reset; Linux 5.7 or newer avoids that", "error", err)
		}
	}
	if len(srv.listeners.own) > 0 {
		time.Sleep(acceptGrace)
	}
}

// requestDrain returns the share of --drain-timeout for API requests. Attempts get the larger
// share, because they wait for a remote server and a request only for a sync.
func (srv *Server) requestDrain() time.Duration { return srv.cfg.DrainTimeout / 4 }

package api

import (
	"context"
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
)

// enter counts a handler as running and returns nil. During a leadership transfer it does not count
// the handler, and returns a channel to wait on.
func (p *proxy) enter() (transferred <-chan struct{}) {
	p.running.Add(1) // increment first: transferLeadership reads it after blocking requests
	transferred = p.transferDone()
	if transferred != nil {
		p.running.Add(-1)
	}
	return transferred
}

// transferDone returns a channel that is closed when the current transfer ends, or nil.
func (p *proxy) transferDone() <-chan struct{} {
	if h := p.transferGate.Load(); h != nil {
		return *h
	}
	return nil
}

const (
	// QuiesceTime is how long a leadership transfer waits for attempts in flight. The new leader
	// repeats any attempt that has not been recorded by then.
	QuiesceTime = 2 * time.Second

	settleTime = 500 * time.Millisecond // how long it then waits for running requests
)

// HandOver transfers leadership to the node id, or to the most up-to-date node if id is empty.
//
// It first lets attempts in flight finish, while still accepting sends. It then blocks new requests
// and waits for running ones, because a write that is in raft when the leader changes has an
// unknown outcome. If the transfer fails, this node stays the leader and resumes attempts. If
// another transfer is in progress, HandOver waits for it first.
func (s *Server) HandOver(ctx context.Context, id string) error {
	retry := time.Tick(10 * time.Millisecond)
	for {
		err := s.transferLeadership(ctx, id, 0)
		if !errors.Is(err, errTransferInProgress) {
			return err
		}
		select {
		case <-retry:
		case <-ctx.Done():
			return err
		}
	}
}

var errTransferInProgress = &problem.Problem{
	Status:  fasthttp.StatusConflict,
	Message: "refused: leadership is being handed over already",
}

// transferLeadership makes one attempt at HandOver. own is the number of running requests that
// belong to the caller and must not be waited for.
func (s *Server) transferLeadership(ctx context.Context, id string, own int64) error {
	if err := s.o.Cluster.Transferable(id); err != nil {
		return err // fail before pausing any attempts
	}
	if !s.proxy.transferring.CompareAndSwap(false, true) {
		return errTransferInProgress
	}
	defer s.proxy.transferring.Store(false)
	s.quiesce(ctx)
	if !s.draining.Load() {
		defer s.engine.Resume()
	}
	done := make(chan struct{})
	s.proxy.transferGate.Store(&done)
	defer close(done)
	defer s.proxy.transferGate.Store(nil)
	poll := time.Tick(time.Millisecond)
	for until := s.now().Add(s.proxy.settle); s.proxy.running.Load() > own && s.now().Before(until); {
		select {
		case <-poll:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return s.o.Cluster.Transfer(ctx, id)
}

// quiesce stops new attempts and waits for those in flight.
func (s *Server) quiesce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.proxy.quiesce)
	defer cancel()
	if err := s.engine.Quiesce(ctx); err != nil {
		s.env.Log.Info("transferring leadership with attempts in flight; the new leader may repeat them", "error", err)
	}
}

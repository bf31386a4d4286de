package core

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
)

// A command gets its time before it enters the log, so the state can still gain a change that is dated in the
// past. A barrier ends that for one time: what is dated earlier is applied, and nothing further is dated so.
//
// Code that creates a delivery, or gives one a new status, calls BeginWrite and then takes its time from Stamp.

// barriers is the part of a Core that keeps that order.
type barriers struct {
	latest atomic.Int64 // the time of the last barrier, in Unix milliseconds

	mu      sync.Mutex // guards current, and the change of latest
	current *Writes    // those that have begun since the last wait
}

// maxBarrierLead is how far a barrier may be ahead of the clock. Beyond that, the clock was set back, and
// new deliveries must not wait for the barrier's time.
const maxBarrierLead = time.Second

// Writes counts the calls that may yet append a command.
type Writes struct {
	open  atomic.Int64 // also counts being current, and the unfinished Writes before it
	ended chan struct{}
	next  *Writes
}

func newWrites(open int64) *Writes {
	w := &Writes{ended: make(chan struct{})}
	w.open.Store(open)
	return w
}

// Done reports that one call has appended its commands, or has given up.
func (w *Writes) Done() {
	for ; w.open.Add(-1) == 0; w = w.next {
		close(w.ended)
	}
}

// BeginWrite registers a call, which must call Done on the result.
func (c *Core) BeginWrite() *Writes {
	c.barriers.mu.Lock()
	defer c.barriers.mu.Unlock()
	c.barriers.current.open.Add(1)
	return c.barriers.current
}

// AwaitWrites waits for the calls that have begun, without delaying later ones.
func (c *Core) AwaitWrites(ctx context.Context) error {
	c.barriers.mu.Lock()
	earlier := c.barriers.current
	earlier.next = newWrites(2)
	c.barriers.current = earlier.next
	c.barriers.mu.Unlock()
	earlier.Done()
	select {
	case <-earlier.ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-c.ctx.Done():
		return c.Err()
	}
}

// Stamp returns the time for a command that is made at now.
func (c *Core) Stamp(now time.Time) time.Time {
	if latest := c.barriers.latest.Load(); now.UnixMilli() < latest && c.isCurrentBarrier(latest) {
		return time.UnixMilli(latest)
	}
	return now
}

func (c *Core) isCurrentBarrier(unixMilli int64) bool {
	return time.UnixMilli(unixMilli).Sub(c.Now()) <= maxBarrierLead
}

// StampFrom makes Stamp return no time before at.
func (c *Core) StampFrom(at time.Time) {
	c.barriers.mu.Lock()
	defer c.barriers.mu.Unlock()
	if latest := c.barriers.latest.Load(); at.UnixMilli() > latest || !c.isCurrentBarrier(latest) {
		c.barriers.latest.Store(at.UnixMilli())
	}
}

// Barrier returns when the state has every change that is dated before at. That time is at most a
// millisecond ahead.
func (c *Core) Barrier(ctx context.Context, at time.Time) error {
	term := c.Term()
	c.StampFrom(at)
	if err := c.AwaitWrites(ctx); err != nil {
		return err
	}
	base := protocol.StampOf(protocol.Base) // it is in effect, so the command changes nothing
	err := c.Propose(ctx, term, command.AppendUseProtocol(nil, base.Version, base.Release))
	if errors.Is(err, ErrUnknown) {
		return ErrNotLeader // nothing depends on whether it was committed
	}
	return err
}

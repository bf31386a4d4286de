package admission

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
)

// A Gate bounds the sends that are being accepted concurrently.
//
// Accepting is cheaper than delivering, and each connection has its own goroutine. Without a bound,
// a few thousand senders would starve the attempts of CPU and the backlog would grow. Sends beyond
// the bound are queued. A send is refused if the queue is full or it has waited too long; it has
// then only been counted against its account's rate limit.
//
// The gate counts units. A small send takes one, and a large send or a part of a batch takes more;
// see UnitsOf. Accounts share the units:
//
//   - Accounts with queued sends take turns. Each account's sends enter in order of arrival. Batches
//     differ; see [Passage].
//   - While several accounts send, each holds at most an equal part of the units, or a quarter if
//     that is more. This bounds how long it delays the others in the log and on the CPU.
//   - The reserve is for accounts that hold less than an equal part. A light sender therefore
//     enters immediately despite any number of heavy senders.
//   - When the queue is full, the newest send of the account with the longest queue is refused.
//
// An account that sends alone can use all units but the reserve.
type Gate struct {
	units      int // available to every account
	reserve    int // additional units; see fits
	maxWaiting int // bound on waiting

	throttle throttle
	full     atomic.Bool  // waiting has reached maxWaiting; written under mu
	inLine   atomic.Int64 // batches that wait in a share's line

	mu      sync.Mutex
	free    int // units, including the reserve; an account's first send may overdraw them
	shares  map[account.ID]*share
	turn    *share // next in the ring of accounts with queued sends, or nil
	waiting int    // queued sends of all accounts
	limit   int    // accounts with more in-memory deliveries are paused; 0 means no limit
}

// A Permit stands for the units that a send holds between Enter and Leave.
type Permit struct {
	share  *share
	units  int
	Waited bool // the send was queued first
}

const (
	// gateWait is the longest that a send waits for its turn.
	gateWait = time.Second
	// gateQueue is the number of queued sends allowed for each unit, across all accounts.
	// With the defaults every API connection can wait. A waiting send costs no CPU, whereas a
	// refused send is retried. With a value of 4, 4,000 connections starved deliveries of CPU.
	gateQueue = 16
	// gateReserve sets the size of the reserve: units/gateReserve.
	gateReserve = 4
	// gatePart sets the lowest limit for one account: units/gatePart.
	gatePart = 4
	// minSendsAtOnce is the default on machines with few processors. A group commit of that many
	// sends costs little more than a small one.
	minSendsAtOnce    = 256
	sendsPerProcessor = 64
)

var errNotAdmitted = fmt.Errorf("%w: not admitted in time", core.ErrBusy)

// DefaultSendsAtOnce returns the default size of a gate on this machine.
func DefaultSendsAtOnce() int {
	return max(minSendsAtOnce, sendsPerProcessor*runtime.GOMAXPROCS(0))
}

// A Backlog counts the in-memory deliveries that await their first attempt.
type Backlog struct {
	// Total returns the deliveries that may be waiting for CPU, and the accounts with a backlog.
	Total func() (deliveries, accounts int)
	// Of returns the backlog of one account.
	Of func(account.ID) int
}

// NewGate returns a gate with sendsAtOnce units. It stops throttling when ctx ends.
func NewGate(ctx context.Context, sendsAtOnce int, b Backlog) *Gate {
	g := new(Gate)
	g.init(sendsAtOnce)
	g.throttle = throttle{gate: g, ctx: ctx, backlog: b.Total, inMemory: b.Of}
	return g
}

// ObserveBacklog notifies the throttle of the total backlog after sends were accepted.
func (g *Gate) ObserveBacklog(deliveries int) { g.throttle.watch(deliveries) }

func (g *Gate) init(sendsAtOnce int) {
	g.units = sendsAtOnce
	g.reserve = (sendsAtOnce + gateReserve - 1) / gateReserve
	g.maxWaiting = gateQueue * sendsAtOnce
	g.free = g.units + g.reserve
	g.shares = make(map[account.ID]*share)
}

// Enter waits until the account may take the units. The caller must pass the permit to Leave. The
// error wraps ErrBusy.
func (g *Gate) Enter(ctx context.Context, a account.ID, units int) (Permit, error) {
	return g.enter(ctx, a, units, gateWait, false)
}

// enter is Enter for a send or a new batch, with its longest wait.
func (g *Gate) enter(ctx context.Context, a account.ID, units int, patience time.Duration, isBatch bool) (Permit, error) {
	s := g.lockShare(a)
	if s.first == nil && !s.held && g.fits(s, units) {
		g.admit(s, units)
		g.mu.Unlock()
		return Permit{share: s, units: units}, nil
	}
	w, err := g.queue(s, units)
	if isBatch {
		s.newBatch = w
	}
	g.mu.Unlock()
	if err != nil {
		return Permit{}, err
	}
	return g.wait(ctx, w, patience)
}

// lockShare locks the gate and returns an account's share, which it pauses if the throttle asks for that.
func (g *Gate) lockShare(a account.ID) *share {
	held := g.throttle.holds(a)
	g.mu.Lock()
	s := g.shareOf(a)
	if held && g.limit > 0 { // throttling may have ended meanwhile
		g.hold(s)
	}
	return s
}

// fits reports whether the account may take that many more units now.
func (g *Gate) fits(s *share, units int) bool {
	if s.inside == 0 {
		return g.free > 0
	}
	equal := g.units / len(g.shares)
	if g.free-units < g.reserve {
		return g.free >= units && s.inside+units <= equal
	}
	return s.inside+units <= max(equal, g.units/gatePart)
}

// admit takes units for a send.
func (g *Gate) admit(s *share, units int) {
	s.inside += units
	g.free -= units
}

// Leave returns a permit's units and admits the queued sends that then fit.
func (g *Gate) Leave(p Permit) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.release(p)
	g.pruneShare(p.share)
	g.grant()
}

// release undoes admit.
func (g *Gate) release(p Permit) {
	p.share.inside -= p.units
	g.free += p.units
}

// grant admits the queued sends that fit, visiting the accounts in turn.
func (g *Gate) grant() {
	for passed := (*share)(nil); g.turn != nil && g.free > 0 && g.turn != passed; {
		s := g.turn
		g.turn = s.next
		if !g.fits(s, s.first.units) {
			if passed == nil {
				passed = s
			}
			continue
		}
		passed = nil
		w := s.first
		g.remove(w)
		g.admit(s, w.units)
		w.admitted <- true
	}
}

// wait blocks until w is admitted or refused, its patience passes, or ctx ends.
func (g *Gate) wait(ctx context.Context, w *queuedSend, patience time.Duration) (Permit, error) {
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	var err error
	select {
	case admitted := <-w.admitted:
		return w.outcome(admitted)
	case <-timeout.C:
		err = errNotAdmitted
	case <-ctx.Done():
		err = fmt.Errorf("%w: %w", core.ErrBusy, ctx.Err())
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !w.waits {
		return w.outcome(<-w.admitted) // the gate decided at the same moment
	}
	s := w.share
	g.remove(w)
	g.pruneShare(s)
	return Permit{}, err
}

// pauseAbove pauses the accounts with more than limit in-memory deliveries, until the next call. A
// limit of 0 resumes all accounts.
func (g *Gate) pauseAbove(limit int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.limit = limit
	for a, s := range g.shares {
		if limit > 0 && g.throttle.inMemory(a) > limit {
			g.hold(s)
		} else {
			g.resume(s)
		}
	}
	g.grant()
}

// Queued returns the number of sends and batches that wait.
func (g *Gate) Queued() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.waiting + int(g.inLine.Load())
}

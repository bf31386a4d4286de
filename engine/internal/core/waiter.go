package core

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/harepost/harepost/engine/state"
)

// A waiter receives the result of one log command. It is the command's cookie.
type waiter struct {
	inMemory *state.InMemory // the delivery that the command accepts, or nil
	result   Result          // written before done is signaled
	done     chan struct{}   // capacity 1; signaled by Finish and by waiterPool.abort
}

// A Result is the outcome of a command.
type Result struct {
	Err     error // nil if the command was committed
	Ignored bool  // the command changed nothing because its account was deleted
	Changed int   // deliveries that a control command changed
}

// Failure returns Err, or ErrUnauthorized if the command was ignored. It is for commands that the
// state ignores only after their account's deletion.
func (r Result) Failure() error {
	if r.Err == nil && r.Ignored {
		return ErrUnauthorized
	}
	return r.Err
}

func (w *waiter) Delivery() *state.InMemory { return w.inMemory }

func (w *waiter) Applied(entry *state.Entry) {
	w.result.Ignored = entry.Ignored
	if entry.Effect != nil {
		w.result.Changed = entry.Effect.Changed
	}
}

func (w *waiter) Finish(err error) {
	w.result.Err = err
	w.signal()
}

// signal wakes the waiting goroutine without blocking.
func (w *waiter) signal() {
	select {
	case w.done <- struct{}{}:
	default: // both Finish and abort signaled
	}
}

// A waiterPool reuses waiters, and wakes all of them when the engine fails.
//
// A send therefore blocks on its own channel only. A select that included the engine's context
// would lock that shared channel twice for every send.
type waiterPool struct {
	idle    sync.Pool
	failure atomic.Pointer[error] // set by abort

	mu  sync.Mutex
	all []weak.Pointer[waiter] // weak, so that idle and abandoned waiters are collected
}

// get returns a waiter for one command. inMemory is the delivery that it accepts, or nil.
func (p *waiterPool) get(inMemory *state.InMemory) *waiter {
	w, ok := p.idle.Get().(*waiter)
	if !ok {
		w = &waiter{done: make(chan struct{}, 1)}
		p.register(w)
	}
	w.inMemory = inMemory
	return w
}

// register makes a new waiter known to abort. It drops collected waiters before the list grows.
func (p *waiterPool) register(w *waiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.all) == cap(p.all) {
		p.all = slices.DeleteFunc(p.all, func(w weak.Pointer[waiter]) bool { return w.Value() == nil })
		p.all = slices.Grow(p.all, len(p.all)) // amortizes the scan
	}
	p.all = append(p.all, weak.Make(w))
}

// put recycles a waiter that neither the log nor the applier holds.
func (p *waiterPool) put(w *waiter) {
	w.inMemory, w.result = nil, Result{}
	p.idle.Put(w)
}

// wait returns the result of w's command. The caller must not use w afterwards.
//
// If ctx ends or the engine fails, the error is ErrUnknown. The log or the applier may still hold
// w in that case, so it is not recycled.
func (p *waiterPool) wait(ctx context.Context, w *waiter) Result {
	if err := p.failure.Load(); err != nil { // abort may have run before w was registered
		return Result{Err: *err}
	}
	if canceled := ctx.Done(); canceled == nil {
		<-w.done
	} else {
		select {
		case <-w.done:
		case <-canceled:
			return Result{Err: fmt.Errorf("%w: %w", ErrUnknown, ctx.Err())}
		}
	}
	if err := p.failure.Load(); err != nil { // the signal may have come from abort
		return Result{Err: *err}
	}
	result := w.result
	p.put(w)
	return result
}

// abort makes every current and future wait return ErrUnknown with the given cause.
func (p *waiterPool) abort(cause error) {
	err := fmt.Errorf("%w: %w", ErrUnknown, cause)
	p.failure.Store(&err)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ref := range p.all {
		if w := ref.Value(); w != nil {
			w.signal()
		}
	}
}

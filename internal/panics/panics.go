// Package panics turns a panic into an error, for code whose bugs must not end the process.
//
// Only code that observes may use it, and a request's handler. Code that writes, deletes or attempts
// must crash, because recovery from the log is the only tested way out of a half-done change. Whatever
// runs below a recovery must unlock with defer.
package panics

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// A panicError is a recovered panic, with the stack of the goroutine on which it began.
type panicError struct {
	value any
	stack []byte
}

func (e *panicError) Error() string { return fmt.Sprintf("panic: %v", e.value) }

// Recover converts a panic to an error. It must be deferred directly.
func Recover(err *error) {
	switch v := recover().(type) {
	case nil:
	case *panicError: // from Group.Wait
		*err = v
	default:
		*err = &panicError{value: v, stack: debug.Stack()}
	}
}

// Catch returns the error of fn, or its panic as an error.
func Catch(fn func() error) (err error) {
	defer Recover(&err)
	return fn()
}

// Is reports whether err is or wraps a recovered panic.
func Is(err error) bool {
	_, ok := errors.AsType[*panicError](err)
	return ok
}

// Attrs returns the attributes with which err is logged. They include the stack of a panic.
func Attrs(err error) []any {
	if p, ok := errors.AsType[*panicError](err); ok {
		return []any{"error", err, "stack", string(p.stack)}
	}
	return []any{"error", err}
}

// A Group is a sync.WaitGroup whose goroutines pass a panic on to the goroutine that waits for them.
// Without it, that goroutine's recovery would not cover the work that it has shared out.
type Group struct {
	running sync.WaitGroup
	first   atomic.Pointer[error]
}

// Go calls fn in a new goroutine.
func (g *Group) Go(fn func()) {
	g.running.Go(func() {
		if err := Catch(func() error { fn(); return nil }); err != nil {
			g.first.CompareAndSwap(nil, new(err))
		}
	})
}

// Wait returns when all goroutines have ended. It then repeats the first of their panics.
func (g *Group) Wait() {
	g.running.Wait()
	if err := g.first.Load(); err != nil {
		panic(*err)
	}
}

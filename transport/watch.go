package transport

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// checkSpacing bounds the control requests that failing targets can cause.
	checkSpacing = 100 * time.Millisecond
	// recheckPause is the time between control requests during an outage.
	recheckPause = time.Second
)

// A watch finds out whether a service that attempts share, such as the resolver, is down. The failure
// of an attempt does not show that, because a target can cause it. Only a control request does, on
// which no target has an influence.
//
// A goroutine makes the control requests, one at a time. It runs while a caller waits for one or the
// service is down. close ends it.
type watch struct {
	check func(context.Context) *fault // makes a control request, and returns nil if it succeeds
	pause time.Duration                // recheckPause; tests change it

	down atomic.Pointer[fault] // the result of the latest control request; written with mu held

	ctx    context.Context // ends with close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	running bool
	next    chan struct{} // closed after the next control request; nil if no caller waits for it
	checked time.Time     // when the latest control request began
	last    *fault        // of the latest outage
	ended   time.Time     // when that ended
}

func newWatch(check func(context.Context) *fault) *watch {
	w := &watch{check: check, pause: recheckPause}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	return w
}

func (w *watch) close() {
	w.mu.Lock()
	w.cancel()
	w.mu.Unlock()
	w.wg.Wait()
}

// outageSince returns the service's fault if it is down, or was at some time after began. Unless that
// is known, it waits for a control request that begins after the call.
func (w *watch) outageSince(began time.Time) *fault {
	f, checked := w.ask(began)
	if checked == nil {
		return f
	}
	<-checked
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.knownLocked(began)
}

// ask returns a known outage, or else a channel that is closed after the next control request.
func (w *watch) ask(began time.Time) (*fault, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if f := w.knownLocked(began); f != nil || w.ctx.Err() != nil {
		return f, nil
	}
	if w.next == nil {
		w.next = make(chan struct{})
	}
	if !w.running {
		w.running = true
		w.wg.Go(func() {
			for w.checkOnce() {
			}
		})
	}
	return nil, w.next
}

func (w *watch) knownLocked(began time.Time) *fault {
	if w.down.Load() != nil || w.ended.After(began) {
		return w.last
	}
	return nil
}

// checkOnce makes the next control request when it is due, and reports whether another is needed.
func (w *watch) checkOnce() (again bool) {
	w.mu.Lock()
	wait := checkSpacing - time.Since(w.checked)
	if w.down.Load() != nil {
		wait = w.pause
	}
	w.mu.Unlock()
	select {
	case <-time.After(wait):
	case <-w.ctx.Done():
	}

	w.mu.Lock()
	waiting := w.next
	w.next, w.checked = nil, time.Now()
	w.mu.Unlock()
	f := w.check(w.ctx)

	w.mu.Lock()
	defer w.mu.Unlock()
	closed := w.ctx.Err() != nil
	if closed {
		f = nil // the request was canceled
	}
	if wasDown := w.down.Swap(f) != nil; f != nil {
		w.last = f
	} else if wasDown {
		w.ended = time.Now()
	}
	if waiting != nil {
		close(waiting)
	}
	if w.next != nil && (f != nil || closed) { // later callers need no request of their own
		close(w.next)
		w.next = nil
	}
	w.running = f != nil || w.next != nil
	return w.running
}
